use mesoform_identity::RateLimiter;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum time between two log messages.
const INTERVAL: Duration = Duration::from_secs(10);

/// Rate-limits a log message that clients can trigger arbitrarily often.
#[derive(Debug)]
pub(crate) struct LogThrottle {
    limiter: RateLimiter<()>,
    suppressed: u64,
}

impl Default for LogThrottle {
    fn default() -> Self {
        let (burst, max_clients) = (1, 1);
        Self { limiter: RateLimiter::new(burst, INTERVAL, max_clients), suppressed: 0 }
    }
}

impl LogThrottle {
    /// Returns `None` if the message must not be logged now, and otherwise the number of messages
    /// that were suppressed since the last one.
    pub(crate) fn allow(&mut self, now: Instant) -> Option<u64> {
        if !self.limiter.allow((), now.into_std()) {
            self.suppressed += 1;
            return None;
        }
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppressed_messages_are_counted() {
        let (mut throttle, now) = (LogThrottle::default(), Instant::now());
        assert_eq!(throttle.allow(now), Some(0));
        assert_eq!(throttle.allow(now), None);
        assert_eq!(throttle.allow(now), None);
        assert_eq!(throttle.allow(now + INTERVAL), Some(2));
    }
}
