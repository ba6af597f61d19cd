use std::time::{Duration, Instant};

/// Shorter interruptions are not logged.
const MIN_LOGGED_OUTAGE: Duration = Duration::from_secs(2);

/// Whether a voter answers. Raft sends it several messages a second, so only changes are logged.
#[derive(Debug, Default)]
pub struct Reachability {
    unanswered_since: Option<Instant>,
    /// Whether the current outage was logged.
    logged: bool,
}

/// A change to log.
#[derive(Debug, PartialEq, Eq)]
pub enum ReachabilityChange {
    Lost,
    Recovered,
}

impl Reachability {
    /// Must be called for each request that is sent.
    pub fn request_sent(&mut self, now: Instant) -> Option<ReachabilityChange> {
        let since = *self.unanswered_since.get_or_insert(now);
        let is_lost = !self.logged && now.saturating_duration_since(since) >= MIN_LOGGED_OUTAGE;
        self.logged |= is_lost;
        is_lost.then_some(ReachabilityChange::Lost)
    }

    /// Must be called for each response.
    pub fn response_received(&mut self) -> Option<ReachabilityChange> {
        self.unanswered_since = None;
        std::mem::take(&mut self.logged).then_some(ReachabilityChange::Recovered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_and_recovery_are_logged_once() {
        let (mut reachability, start) = (Reachability::default(), Instant::now());
        let mut changes = Vec::new();
        for tenth in 0..100 {
            changes.extend(reachability.request_sent(start + Duration::from_millis(tenth * 100)));
        }
        changes.extend(reachability.response_received());
        changes.extend(reachability.response_received());
        assert_eq!(changes, [ReachabilityChange::Lost, ReachabilityChange::Recovered]);
    }

    #[test]
    fn short_outage_is_not_logged() {
        let (mut reachability, start) = (Reachability::default(), Instant::now());
        for second in 0..10 {
            assert_eq!(reachability.request_sent(start + Duration::from_secs(second)), None);
            assert_eq!(
                reachability.request_sent(start + Duration::from_millis(second * 1000 + 900)),
                None
            );
            assert_eq!(reachability.response_received(), None);
        }
    }
}
