//! Random workloads with random faults.

use super::{Scenario, run_scenario};
use crate::levels::{LevelRange, NEWEST};
use crate::simulation::bug::SimulatedBug;
use crate::simulation::network::MessageFaults;
use mesoform_checks::{Failure, RunSummary, SeededRng, TestRun, Workload, WorkloadConfig};
use std::hash::{DefaultHasher, Hash, Hasher};
use tokio::time::{Instant, sleep};

const WORKLOAD: WorkloadConfig = WorkloadConfig {
    clients: 5,
    watchers: 2,
    lease_clients: 1,
    requests_progress: true,
    pause_ms: (20, 120),
};
/// The faults to choose from. Those that are listed twice are twice as likely.
const FAULTS: [&str; 18] = [
    "crash",
    "crash",
    "crash in a flush",
    "crash in a flush",
    "crash of all",
    "outgoing blocked",
    "incoming blocked",
    "connection blocked",
    "wipe",
    "crash in a snapshot",
    "defragmentation",
    "crash in a defragmentation",
    "message faults",
    "message faults",
    "another version",
    "full disk",
    "full disk",
    "full disks",
];
const MIB: u64 = 1024 * 1024;

/// The result of one run.
pub struct RunReport {
    pub summary: RunSummary,
    pub faults: Vec<String>,
    /// A hash of all requests and responses. It should be equal for the same seed.
    pub trace: u64,
}

/// Runs a random workload with random faults.
///
/// # Errors
/// A check has failed.
pub fn run_seed(seed: u64, bug: SimulatedBug) -> Result<RunReport, String> {
    run_scenario(seed, bug, async |scenario, rng| scenario.run(rng).await)
}

impl Scenario {
    async fn run(mut self, mut rng: SeededRng) -> Result<RunReport, String> {
        (0..self.versions.len()).for_each(|index| self.versions[index] = random_version(&mut rng));
        self.can_pause.iter_mut().for_each(|can_pause| *can_pause = rng.percent(80));
        self.repair_and_start_all().await?;
        let test_run = TestRun::new();
        let mut workload_rng = rng.split();
        let workload = Workload::start(&test_run, WORKLOAD, &mut workload_rng, &self.grpc_channels);
        let end = Instant::now() + rng.millis(4000, 12_000);
        while Instant::now() < end {
            sleep(rng.millis(50, 800)).await;
            self.inject_fault(&mut rng).await?;
        }
        self.repair_and_start_all().await?;
        self.upgrade().await?;
        let trace = trace(&test_run);
        match workload.check(&self.grpc_channels).await {
            Ok(summary) => Ok(RunReport { summary, faults: self.faults, trace }),
            Err(failure) => Err(self.describe_failure(&failure)),
        }
    }

    fn describe_failure(&self, failure: &Failure) -> String {
        format!("{failure}\nfaults: {}", self.faults.join(", "))
    }

    async fn inject_fault(&mut self, rng: &mut SeededRng) -> Result<(), String> {
        let count = self.voters.len();
        let (index, other) = (rng.index(count), rng.index(count));
        let kind = FAULTS[rng.index(FAULTS.len())];
        self.faults.push(format!("{:.2}s {kind} {index}", self.start.elapsed().as_secs_f32()));
        match kind {
            "crash" => self.crash(index),
            "crash in a flush" => {
                self.cut_power_after(index, rng.between(0, 6));
            }
            "crash of all" => (0..count).for_each(|index| self.crash(index)),
            "outgoing blocked" => {
                (0..count).for_each(|to| self.simulation.network.block(index, to))
            }
            "incoming blocked" => {
                (0..count).for_each(|to| self.simulation.network.block(to, index))
            }
            "connection blocked" => self.simulation.network.block(index, other),
            "wipe" => self.wipe(index).await?,
            "crash in a snapshot" => self.crash_in_snapshot(index, rng).await?,
            "defragmentation" => self.defragment(index),
            "crash in a defragmentation" => {
                self.defragment(index);
                self.cut_power_after(index, rng.between(0, 70));
            }
            "another version" => {
                self.crash(index);
                self.versions[index] = random_version(rng);
                self.start_voter(index).await;
            }
            "full disk" => self.leave_free_bytes(index, rng.between(0, 16) * MIB),
            "full disks" => (0..count).filter(|other| *other != index).for_each(|other| {
                self.leave_free_bytes(other, rng.between(0, 16) * MIB);
            }),
            "message faults" => {
                let message_faults = MessageFaults {
                    lost: rng.between(0, 30),
                    twice: rng.between(0, 30),
                    late: rng.between(0, 50),
                };
                self.simulation.network.set_message_faults(message_faults);
            }
            other => panic!("unknown fault: {other}"),
        }
        sleep(rng.millis(20, 1800)).await;
        self.repair(rng).await
    }

    /// Deletes a voter's data, so that it joins again under a new id. Repairs all other voters
    /// first, since committed data may be lost if a majority of the voters lose their disks.
    async fn wipe(&mut self, index: usize) -> Result<(), String> {
        self.repair_and_start_all().await?;
        self.await_voters().await?;
        self.wipe_and_restart(index).await;
        Ok(())
    }

    /// Stops a voter for so long that it needs a snapshot, and cuts its power in one of the flushes
    /// after its restart.
    async fn crash_in_snapshot(&mut self, index: usize, rng: &mut SeededRng) -> Result<(), String> {
        self.crash(index);
        sleep(rng.millis(1500, 4000)).await;
        self.handle_stopped_voters()?;
        self.start_voter(index).await;
        self.cut_power_after(index, rng.between(0, 12));
        Ok(())
    }

    /// Ends most faults at random, and leaves some in place.
    async fn repair(&mut self, rng: &mut SeededRng) -> Result<(), String> {
        self.handle_stopped_voters()?;
        if rng.percent(80) {
            self.simulation.network.unblock_all();
        }
        if rng.percent(50) {
            self.simulation.network.set_message_faults(MessageFaults::default());
        }
        for index in 0..self.voters.len() {
            if rng.percent(60) {
                self.free_disk(index);
            }
            if self.voters[index].is_none() && rng.percent(80) {
                if rng.percent(40) {
                    self.versions[index] = random_version(rng);
                }
                self.start_voter(index).await;
            }
        }
        Ok(())
    }
}

/// The levels (versions of the data format) that the current or the previous version of mesoform
/// supports, chosen at random.
fn random_version(rng: &mut SeededRng) -> LevelRange {
    LevelRange::up_to(if rng.percent(70) { NEWEST } else { NEWEST - 1 })
}

fn trace(test_run: &TestRun) -> u64 {
    let mut hasher = DefaultHasher::new();
    for call in test_run.calls.lock().unwrap().iter() {
        format!("{call:?}").hash(&mut hasher);
    }
    hasher.finish()
}
