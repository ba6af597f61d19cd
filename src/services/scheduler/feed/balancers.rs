//! The balancers whose acknowledgements a kill waits for. Does no IO.

use mesoform_endpoints::{Acknowledgement, POLL_TIME, Position, Report};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// A balancer that has missed its polls for this long has ended, or cannot be reached.
const LIFETIME: Duration = POLL_TIME.saturating_mul(3);
/// The time that balancers have to find a new leader.
const SEARCH_TIME: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct Balancers {
    /// By host and process: after a restart, the old process finishes its requests beside the new one.
    processes: BTreeMap<(String, u64), Process>,
    /// The hosts from the settings that this leader has not heard from.
    expected: BTreeSet<String>,
    leading_since: Instant,
}

#[derive(Debug)]
struct Process {
    seen_at: Instant,
    acknowledgement: Option<Acknowledgement>,
}

impl Balancers {
    pub fn new(hosts: &[String], now: Instant) -> Self {
        let expected = hosts.iter().cloned().collect();
        Self { processes: BTreeMap::new(), expected, leading_since: now }
    }

    pub fn record(&mut self, host: &str, report: &Report, now: Instant) {
        self.expected.remove(host);
        self.processes.retain(|_, process| process.is_alive(now));
        let key = (host.to_owned(), report.process);
        // A poll and an acknowledgement are separate requests, and may arrive in any order.
        let old = self.processes.remove(&key).and_then(|old| old.acknowledgement);
        let acknowledgement = match (old, &report.acknowledgement) {
            (Some(old), Some(new)) if is_later(&old, new) => Some(old),
            (old, new) => new.clone().or(old),
        };
        self.processes.insert(key, Process { seen_at: now, acknowledgement });
    }

    /// Whether any balancer may be sending requests to instances.
    pub fn exist(&self, now: Instant) -> bool {
        self.is_one_expected(now) || self.processes.values().any(|process| process.is_alive(now))
    }

    /// Whether all balancers use the table at `position` or a later one, and have finished their
    /// requests to the task.
    pub fn have_released(&self, task_id: &str, position: Position, now: Instant) -> bool {
        let has_released = |process: &Process| {
            process.acknowledgement.as_ref().is_some_and(|acknowledgement| {
                acknowledgement.position.epoch == position.epoch
                    && acknowledgement.position.number >= position.number
                    && !acknowledgement.busy.contains(task_id)
            })
        };
        let mut alive = self.processes.values().filter(|process| process.is_alive(now));
        !self.is_one_expected(now) && alive.all(has_released)
    }

    fn is_one_expected(&self, now: Instant) -> bool {
        !self.expected.is_empty() && now < self.leading_since + SEARCH_TIME
    }
}

impl Process {
    fn is_alive(&self, now: Instant) -> bool {
        now < self.seen_at + LIFETIME
    }
}

fn is_later(one: &Acknowledgement, other: &Acknowledgement) -> bool {
    one.position.epoch == other.position.epoch && one.position.number > other.position.number
}
