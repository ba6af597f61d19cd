use crate::model::Timestamp;
use std::time::Duration;

/// The current time on the wall clock and on the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// The wall clock, for records and messages.
    pub wall: Timestamp,
    /// The monotonic clock, for timeouts.
    pub monotonic: Duration,
}
