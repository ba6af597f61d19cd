//! Decides when to order machines, and when to wait until the provider lists them. No IO.
//!
//! After a lost response or an interrupted run, the provider may still list the ordered machines later. An immediate
//! second order could create them twice. The same applies while the provider works on an order.

use crate::Retries;
use std::time::Duration;

/// Intervals and time limits for new machines.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// Interval between requests for the list of ordered machines.
    pub list_interval: Duration,
    /// Time after which an order without a response counts as failed.
    pub lost_limit: Duration,
    /// Time within which the provider must list the machines of an accepted order, unless the order
    /// is still in the provider's queue.
    pub accepted_limit: Duration,
    /// Maximum time to wait for an order in the provider's queue.
    pub queue_limit: Duration,
    /// Initial interval between requests for the state of machines that are being installed. The
    /// interval grows up to tenfold.
    pub poll_interval: Duration,
    pub retries: Retries,
}

impl Default for Timing {
    fn default() -> Self {
        let seconds = Duration::from_secs;
        Self {
            list_interval: seconds(2),
            lost_limit: seconds(30),
            accepted_limit: seconds(180),
            queue_limit: seconds(45 * 60),
            poll_interval: seconds(1),
            retries: Retries::default(),
        }
    }
}

impl Timing {
    /// The pause before the next request for the state of machines that were ordered `elapsed` ago. Bare metal takes
    /// minutes, and providers limit the requests per hour.
    pub(super) fn next_poll(&self, elapsed: Duration) -> Duration {
        (elapsed / 10).clamp(self.poll_interval, self.poll_interval * 10)
    }
}

/// Maximum number of times that an order is sent. An order is repeated only if its response was
/// lost.
const MAX_ORDERS: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Order the missing machines.
    Create,
    /// Wait, then list the machines again.
    Wait(Duration),
    /// The provider lists all machines.
    Done,
    /// The provider does not list the ordered machines.
    NotListed,
}

/// State machine that decides when to order the missing machines of an account.
pub(super) struct Creation {
    timing: Timing,
    /// Number of orders without a response.
    lost_responses: u32,
    pending: Option<PendingOrder>,
}

/// An order whose machines the provider does not list yet.
#[derive(Clone, Copy)]
struct PendingOrder {
    /// When to stop waiting, as the time since the first step.
    deadline: Duration,
    accepted: bool,
}

impl Creation {
    /// If an earlier run was interrupted while it ordered machines, `interrupted` is the time since
    /// that order.
    pub fn new(timing: Timing, interrupted: Option<Duration>) -> Self {
        // The provider may keep working on the interrupted request until the request times out.
        let limit = timing.retries.timeout + timing.lost_limit;
        let order = |age| PendingOrder { deadline: limit.saturating_sub(age), accepted: false };
        Self { timing, lost_responses: 0, pending: interrupted.map(order) }
    }

    /// The next step. `elapsed` is the time since the first step.
    pub fn next(&self, all_listed: bool, elapsed: Duration) -> Step {
        match self.pending {
            _ if all_listed => Step::Done,
            Some(order) if elapsed < order.deadline => Step::Wait(self.timing.list_interval),
            Some(PendingOrder { accepted: true, .. }) => Step::NotListed,
            _ if self.lost_responses == MAX_ORDERS => Step::NotListed,
            _ => Step::Create,
        }
    }

    /// The next step in place of [`Step::Create`] or [`Step::NotListed`], if the provider still works on an order of these
    /// machines.
    pub fn queued(&mut self, elapsed: Duration) -> Step {
        if elapsed >= self.timing.queue_limit {
            return Step::NotListed;
        }
        // After the order has left the queue, the provider may list the machines with a delay.
        let deadline = elapsed + self.timing.lost_limit;
        let accepted = self.pending.is_some_and(|order| order.accepted);
        self.pending = Some(PendingOrder { deadline, accepted });
        Step::Wait(self.timing.list_interval)
    }

    /// Records that the provider has accepted the last order.
    pub fn accepted(&mut self, elapsed: Duration) {
        let deadline = elapsed + self.timing.accepted_limit;
        self.pending = Some(PendingOrder { deadline, accepted: true });
    }

    /// Records that the response to the last order was lost.
    pub fn lost(&mut self, elapsed: Duration) {
        self.lost_responses += 1;
        let deadline = elapsed + self.timing.lost_limit;
        self.pending = Some(PendingOrder { deadline, accepted: false });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the provider lists all machines.
    const ALL_LISTED: bool = true;
    const SOME_MISSING: bool = false;
    /// No run was interrupted while it ordered machines.
    const NOT_INTERRUPTED: Option<Duration> = None;

    const fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn order_is_repeated_only_after_the_limit_for_lost_responses() {
        let timing = Timing::default();
        let mut creation = Creation::new(timing, NOT_INTERRUPTED);
        assert_eq!(creation.next(SOME_MISSING, at(0)), Step::Create);
        creation.lost(at(60));
        assert_eq!(creation.next(SOME_MISSING, at(61)), Step::Wait(timing.list_interval));
        assert_eq!(creation.next(ALL_LISTED, at(62)), Step::Done);
        assert_eq!(creation.next(SOME_MISSING, at(90)), Step::Create);
        creation.accepted(at(91));
        assert_eq!(creation.next(SOME_MISSING, at(200)), Step::Wait(timing.list_interval));
        assert_eq!(
            creation.next(SOME_MISSING, at(300)),
            Step::NotListed,
            "an accepted order is not repeated"
        );
    }

    #[test]
    fn orders_without_responses_are_sent_three_times() {
        let mut creation = Creation::new(Timing::default(), NOT_INTERRUPTED);
        for minute in 0..3 {
            assert_eq!(creation.next(SOME_MISSING, at(60 * minute)), Step::Create);
            creation.lost(at(60 * minute));
        }
        assert_eq!(creation.next(SOME_MISSING, at(180)), Step::NotListed);
    }

    #[test]
    fn machines_are_not_ordered_while_the_provider_works_on_them() {
        let timing = Timing::default();
        let wait = Step::Wait(timing.list_interval);
        let mut interrupted = Creation::new(timing, Some(at(3600)));
        for minute in 0..45 {
            assert_eq!(interrupted.next(SOME_MISSING, at(60 * minute)), Step::Create);
            assert_eq!(interrupted.queued(at(60 * minute)), wait);
            assert_eq!(interrupted.next(SOME_MISSING, at(60 * minute + 29)), wait);
        }
        assert_eq!(interrupted.next(SOME_MISSING, at(60 * 45)), Step::Create, "if none is queued");
        assert_eq!(interrupted.queued(at(60 * 45)), Step::NotListed);

        let mut accepted = Creation::new(timing, NOT_INTERRUPTED);
        accepted.accepted(at(0));
        assert_eq!(accepted.next(SOME_MISSING, at(180)), Step::NotListed);
        assert_eq!(accepted.queued(at(180)), wait);
        assert_eq!(accepted.next(SOME_MISSING, at(210)), Step::NotListed);
    }

    #[test]
    fn machines_of_interrupted_run_may_still_appear() {
        let next = |age| Creation::new(Timing::default(), Some(age)).next(SOME_MISSING, at(1));
        for age in [5, 60, 85] {
            assert_eq!(next(at(age)), Step::Wait(at(2)), "{age} s after the order");
        }
        assert_eq!(next(at(3600)), Step::Create);
    }
}
