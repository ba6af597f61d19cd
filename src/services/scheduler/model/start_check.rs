//! The label that sets how long a replacement must run before it counts as ready.

use super::read::MAX_SECONDS;
use super::{AppDefinition, Problems};
use std::time::Duration;

pub const MIN_RUN: &str = "MESOFORM_MIN_RUN_SECONDS";
/// Most programs with a wrong setting end within this time.
const DEFAULT_MIN_RUN: Duration = Duration::from_secs(5);

impl AppDefinition {
    pub fn has_checks(&self) -> bool {
        !self.health_checks.is_empty() || !self.readiness_checks.is_empty()
    }

    /// How long an instance must run before it replaces another one. Zero: no start check.
    pub fn min_run(&self) -> Duration {
        let default = if self.has_checks() { Duration::ZERO } else { DEFAULT_MIN_RUN };
        self.labelled_min_run().unwrap_or(default)
    }

    pub fn labelled_min_run(&self) -> Option<Duration> {
        let seconds = self.labels.get(MIN_RUN)?.trim().parse().ok();
        seconds.filter(|seconds| *seconds <= MAX_SECONDS).map(Duration::from_secs)
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    if app.labels.contains_key(MIN_RUN) && app.labelled_min_run().is_none() {
        problems
            .add(&format!("/labels/{MIN_RUN}"), "must be a whole number of seconds, such as 10");
    }
}
