use crate::model::Timestamp;
use std::time::Duration;

/// The same time on two clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// The wall clock, for records and messages.
    pub wall: Timestamp,
    /// The monotonic clock, for timeouts.
    pub monotonic: Duration,
}
