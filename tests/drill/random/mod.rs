//! Runs a cluster with an app under constant requests, and injects random faults.

mod event;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use event::Event;
use mesoform_tests::{Cluster, Host, MachineLoad, Observer, Outages, Rig, eventually};
use rand::SeedableRng;
use rand::rngs::StdRng;

const APP: &str = "/drill";
const INSTANCES: usize = 6;
/// The longest time that the API may be unavailable while the quorum (the key-value store) has a
/// majority of its voters.
const MAX_API_GAP: Duration = Duration::from_secs(2);
/// The longest time that an app may lack instances while the operator restarts services or drains a host. The clients
/// need part of this time to find a new instance.
const MAX_SHORTAGE: Duration = Duration::from_secs(2);
/// The longest time until the instances of a failed host are replaced.
pub const MAX_REPLACEMENT: Duration = Duration::from_secs(15);
/// Extra time for a busy test machine. It is multiplied by the fraction of time in which processes
/// wait for a CPU or a disk, and added to `MAX_REPLACEMENT`.
pub const MAX_LOAD_DELAY: Duration = Duration::from_secs(45);
/// Time limit for the cluster to recover after a fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(240);
/// Time limit after the recovery until exactly the expected tasks run.
const TASKS_TIMEOUT: Duration = Duration::from_secs(60);

pub fn run(time: Duration, seed: u64) -> ExitCode {
    let Some(rig) = Rig::new("drill") else { return ExitCode::FAILURE };
    println!("`--seed {seed}` repeats these faults");
    let hosts = rig.hosts(["h1", "h2", "h3", "h4"]);
    let cluster = rig.cluster(
        "[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:4]\n\n[all:vars]\nmesoform_http=plain\n\
         mesoform_auth=none\n",
    );
    cluster.up().expect_success();
    let app = cluster.create_web(APP, INSTANCES);
    app.expect_responding(INSTANCES);
    let masters = &hosts[..3];
    let observer = Observer::start(&rig, &app, INSTANCES, masters, &hosts);
    let mut drill =
        Drill { rig: &rig, cluster: &cluster, hosts: &hosts, observer, seed, failures: 0 };
    drill.wait_for_expected_tasks().unwrap();
    let (mut rng, start, mut rounds) = (StdRng::seed_from_u64(seed), Instant::now(), 0);
    while start.elapsed() < time {
        rounds += 1;
        drill.run_round(rounds, &Event::random(masters, &hosts, &mut rng));
    }
    let failures = drill.failures;
    rig.log(&format!("{rounds} rounds with the seed {seed}, {failures} failures"));
    if failures == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

struct Drill<'a> {
    rig: &'a Rig,
    cluster: &'a Cluster<'a>,
    hosts: &'a [Host],
    observer: Observer,
    seed: u64,
    failures: usize,
}

impl Drill<'_> {
    /// Runs one event, and waits until the cluster is healthy again.
    fn run_round(&mut self, number: usize, event: &Event) {
        self.observer.take_outages();
        self.rig.log(&format!("{number}. {event}"));
        let (began, load) = (Instant::now(), MachineLoad::measure());
        let mut failures = Vec::new();
        let affected_hosts = event.run(self.rig, self.cluster, &mut failures);
        let affected_hosts = affected_hosts.unwrap_or_else(|error| {
            failures.push(error);
            Vec::new()
        });
        eventually("the cluster is healthy", RECOVERY_TIMEOUT, || self.cluster.status().success());
        let recovery = began.elapsed();
        failures.extend(self.wait_for_expected_tasks().err());
        let outages = self.observer.take_outages();
        self.rig.log(&format!(
            "   well after {:.1} s; the longest times without the API: {:.1} s, with fewer than {INSTANCES} \
             instances: {:.1} s; {} answers",
            recovery.as_secs_f32(),
            outages.api_gap.as_secs_f32(),
            outages.shortage.as_secs_f32(),
            outages.answers
        ));
        let max_replacement = MAX_REPLACEMENT + MAX_LOAD_DELAY.mul_f64(load.busy_fraction());
        failures.extend(unexpected_effects(event, &affected_hosts, &outages, max_replacement));
        if !failures.is_empty() {
            failures.iter().for_each(|failure| self.rig.log(&format!("   FAILED: {failure}")));
            self.failures += failures.len();
            let round = format!("{}-{number}", self.seed);
            crate::logs::keep(self.rig, self.hosts, &round, began.elapsed());
        }
    }

    /// Waits until each instance that the API lists runs exactly once, and no other task runs.
    fn wait_for_expected_tasks(&self) -> Result<(), String> {
        let start = Instant::now();
        loop {
            let known = self.cluster.app(APP).tasks().into_iter().map(|task| task.id);
            let known: BTreeSet<String> = known.collect();
            let (mut running, mut extra_tasks) = (BTreeSet::new(), Vec::new());
            for host in self.hosts {
                for task in host.web_server_tasks() {
                    if !known.contains(&task) || running.contains(&task) {
                        extra_tasks.push(format!("{task} on {}", host.name()));
                    }
                    running.insert(task);
                }
            }
            let lost: Vec<&String> = known.difference(&running).collect();
            if known.len() == INSTANCES && lost.is_empty() && extra_tasks.is_empty() {
                return Ok(());
            }
            if start.elapsed() > TASKS_TIMEOUT {
                return Err(format!(
                    "{} of {INSTANCES} instances are listed as running; listed but not running: {lost:?}; \
                     duplicate or unknown: {extra_tasks:?}",
                    known.len()
                ));
            }
            std::thread::sleep(Duration::from_millis(300));
        }
    }
}

/// Describes the outages that `event` must not cause. Lost and duplicate tasks are checked separately.
fn unexpected_effects(
    event: &Event,
    affected_hosts: &[String],
    outages: &Outages,
    max_replacement: Duration,
) -> Vec<String> {
    let mut failures = Vec::new();
    if outages.api_gap > MAX_API_GAP && !event.loses_quorum() {
        failures
            .push(format!("the API was unavailable for {:.1} s", outages.api_gap.as_secs_f32()));
    }
    let is_too_long = match event.keeps_app_running() {
        true => outages.shortage > MAX_SHORTAGE,
        false => outages.shortage > max_replacement && !event.loses_quorum(),
    };
    if is_too_long {
        let seconds = outages.shortage.as_secs_f32();
        failures.push(format!("the app lacked instances for {seconds:.1} s"));
    }
    for gap in outages.gaps.iter().filter(|gap| !affected_hosts.contains(&gap.host)) {
        failures.push(format!(
            "{} on {} did not answer {} requests in {:.1} s: {}",
            gap.task,
            gap.host,
            gap.failures,
            gap.time.as_secs_f32(),
            gap.cause
        ));
    }
    failures
}
