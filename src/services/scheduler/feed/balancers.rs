//! The balancers and agents whose acknowledgements a kill waits for, and their requests. Does no IO.

use mesoform_endpoints::traffic::{AppTraffic, Traffic};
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
    configured: Vec<String>,
    /// The hosts from the settings that this leader has not heard from.
    expected: BTreeSet<String>,
    leading_since: Instant,
    /// The table by which each agent translates lasting addresses, and until when the agent counts as alive.
    agents: BTreeMap<String, (Position, Instant)>,
}

#[derive(Debug)]
struct Process {
    seen_at: Instant,
    acknowledgement: Option<Acknowledgement>,
    /// `None`: the balancer has an older version.
    traffic: Option<Traffic>,
    /// `host:port`.
    api: Option<String>,
}

impl Balancers {
    pub fn new(hosts: &[String], now: Instant) -> Self {
        let expected = hosts.iter().cloned().collect();
        Self {
            processes: BTreeMap::new(),
            configured: hosts.to_vec(),
            expected,
            leading_since: now,
            agents: BTreeMap::new(),
        }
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
        let traffic = report.traffic.clone();
        let api = report.api_port.map(|port| match report.address.contains(':') {
            true => format!("[{}]:{port}", report.address),
            false => format!("{}:{port}", report.address),
        });
        self.processes.insert(key, Process { seen_at: now, acknowledgement, traffic, api });
    }

    /// The sum of all balancers; `None` if none has requests for the app.
    pub fn traffic(&self, app: &str, now: Instant) -> Option<AppTraffic> {
        let alive = self.processes.values().filter(|process| process.is_alive(now));
        let parts = alive.filter_map(|process| process.traffic.as_ref()?.get(app).copied());
        parts.reduce(|one, other| AppTraffic {
            requests_per_second: one.requests_per_second + other.requests_per_second,
            open_requests: one.open_requests + other.open_requests,
        })
    }

    /// Why [`Self::traffic`] may lack requests. A balancer that is cut off still serves clients.
    pub fn missing_traffic(&self, now: Instant) -> Option<String> {
        let alive = || self.processes.iter().filter(|(_, process)| process.is_alive(now));
        let is_silent = |host: &&String| alive().all(|((other, _), _)| other != *host);
        if let Some(host) = self.configured.iter().find(is_silent) {
            return Some(format!("the load balancer on {host} does not report its requests"));
        }
        if let Some(((host, _), _)) = alive().find(|(_, process)| process.traffic.is_none()) {
            return Some(format!(
                "the load balancer on {host} has an older version; run `mesoform up`"
            ));
        }
        alive().next().is_none().then(|| "the cluster has no load balancer".to_owned())
    }

    /// The address of each balancer's API, by its host. `None`: it is silent, or has an older version.
    pub fn apis(&self, now: Instant) -> BTreeMap<String, Option<String>> {
        let mut apis: BTreeMap<_, _> =
            self.configured.iter().map(|host| (host.clone(), None)).collect();
        let mut alive: Vec<_> = self.processes.iter().filter(|(_, it)| it.is_alive(now)).collect();
        // During a restart, the host has two processes.
        alive.sort_by_key(|(_, process)| (process.api.is_some(), process.seen_at));
        apis.extend(
            alive.into_iter().map(|((host, _), process)| (host.clone(), process.api.clone())),
        );
        apis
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
                has_reached(acknowledgement.position, position)
                    && !acknowledgement.busy.contains(task_id)
            })
        };
        let mut alive = self.processes.values().filter(|process| process.is_alive(now));
        !self.is_one_expected(now) && alive.all(has_released)
    }

    pub fn is_one_expected(&self, now: Instant) -> bool {
        !self.expected.is_empty() && now < self.leading_since + SEARCH_TIME
    }

    /// Returns whether the agent has a newer table.
    pub fn record_agent(&mut self, host: &str, report: &Report, now: Instant) -> bool {
        let old = self.agents.remove(host).map(|(position, _)| position);
        let Some(Acknowledgement { position, .. }) = report.acknowledgement else {
            return old.is_some();
        };
        let position = old.filter(|old| has_reached(*old, position)).unwrap_or(position);
        self.agents.insert(host.to_owned(), (position, now + 2 * report.poll_time()));
        old != Some(position)
    }

    pub fn have_agents_reached(&self, position: Position, now: Instant) -> bool {
        self.agents
            .values()
            .all(|(own, alive_until)| *alive_until <= now || has_reached(*own, position))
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

fn has_reached(own: Position, wanted: Position) -> bool {
    own.epoch == wanted.epoch && own.number >= wanted.number
}
