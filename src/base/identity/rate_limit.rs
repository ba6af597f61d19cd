use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A token bucket per client: it holds `burst` tokens and gains one per `interval`.
#[derive(Debug)]
pub struct RateLimiter<K> {
    burst: u32,
    interval: Duration,
    max_clients: usize,
    /// When each client's bucket is full again.
    refilled_at: BTreeMap<K, Instant>,
}

impl<K: Ord> RateLimiter<K> {
    /// Tracks at most `max_clients`. At that limit, clients with a full bucket are evicted; if there are none, requests
    /// from new clients are refused.
    pub fn new(burst: u32, interval: Duration, max_clients: usize) -> Self {
        Self { burst, interval, max_clients, refilled_at: BTreeMap::new() }
    }

    /// Counts a request of `client`. Returns false if it is above the limit.
    pub fn allow(&mut self, client: K, now: Instant) -> bool {
        if self.refilled_at.len() >= self.max_clients && !self.refilled_at.contains_key(&client) {
            self.refilled_at.retain(|_, refilled_at| *refilled_at > now);
            if self.refilled_at.len() >= self.max_clients {
                return false;
            }
        }
        let refilled_at = self.refilled_at.get(&client).copied().unwrap_or(now).max(now);
        let used = refilled_at.saturating_duration_since(now);
        let is_allowed = used <= self.interval * self.burst.saturating_sub(1);
        if is_allowed {
            self.refilled_at.insert(client, refilled_at + self.interval);
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_secs(10);

    #[test]
    fn each_client_has_its_own_limit() {
        let (mut limiter, begin) = (RateLimiter::new(30, INTERVAL, 100), Instant::now());
        let allowed = (0..100).filter(|_| limiter.allow("a", begin)).count();
        assert_eq!(allowed, 30);
        assert!(limiter.allow("b", begin));
        assert!(limiter.allow("a", begin + INTERVAL) && !limiter.allow("a", begin + INTERVAL));
    }

    #[test]
    fn memory_is_limited() {
        let (mut limiter, begin) = (RateLimiter::new(30, INTERVAL, 100), Instant::now());
        let allowed = (0..300).filter(|number| limiter.allow(*number, begin)).count();
        assert_eq!((allowed, limiter.refilled_at.len()), (100, 100));
        assert!(limiter.allow(1000, begin + INTERVAL * 2));
    }
}
