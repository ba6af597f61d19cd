//! Simulations of complete runs, with a simulated network and clock.

use super::swarm::{NextSource, Swarm};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Simulated time per step of the simulation.
const STEP: Duration = Duration::from_millis(20);
const MIB: u64 = 1 << 20;
/// Size of the compressed binary in bytes.
const SIZE: u64 = 10 * MIB;
/// Duration of a download from a host that serves four downloads at the same time.
const FETCH_DURATION: Duration = Duration::from_millis(800);
/// Time until a host that has the binary serves it.
const SERVER_START: Duration = Duration::from_millis(100);
/// Time until a failed connection is noticed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, PartialEq)]
enum HostState {
    WithoutSource,
    Uploading { sent: u64 },
    Fetching { from: String, until: Duration },
    StartingServer { until: Duration },
    Done,
}

/// Hosts that lack the binary. All uploads to them share the operator's uplink.
struct Simulation {
    now: Duration,
    /// Bytes per second, shared by all uploads.
    uplink: u64,
    hosts: BTreeMap<String, HostState>,
    /// Hosts that fail as a source from this time on.
    failed_sources: BTreeMap<String, Duration>,
    /// Hosts that cannot reach any other host.
    isolated: BTreeSet<String>,
    cannot_serve: BTreeSet<String>,
    /// Number of uploads that were started.
    uploads: usize,
}

impl Simulation {
    fn new(hosts: usize, uplink: u64) -> Self {
        let names = (1..=hosts).map(|n| (format!("h{n:03}"), HostState::WithoutSource));
        Self {
            now: Duration::ZERO,
            uplink,
            hosts: names.collect(),
            failed_sources: BTreeMap::new(),
            isolated: BTreeSet::new(),
            cannot_serve: BTreeSet::new(),
            uploads: 0,
        }
    }

    /// Runs until all hosts have the binary.
    fn run(mut self) -> Self {
        let mut swarm = Swarm::new(self.hosts.len());
        while self.hosts.values().any(|state| *state != HostState::Done) {
            assert!(
                self.now < Duration::from_secs(3600),
                "some hosts never get the binary: {:?}",
                self.hosts
            );
            self.now += STEP;
            let names: Vec<String> = self.hosts.keys().cloned().collect();
            let uploading = self
                .hosts
                .values()
                .filter(|state| matches!(state, HostState::Uploading { .. }))
                .count();
            let share = self.uplink * STEP.as_millis() as u64 / 1000 / uploading.max(1) as u64;
            for name in names {
                let state = self.hosts[&name].clone();
                let next = self.step(&mut swarm, &name, state, share);
                self.hosts.insert(name, next);
            }
        }
        self
    }

    /// Returns the next state of a host. `share` is the number of bytes that each upload sends in one
    /// step.
    fn step(&mut self, swarm: &mut Swarm, name: &str, state: HostState, share: u64) -> HostState {
        match state {
            HostState::WithoutSource => match swarm.reserve_source(name, self.now) {
                NextSource::Upload => {
                    self.uploads += 1;
                    HostState::Uploading { sent: 0 }
                }
                NextSource::Fetch(from) => {
                    let time = if self.can_fetch_from(name, &from) {
                        FETCH_DURATION
                    } else {
                        CONNECT_TIMEOUT
                    };
                    HostState::Fetching { from, until: self.now + time }
                }
                NextSource::Wait(until) => {
                    assert!(until > self.now);
                    HostState::WithoutSource
                }
            },
            HostState::Uploading { sent } if sent < SIZE => {
                let sent = (sent + share).min(SIZE);
                // SSH buffers 2 MiB, so the reported progress is ahead of the received bytes.
                swarm.upload_progressed(name, (sent + 2 * MIB).min(SIZE), SIZE, self.now);
                HostState::Uploading { sent }
            }
            HostState::Fetching { from, until }
                if until <= self.now && !self.can_fetch_from(name, &from) =>
            {
                swarm.fetch_failed(name);
                HostState::WithoutSource
            }
            HostState::Fetching { until, .. } if until > self.now => state,
            HostState::Uploading { .. } | HostState::Fetching { .. } => {
                match swarm.binary_arrived(name, self.now) {
                    true => HostState::StartingServer { until: self.now + SERVER_START },
                    false => HostState::Done,
                }
            }
            HostState::StartingServer { until } if until > self.now => state,
            HostState::StartingServer { .. } => {
                swarm.serving_started(name, !self.cannot_serve.contains(name));
                HostState::Done
            }
            HostState::Done => HostState::Done,
        }
    }

    fn can_fetch_from(&self, name: &str, other: &str) -> bool {
        let has_failed = self.failed_sources.get(other).is_some_and(|since| *since <= self.now);
        !has_failed && !self.isolated.contains(name)
    }

    /// Duration of one upload.
    fn upload_duration(&self) -> Duration {
        Duration::from_millis(SIZE * 1000 / self.uplink)
    }
}

/// 20 Mbit/s.
const SLOW_UPLINK: u64 = 2_500_000;
/// 1 Gbit/s.
const FAST_UPLINK: u64 = 125_000_000;

#[test]
fn slow_uplink_sends_binary_once() {
    for (hosts, uplink) in [
        (4, SLOW_UPLINK),
        (5, SLOW_UPLINK),
        (20, SLOW_UPLINK),
        (200, SLOW_UPLINK),
        (20, SLOW_UPLINK / 8),
    ] {
        let simulation = Simulation::new(hosts, uplink).run();
        assert_eq!(simulation.uploads, 1, "{hosts} hosts");
        assert!(
            simulation.now <= 3 * simulation.upload_duration(),
            "{hosts} hosts: {:?}",
            simulation.now
        );
    }
}

#[test]
fn fast_uplink_sends_binary_to_all() {
    let simulation = Simulation::new(20, FAST_UPLINK).run();
    assert_eq!(simulation.uploads, 20);
    assert!(simulation.now < Duration::from_secs(2), "{:?}", simulation.now);
}

#[test]
fn very_slow_uplink_sends_binary_three_times_at_most() {
    let simulation = Simulation::new(20, SLOW_UPLINK / 20).run();
    assert!(simulation.uploads <= 3, "{}", simulation.uploads);
    assert!(simulation.now <= 3 * simulation.upload_duration(), "{:?}", simulation.now);
}

/// Firewalls that allow only known ports block downloads between hosts.
#[test]
fn isolated_hosts_get_binary_from_operator() {
    let mut simulation = Simulation::new(20, SLOW_UPLINK);
    simulation.isolated = simulation.hosts.keys().cloned().collect();
    let simulation = simulation.run();
    assert_eq!(simulation.uploads, 20);
    assert!(
        simulation.now <= 20 * simulation.upload_duration() + Duration::from_secs(10),
        "{:?}",
        simulation.now
    );
}

#[test]
fn hosts_that_cannot_serve_do_not_delay_others() {
    let mut simulation = Simulation::new(20, SLOW_UPLINK);
    simulation.cannot_serve = simulation.hosts.keys().cloned().collect();
    let simulation = simulation.run();
    assert_eq!(simulation.uploads, 20);
    assert!(simulation.now <= 21 * simulation.upload_duration(), "{:?}", simulation.now);
}

#[test]
fn one_isolated_host_gets_binary_from_operator() {
    let mut simulation = Simulation::new(20, SLOW_UPLINK);
    simulation.isolated = BTreeSet::from(["h007".to_owned()]);
    let simulation = simulation.run();
    assert_eq!(simulation.uploads, 2);
}

#[test]
fn failed_first_server_causes_few_more_uploads() {
    let mut simulation = Simulation::new(20, SLOW_UPLINK);
    // h001 fails during the first four downloads from it.
    simulation
        .failed_sources
        .insert("h001".to_owned(), simulation.upload_duration() + Duration::from_millis(500));
    let simulation = simulation.run();
    assert!(simulation.uploads <= 3, "{}", simulation.uploads);
}

/// Values of `succeeded` for [`Swarm::serving_started`].
const SERVES: bool = true;
const CANNOT_SERVE: bool = false;

#[test]
fn hosts_do_not_wait_for_a_failed_host() {
    let mut swarm = Swarm::new(5);
    let now = Duration::from_secs(1);
    assert_eq!(swarm.reserve_source("a", now), NextSource::Upload);
    assert!(matches!(swarm.reserve_source("b", now), NextSource::Wait(_)));
    swarm.host_failed("a");
    assert_eq!(swarm.reserve_source("b", now), NextSource::Upload);
    assert!(swarm.binary_arrived("b", now));
    assert!(
        matches!(swarm.reserve_source("c", now), NextSource::Wait(_)),
        "the server on b is starting"
    );
    swarm.serving_started("b", SERVES);
    assert_eq!(swarm.reserve_source("c", now), NextSource::Fetch("b".to_owned()));
    swarm.host_failed("c");
    assert_eq!(swarm.reserve_source("d", now), NextSource::Fetch("b".to_owned()));
    assert!(!swarm.claim_server_start(), "b can serve the last host");
}

/// Another run may have installed the binary since the hosts were compared with their plans.
#[test]
fn finding_binary_on_host_does_not_count_as_successful_download() {
    let mut swarm = Swarm::new(12);
    let now = Duration::from_secs(1);
    assert_eq!(swarm.reserve_source("a", now), NextSource::Upload);
    assert!(swarm.binary_arrived("a", now));
    swarm.serving_started("a", SERVES);
    assert_eq!(swarm.reserve_source("b", now), NextSource::Fetch("a".to_owned()));
    swarm.release_source("b");
    assert!(swarm.binary_arrived("b", now), "a can serve 4 of the other 10 hosts");
    swarm.serving_started("b", CANNOT_SERVE);
    assert!(swarm.claim_server_start());
    swarm.serving_started("c", CANNOT_SERVE);
    assert!(!swarm.claim_server_start(), "two hosts cannot serve, and no download has succeeded");
}
