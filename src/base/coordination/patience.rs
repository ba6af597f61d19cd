//! How long the client waits for a voter. All its time limits are multiples of one unit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// The interval of renewals with the default TTL.
const DEFAULT_UNIT: Duration = Duration::from_secs(1);
/// Slow answers lengthen the unit by at most this factor.
const MAX_GROWTH: u32 = 4;

/// Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Patience {
    ttl_millis: Arc<AtomicU64>,
    /// The slowest of the recent answers to the health check.
    slowest_millis: Arc<AtomicU64>,
}

impl Patience {
    pub(crate) fn set_ttl(&self, ttl: Duration) {
        self.ttl_millis.store(ttl.as_millis() as u64, Relaxed);
    }

    /// Earlier answers fade, so that the limits are short again some seconds after an overload.
    pub(crate) fn record_answer(&self, time: Duration) {
        let earlier = self.slowest_millis.load(Relaxed) * 9 / 10;
        self.slowest_millis.store(earlier.max(time.as_millis() as u64), Relaxed);
    }

    /// Lengthens a limit that suits the default TTL and idle hosts.
    pub(crate) fn adapt(&self, limit: Duration) -> Duration {
        let least = DEFAULT_UNIT.max(Duration::from_millis(self.ttl_millis.load(Relaxed) / 6));
        let unit = (Duration::from_millis(self.slowest_millis.load(Relaxed)) * 2)
            .clamp(least, least * MAX_GROWTH);
        limit.mul_f64(unit.div_duration_f64(DEFAULT_UNIT))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_follow_the_ttl_and_recover_after_slow_answers() {
        let patience = Patience::default();
        let seconds = || patience.adapt(DEFAULT_UNIT).as_secs();
        patience.record_answer(Duration::from_secs(9));
        assert_eq!(seconds(), 4);
        (0..30).for_each(|_| patience.record_answer(Duration::ZERO));
        assert_eq!(seconds(), 1);
        patience.set_ttl(Duration::from_secs(30));
        assert_eq!(seconds(), 5);
    }
}
