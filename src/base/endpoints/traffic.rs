//! What balancers contribute to autoscaling: they report the requests of autoscaled apps, and hold
//! requests for apps that start from zero instances. The scheduler validates the labels.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub const METRIC_LABEL: &str = "MESOFORM_SCALE_METRIC";
pub const MIN_LABEL: &str = "MESOFORM_SCALE_MIN";
pub const HOLD_LABEL: &str = "MESOFORM_SCALE_HOLD_SECONDS";
const DEFAULT_HOLD: Duration = Duration::from_secs(30);

/// The autoscaled apps that had requests at one balancer in the last seconds, by id.
pub type Traffic = BTreeMap<Arc<str>, AppTraffic>;

/// Averages of the last seconds. A TCP connection counts as a request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct AppTraffic {
    pub requests_per_second: f64,
    pub open_requests: f64,
}

pub fn is_autoscaled(labels: &BTreeMap<String, String>) -> bool {
    labels.contains_key(METRIC_LABEL)
}

/// How long a request waits for the app's first instance. `None`: requests do not start the app.
pub fn hold_time(labels: &BTreeMap<String, String>) -> Option<Duration> {
    let number = |label| labels.get(label)?.trim().parse::<u32>().ok();
    let seconds = number(HOLD_LABEL).map(|seconds| Duration::from_secs(seconds.into()));
    (is_autoscaled(labels) && number(MIN_LABEL) == Some(0)).then(|| seconds.unwrap_or(DEFAULT_HOLD))
}
