//! When a name is ordered again. No IO.

use std::time::{Duration, Instant};

/// The first pause after the server has refused an order. It doubles with each failure, which stays
/// within Let's Encrypt's five failed validations an hour.
const REFUSAL_PAUSE: Duration = Duration::from_secs(150);
/// The first pause after the server could not be reached.
const NETWORK_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(6 * 3600);
/// The longest of Let's Encrypt's limits.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(7 * 86_400);

/// The state of a host name whose certificate is missing or due.
pub(super) struct Need {
    /// Since when its app serves.
    pub since: Option<Instant>,
    pub next_order: Instant,
    pause: Duration,
    pub last: Option<Outcome>,
    /// It may be the reason why an order has failed, and must not hold up other names.
    pub is_alone: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Issued,
    Unreachable,
    /// The next attempt will probably succeed.
    Transient,
    /// With the pause that the server asks for.
    RateLimited(Option<Duration>),
    Refused,
}

impl Need {
    pub fn new(now: Instant) -> Self {
        Self { since: None, next_order: now, pause: Duration::ZERO, last: None, is_alone: false }
    }

    /// A success has a pause, too: with a wrong clock, even a new certificate is due.
    pub fn record(&mut self, outcome: Outcome, now: Instant) {
        let (shortest, longest) = match outcome {
            Outcome::Unreachable => (NETWORK_PAUSE, 4 * REFUSAL_PAUSE),
            Outcome::Transient => (NETWORK_PAUSE, MAX_PAUSE),
            Outcome::RateLimited(Some(pause)) => {
                let pause = pause.clamp(NETWORK_PAUSE, MAX_RETRY_AFTER);
                (pause, pause)
            }
            Outcome::Issued | Outcome::RateLimited(None) | Outcome::Refused => {
                (REFUSAL_PAUSE, MAX_PAUSE)
            }
        };
        self.pause = (2 * self.pause).clamp(shortest, longest);
        (self.next_order, self.last) = (now + self.pause, Some(outcome));
        self.is_alone |= outcome == Outcome::Refused;
    }

    /// Whether it has waited for a rate limit, which ends at about `now`. It then joins the order of
    /// any other name, which would otherwise use up what the limit allows.
    pub fn awaits_limit_until(&self, now: Instant) -> bool {
        matches!(self.last, Some(Outcome::RateLimited(_))) && self.next_order < now + REFUSAL_PAUSE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_orders_stay_below_five_an_hour() {
        let start = Instant::now();
        let mut need = Need::new(start);
        (0..5).for_each(|_| need.record(Outcome::Refused, need.next_order));
        assert!(need.next_order > start + Duration::from_secs(3600));
        (0..99).for_each(|_| need.record(Outcome::Refused, start));
        assert_eq!(need.next_order, start + MAX_PAUSE);
    }
}
