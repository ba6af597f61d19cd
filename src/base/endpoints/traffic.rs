//! What balancers contribute to autoscaling: they report the requests of autoscaled apps, and hold
//! requests for apps that start from zero instances. The scheduler validates the labels.

use mesoform_api::labels::{Labels, SCALE_HOLD_SECONDS, SCALE_METRIC, SCALE_MIN};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The autoscaled apps that had requests at one balancer in the last seconds, by id.
pub type Traffic = BTreeMap<Arc<str>, AppTraffic>;

/// Averages of the last seconds. A TCP connection counts as a request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct AppTraffic {
    pub requests_per_second: f64,
    pub open_requests: f64,
}

pub fn is_autoscaled(labels: &Labels) -> bool {
    SCALE_METRIC.is_set(labels)
}

/// How long a request waits for the app's first instance. `None`: requests do not start the app.
pub fn hold_time(labels: &Labels) -> Option<Duration> {
    let starts_from_zero = is_autoscaled(labels) && SCALE_MIN.get(labels) == Some(0);
    starts_from_zero.then(|| Duration::from_secs(SCALE_HOLD_SECONDS.get_or_default(labels)))
}
