//! Clients that use each path of the project through each balancer, and record what fails.

use super::PROJECT;
use super::webhook::{ANSWER, OUTSIDE_PORT};
use crate::files::{LARGE_BYTES, domains};
use crate::history::HOST_COUNT;
use crate::request::{self, Caller};
use crate::site::Site;
use crate::words::Service;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

const PAUSE: Duration = Duration::from_millis(700);
/// Longer than the web service waits for other servers.
const TIMEOUT: Duration = Duration::from_secs(7);
/// So many answers in a row show that each replica works.
const PASSES: usize = 4;
/// Failures belong to one outage if the time between them is shorter.
const MAX_GAP: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Path {
    /// Needs DNS, the overlay network and the database.
    Write,
    /// The web service calls a server outside the cluster.
    Outside,
    Large,
}

const PATHS: [Path; 3] = [Path::Write, Path::Outside, Path::Large];

#[derive(Debug, Clone)]
pub struct Sample {
    pub sent: Instant,
    ended: Instant,
    /// The number of its host.
    pub balancer: usize,
    path: Path,
    has_passed: bool,
}

#[derive(Default)]
pub struct Traffic(Mutex<Vec<Sample>>);

impl Traffic {
    pub fn run(&self, site: &Site<'_>, stopped: &AtomicBool) {
        std::thread::scope(|scope| {
            for (balancer, path) in clients() {
                scope.spawn(move || {
                    while !stopped.load(Ordering::Relaxed) {
                        let sent = Instant::now();
                        let has_passed = passes(site, balancer, path);
                        let ended = Instant::now();
                        let sample = Sample { sent, ended, balancer, path, has_passed };
                        self.0.lock().unwrap().push(sample);
                        sleep(PAUSE);
                    }
                });
            }
        });
    }

    /// Whether the last requests of each client were sent after `time`, and have passed.
    pub fn passes_since(&self, time: Instant) -> bool {
        let samples = self.0.lock().unwrap();
        clients().all(|client| {
            let own =
                samples.iter().rev().filter(|sample| (sample.balancer, sample.path) == client);
            let last = own.take(PASSES).filter(|sample| sample.has_passed && sample.sent > time);
            last.count() == PASSES
        })
    }

    /// Oldest first.
    pub fn failures_since(&self, time: Instant) -> Vec<Sample> {
        let samples = self.0.lock().unwrap();
        let failed = samples.iter().filter(|sample| !sample.has_passed && sample.ended > time);
        let mut failed = Vec::from_iter(failed.cloned());
        failed.sort_by_key(|sample| sample.sent);
        failed
    }
}

fn clients() -> impl Iterator<Item = (usize, Path)> {
    (1..=HOST_COUNT).flat_map(|balancer| PATHS.map(|path| (balancer, path)))
}

fn passes(site: &Site<'_>, balancer: usize, path: Path) -> bool {
    let (balancer, domain) = (&site.hosts[balancer - 1], &domains(PROJECT)[0]);
    let get = |url: &str| {
        request::send_within(TIMEOUT, site.rig, balancer, Caller::Stranger, domain, url).body
    };
    match path {
        Path::Write => get("/cgi-bin/add?probe").starts_with("stored in "),
        Path::Outside => {
            get(&format!("/cgi-bin/call?{}:{OUTSIDE_PORT}", site.rig.operator_address())) == ANSWER
        }
        Path::Large => get("/large").len() == LARGE_BYTES,
    }
}

/// The longest time in which requests kept failing. `failures` are sorted.
pub fn longest_outage(failures: &[Sample]) -> Duration {
    let Some(first) = failures.first() else { return Duration::ZERO };
    let (mut began, mut ended, mut longest) = (first.sent, first.ended, Duration::ZERO);
    for failure in failures {
        if failure.sent > ended + MAX_GAP {
            began = failure.sent;
        }
        ended = ended.max(failure.ended);
        longest = longest.max(ended - began);
    }
    longest
}

/// The services whose clients have had these failures.
pub fn failed_services(failures: &[Sample]) -> Vec<Service> {
    let has_failed_write = failures.iter().any(|failure| failure.path == Path::Write);
    [Service::Web].into_iter().chain(has_failed_write.then_some(Service::Db)).collect()
}

/// Such as `12 × Write through node2`.
pub fn describe(failures: &[Sample]) -> String {
    let mut counts = BTreeMap::<_, usize>::new();
    for failure in failures {
        *counts.entry((failure.path, failure.balancer)).or_default() += 1;
    }
    let line = |((path, balancer), count)| format!("{count} × {path:?} through node{balancer}");
    Vec::from_iter(counts.into_iter().map(line)).join(", ")
}
