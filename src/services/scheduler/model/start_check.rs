//! The label that sets how long a replacement must run before it counts as ready.

use super::{AppDefinition, Problems, labels};
use mesoform_api::labels::MIN_RUN_SECONDS;
use std::time::Duration;

/// Most programs with a wrong setting end within this time.
const DEFAULT_MIN_RUN: Duration = Duration::from_secs(5);

impl AppDefinition {
    pub fn has_checks(&self) -> bool {
        !self.health_checks.is_empty() || !self.readiness_checks.is_empty()
    }

    /// Whether it has checks, and all of them run in the network of the task.
    pub fn has_only_inner_checks(&self) -> bool {
        self.has_checks()
            && self.readiness_checks.is_empty()
            && self.health_checks.iter().all(|check| check.protocol.is_run_by_executor())
    }

    /// How long an instance must run before it replaces another one. Zero: no start check.
    pub fn min_run(&self) -> Duration {
        let default = if self.has_checks() { Duration::ZERO } else { DEFAULT_MIN_RUN };
        self.labelled_min_run().unwrap_or(default)
    }

    pub fn labelled_min_run(&self) -> Option<Duration> {
        MIN_RUN_SECONDS.get(&self.labels).map(Duration::from_secs)
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    labels::check(&MIN_RUN_SECONDS, app, problems);
}
