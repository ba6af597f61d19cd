use mesoform_mesos::{AgentId, FrameworkId, OfferId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A scheduled action. Scheduling the same action again replaces its earlier time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Allocate,
    /// An offer filter expires.
    OfferFilters,
    /// The time limit for an answer to the offer.
    Offer(OfferId),
    /// Resources that quota has held back may be offered.
    Quota,
    OldUnreachable,
    /// The last task of a draining agent may have ended.
    Drained(AgentId),
    SubscriberHeartbeat,
    /// The time limit for agents to register again after an election has expired.
    Reregister,
    Ping(AgentId),
    /// The deadline for the agent to answer the last ping, or to reconnect.
    PongTimeout(AgentId),
    Heartbeat(FrameworkId),
    /// The framework's failover time-out has expired.
    Failover(FrameworkId),
}

/// Scheduled actions and their times.
#[derive(Debug, Clone, Default)]
pub struct Timers {
    due: BTreeMap<Timer, Duration>,
    queue: BTreeSet<(Duration, Timer)>,
}

impl Timers {
    /// Schedules `timer`, or changes its time.
    pub fn set(&mut self, timer: Timer, at: Duration) {
        self.cancel(&timer);
        self.due.insert(timer.clone(), at);
        self.queue.insert((at, timer));
    }

    /// Schedules `timer` at `at`, unless it is scheduled earlier.
    pub fn set_at_latest(&mut self, timer: Timer, at: Duration) {
        if self.due.get(&timer).is_none_or(|due| *due > at) {
            self.set(timer, at);
        }
    }

    pub fn is_set(&self, timer: &Timer) -> bool {
        self.due.contains_key(timer)
    }

    pub fn cancel(&mut self, timer: &Timer) {
        if let Some(at) = self.due.remove(timer) {
            self.queue.remove(&(at, timer.clone()));
        }
    }

    /// When the next timer expires.
    pub fn next(&self) -> Option<Duration> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// Removes and returns the first timer that has expired.
    pub fn take_due(&mut self, now: Duration) -> Option<Timer> {
        if self.next()? > now {
            return None;
        }
        let (_, timer) = self.queue.pop_first()?;
        self.due.remove(&timer);
        Some(timer)
    }
}
