use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The time of each member's last response to an append of this voter. A leader sends each member
/// several appends a second.
#[derive(Debug, Clone, Default)]
pub struct LastResponses(Arc<Mutex<HashMap<u64, Instant>>>);

impl LastResponses {
    pub(super) fn record(&self, id: u64, now: Instant) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(id, now);
    }

    /// Whether the member `id` has answered within the last `period`.
    pub fn is_alive(&self, id: u64, period: Duration) -> bool {
        let response_times = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        response_times.get(&id).is_some_and(|time| time.elapsed() <= period)
    }
}
