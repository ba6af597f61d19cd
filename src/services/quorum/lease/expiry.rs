use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

/// Pause before the revocation of an expired lease is proposed again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The result of a renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewal {
    /// The lease was renewed with this TTL.
    Renewed(Duration),
    /// The lease has expired, but was not revoked yet. A leader change before the revocation restarts its TTL.
    Expired,
    NotFound,
}

/// Decides which leases have expired.
///
/// It tracks leases only while this voter leads. A new leader restarts the TTLs of all leases, so
/// that no lease ends early because of a change of leaders.
#[derive(Debug, Default)]
pub struct LeaseExpiry {
    /// The term in which this voter leads.
    term: Option<u64>,
    leases: HashMap<i64, Lease>,
    /// The times at which leases expire, or at which their revocation is proposed again.
    queue: BTreeSet<(Instant, i64)>,
}

#[derive(Debug, Clone, Copy)]
struct Lease {
    ttl: Duration,
    /// When the lease expires. Once `expired` is set: when to propose the revocation again.
    expires_at: Instant,
    /// Whether the lease has expired and its revocation was proposed.
    expired: bool,
}

impl LeaseExpiry {
    /// Called when this voter starts to lead in `term`, with all leases (id, TTL in seconds).
    pub fn start_term(
        &mut self,
        term: u64,
        leases: impl IntoIterator<Item = (i64, i64)>,
        now: Instant,
    ) {
        self.clear();
        self.term = Some(term);
        for (id, ttl) in leases {
            self.add_lease(id, ttl, now);
        }
    }

    /// Called when this voter does not lead any more.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Whether the remaining times are valid in `term`. Times from an earlier term are not, since
    /// another voter may have led in between.
    pub fn is_valid_in(&self, term: u64) -> bool {
        self.term == Some(term)
    }

    pub fn add_lease(&mut self, id: i64, ttl: i64, now: Instant) {
        if self.term.is_some() {
            let ttl = Duration::from_secs(ttl.max(0).unsigned_abs());
            self.put(id, Lease { ttl, expires_at: add_capped(now, ttl), expired: false });
        }
    }

    pub fn remove_lease(&mut self, id: i64) {
        if let Some(lease) = self.leases.remove(&id) {
            self.queue.remove(&(lease.expires_at, id));
        }
    }

    pub fn renew(&mut self, id: i64, now: Instant) -> Renewal {
        let Some(lease) = self.leases.get(&id).copied() else { return Renewal::NotFound };
        if lease.expired || lease.expires_at <= now {
            return Renewal::Expired;
        }
        self.put(id, Lease { expires_at: add_capped(now, lease.ttl), ..lease });
        Renewal::Renewed(lease.ttl)
    }

    /// The remaining time and the TTL of a lease. As in etcd, an expired lease exists until it is revoked;
    /// its remaining time is zero.
    pub fn remaining(&self, id: i64, now: Instant) -> Option<(Duration, Duration)> {
        let lease = self.leases.get(&id)?;
        let remaining = lease.expires_at.saturating_duration_since(now);
        Some((if lease.expired { Duration::ZERO } else { remaining }, lease.ttl))
    }

    /// Returns the expired leases that must be revoked now. Returns them again after [`RETRY_INTERVAL`], unless they
    /// were removed.
    pub fn take_expired(&mut self, now: Instant) -> Vec<i64> {
        let mut expired = Vec::new();
        while let Some(&(expires_at, id)) =
            self.queue.first().filter(|(expires_at, _)| *expires_at <= now)
        {
            self.queue.remove(&(expires_at, id));
            if let Some(lease) = self.leases.get(&id).copied() {
                self.put(
                    id,
                    Lease { expires_at: add_capped(now, RETRY_INTERVAL), expired: true, ..lease },
                );
            }
            expired.push(id);
        }
        expired
    }

    /// The next time at which [`Self::take_expired`] returns a lease.
    pub fn next(&self) -> Option<Instant> {
        self.queue.first().map(|(expires_at, _)| *expires_at)
    }

    fn put(&mut self, id: i64, lease: Lease) {
        if let Some(old) = self.leases.insert(id, lease) {
            self.queue.remove(&(old.expires_at, id));
        }
        self.queue.insert((lease.expires_at, id));
    }
}

/// Adds `by` to `now` without overflowing the [`Instant`]. Earlier versions did not limit TTLs, so
/// a stored lease can have any TTL.
fn add_capped(now: Instant, by: Duration) -> Instant {
    const MAX: Duration = Duration::from_secs(9_000_000_000);
    now + by.min(MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The leases of a leader, with a clock that only the test moves.
    struct TestExpiry {
        expiry: LeaseExpiry,
        now: Instant,
    }

    impl TestExpiry {
        /// Each lease has an id and a TTL in seconds.
        fn leading(leases: &[(i64, i64)]) -> Self {
            let now = Instant::now();
            let mut expiry = LeaseExpiry::default();
            expiry.start_term(1, leases.iter().copied(), now);
            Self { expiry, now }
        }

        /// Moves the clock, and returns the leases that must be revoked then.
        fn expired_after(&mut self, seconds: f64) -> Vec<i64> {
            self.now += Duration::from_secs_f64(seconds);
            self.expiry.take_expired(self.now)
        }

        /// Renews a lease and returns its TTL in seconds; `None` if the lease has expired or is
        /// unknown.
        fn renew(&mut self, id: i64) -> Option<u64> {
            match self.expiry.renew(id, self.now) {
                Renewal::Renewed(ttl) => Some(ttl.as_secs()),
                Renewal::Expired | Renewal::NotFound => None,
            }
        }
    }

    #[test]
    fn lease_expires_once_and_not_early() {
        let mut leases = TestExpiry::leading(&[(1, 3), (2, 5)]);
        assert_eq!(leases.expired_after(2.9), Vec::<i64>::new());
        assert_eq!(leases.expired_after(0.1), [1]);
        assert_eq!(leases.expired_after(1.0), Vec::<i64>::new());
        assert_eq!(leases.expired_after(1.0), [2]);
    }

    #[test]
    fn renewal_restarts_the_ttl() {
        let mut leases = TestExpiry::leading(&[(1, 3)]);
        for _ in 0..5 {
            assert_eq!(leases.expired_after(2.0), Vec::<i64>::new());
            assert_eq!(leases.renew(1), Some(3));
        }
        assert_eq!(leases.expired_after(3.0), [1]);
    }

    #[test]
    fn expired_lease_cannot_be_renewed() {
        let mut leases = TestExpiry::leading(&[(1, 3)]);
        leases.now += Duration::from_secs(3);
        assert_eq!(leases.renew(1), None);
        assert_eq!(leases.expired_after(0.0), [1]);
        assert_eq!(leases.expiry.renew(1, leases.now), Renewal::Expired);
        let remaining = leases.expiry.remaining(1, leases.now);
        assert_eq!(remaining, Some((Duration::ZERO, Duration::from_secs(3))));
        leases.expiry.remove_lease(1);
        assert_eq!(leases.expiry.renew(1, leases.now), Renewal::NotFound);
        assert_eq!(leases.expiry.remaining(1, leases.now), None);
    }

    #[test]
    fn lost_revocation_is_repeated() {
        let mut leases = TestExpiry::leading(&[(1, 3)]);
        assert_eq!(leases.expired_after(3.0), [1]);
        assert_eq!(leases.expired_after(4.9), Vec::<i64>::new());
        assert_eq!(leases.expired_after(0.1), [1]);
        leases.expiry.remove_lease(1);
        assert_eq!(leases.expired_after(60.0), Vec::<i64>::new());
        assert_eq!(leases.expiry.next(), None);
    }

    #[test]
    fn new_leader_restarts_all_leases() {
        let mut leases = TestExpiry::leading(&[(1, 3)]);
        leases.expired_after(2.0);
        leases.expiry.clear();
        assert_eq!(leases.expired_after(10.0), Vec::<i64>::new());
        assert_eq!(leases.renew(1), None);
        let now = leases.now;
        leases.expiry.start_term(3, [(1, 3)], now);
        assert_eq!([1, 3].map(|term| leases.expiry.is_valid_in(term)), [false, true]);
        assert_eq!(leases.expired_after(2.9), Vec::<i64>::new());
        assert_eq!(leases.expired_after(0.1), [1]);
    }

    #[test]
    fn follower_tracks_no_leases() {
        let now = Instant::now();
        let mut expiry = LeaseExpiry::default();
        expiry.add_lease(1, 1, now);
        assert_eq!(expiry.next(), None);
    }

    #[test]
    fn very_long_ttl_does_not_overflow() {
        let mut leases = TestExpiry::leading(&[(1, i64::MAX), (2, -5), (3, 9_000_000_000)]);
        assert_eq!(leases.expired_after(0.0), [2]);
        assert!(leases.expiry.remaining(1, leases.now).is_some());
        let longest = Duration::from_secs(9_000_000_000);
        assert_eq!(leases.expiry.remaining(3, leases.now), Some((longest, longest)));
    }

    proptest::proptest! {
        #[test]
        fn lease_never_expires_before_its_ttl(ttl in 1i64..20, steps in proptest::collection::vec((0u64..5000, proptest::bool::ANY), 0..50)) {
            let mut leases = TestExpiry::leading(&[(1, ttl)]);
            let mut since = leases.now;
            for (wait, renew) in steps {
                let expired = leases.expired_after(wait as f64 / 1000.0);
                let age = leases.now - since;
                if !expired.is_empty() {
                    proptest::prop_assert!(age >= Duration::from_secs(ttl.unsigned_abs()));
                    return Ok(());
                }
                proptest::prop_assert!(age < Duration::from_secs(ttl.unsigned_abs()));
                if renew && leases.renew(1).is_some() {
                    since = leases.now;
                }
            }
        }
    }
}
