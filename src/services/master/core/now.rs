use std::time::Duration;

/// The time of an input.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Now {
    /// The monotonic time since the clock was started, for all decisions.
    pub since_start: Duration,
    /// Seconds since the Unix epoch, for display and storage only.
    pub unix: f64,
}

/// Returns a timer deadline, on the same clock as [`Now::since_start`].
impl std::ops::Add<Duration> for Now {
    type Output = Duration;

    fn add(self, duration: Duration) -> Duration {
        self.since_start.saturating_add(duration)
    }
}
