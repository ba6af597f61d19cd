use mesoform_backoff::Backoff;
use std::time::Duration;

/// Number of consecutive attempts without new data after which a download fails.
const MAX_WITHOUT_PROGRESS: u32 = 5;
/// Total number of attempts, even if each of them receives data.
const MAX_ATTEMPTS: u32 = 100;
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Decides when to retry a failed download, without IO.
#[derive(Debug)]
pub struct RetrySchedule {
    pause: Duration,
    attempts: u32,
    /// Number of attempts since new data was last received, including the attempt that received it.
    without_progress: u32,
    max_received: u64,
}

impl RetrySchedule {
    /// `pause` is the initial backoff.
    pub fn new(pause: Duration) -> Self {
        Self { pause, attempts: 0, without_progress: 0, max_received: 0 }
    }

    pub fn attempts(&self) -> u32 {
        self.attempts
    }

    /// The pause after an attempt that failed at byte `received`. The server's `retry_after` makes it longer, up to
    /// `MAX_PAUSE`. `None`: do not retry.
    pub fn next_pause(&mut self, received: u64, retry_after: Option<Duration>) -> Option<Duration> {
        self.attempts += 1;
        self.without_progress =
            if received > self.max_received { 1 } else { self.without_progress + 1 };
        self.max_received = self.max_received.max(received);
        if self.without_progress >= MAX_WITHOUT_PROGRESS || self.attempts >= MAX_ATTEMPTS {
            return None;
        }
        let pause = Backoff::new(self.pause, MAX_PAUSE).pause_after(self.without_progress - 1);
        Some(pause.max(retry_after.unwrap_or_default()).min(MAX_PAUSE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn pauses_grow_until_the_last_attempt() {
        let mut retry = RetrySchedule::new(SECOND);
        let pauses: Vec<_> = (0..5).map(|_| retry.next_pause(0, None)).collect();
        assert_eq!(
            pauses,
            [Some(SECOND), Some(2 * SECOND), Some(4 * SECOND), Some(8 * SECOND), None]
        );
        assert_eq!(retry.attempts(), 5);
    }

    #[test]
    fn progress_allows_more_attempts_up_to_a_limit() {
        let mut retry = RetrySchedule::new(SECOND);
        let pauses = (1..).map_while(|received| retry.next_pause(received, None)).count();
        assert_eq!(pauses, 99, "there is no pause after the last of {MAX_ATTEMPTS} attempts");
    }

    #[test]
    fn retry_after_is_respected_up_to_a_limit() {
        assert_eq!(RetrySchedule::new(SECOND).next_pause(0, Some(5 * SECOND)), Some(5 * SECOND));
        assert_eq!(RetrySchedule::new(SECOND).next_pause(0, Some(500 * SECOND)), Some(30 * SECOND));
    }
}
