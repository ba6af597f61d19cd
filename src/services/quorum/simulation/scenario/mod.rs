//! A cluster of simulated voters, and the faults that tests inject.

mod random_faults;

pub use random_faults::run_seed;

use super::bug::SimulatedBug;
use super::context::Simulation;
use super::network::MessageFaults;
use super::power_switch::NEVER;
use super::random;
use super::voter::{ExitReason, LevelRefused, SimulatedVoter, client_channel};
use crate::levels::{LevelRange, NEWEST};
use mesoform_checks::{ClientRequest, GrpcChannel, Keys, SeededRng, send_request};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Timeout, in simulated time, for anything that should succeed.
const TEST_TIMEOUT: Duration = Duration::from_secs(120);

/// Like [`run_scenario`], for a test that needs neither the random generator nor a simulated bug.
///
/// # Errors
/// See [`run_scenario`].
pub fn run_with_seed<T: Send + 'static>(
    seed: u64,
    run: impl AsyncFnOnce(Scenario) -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    run_scenario(seed, SimulatedBug::Nothing, async move |scenario, _| run(scenario).await)
}

/// Runs `run` in a new simulation in its own thread. The voters are not started yet.
///
/// # Errors
/// The error of `run`, or its panic.
fn run_scenario<T: Send + 'static>(
    seed: u64,
    bug: SimulatedBug,
    run: impl AsyncFnOnce(Scenario, SeededRng) -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let thread = std::thread::Builder::new().name(format!("seed {seed}")).spawn(move || {
        let mut rng = SeededRng::new(seed);
        random::use_rng(rng.split());
        let home = tempfile::Builder::new().prefix("simulation").tempdir_in(memory_folder());
        let home = home.unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap();
        // Create the scenario within the runtime, since the clock is simulated only there.
        let report = runtime.block_on(async {
            let scenario = Scenario::new(&mut rng, home.path(), bug);
            run(scenario, rng).await
        });
        drop(runtime);
        Simulation::end();
        report
    });
    thread.unwrap().join().unwrap_or_else(|_| Err("the simulation has panicked".to_owned()))
}

/// A folder for the few real files, on tmpfs if possible.
fn memory_folder() -> &'static Path {
    let shared = Path::new("/dev/shm");
    if shared.is_dir() { shared } else { Path::new("/tmp") }
}

pub struct Scenario {
    pub simulation: Arc<Simulation>,
    home: PathBuf,
    voters: Vec<Option<SimulatedVoter>>,
    /// The version that each voter runs at its next start, given as the levels (versions of the
    /// data format) that it supports.
    versions: Vec<LevelRange>,
    /// The newest format level that each voter has ever supported.
    newest_known_levels: Vec<u32>,
    /// Whether each voter's version supports pausing log replication while its disk is nearly full.
    can_pause: Vec<bool>,
    /// An error message, set when the cluster has reached a level that some voter has never
    /// supported.
    unsupported_level: Option<String>,
    pub grpc_channels: Vec<GrpcChannel>,
    faults: Vec<String>,
    start: Instant,
}

impl Scenario {
    fn new(rng: &mut SeededRng, home: &Path, bug: SimulatedBug) -> Self {
        let simulation = Simulation::start(rng.split(), bug);
        let count = if rng.percent(70) { 3 } else { 5 };
        let grpc_channels = (0..count).map(|index| client_channel(&simulation, index)).collect();
        let voters = (0..count).map(|_| None).collect();
        let versions = vec![LevelRange::default(); count];
        let home = home.to_owned();
        let (faults, start) = (Vec::new(), Instant::now());
        let (newest_known_levels, can_pause) = (vec![0; count], vec![true; count]);
        Self {
            simulation,
            home,
            voters,
            versions,
            newest_known_levels,
            can_pause,
            unsupported_level: None,
            grpc_channels,
            faults,
            start,
        }
    }

    /// Deletes a voter's data and restarts it, without waiting for the other voters to be healthy.
    /// It joins again under a new id.
    pub async fn wipe_and_restart(&mut self, index: usize) {
        self.crash(index);
        // Lets the tasks of the stopped voter end.
        sleep(Duration::from_millis(50)).await;
        SimulatedVoter::wipe(&self.simulation, &self.home, index);
        self.start_voter(index).await;
    }

    /// Upgrades the voters one by one, and waits until the cluster's level is raised.
    pub async fn upgrade(&mut self) -> Result<(), String> {
        for index in 0..self.voters.len() {
            if self.versions[index] != LevelRange::default() {
                self.crash(index);
                self.versions[index] = LevelRange::default();
                self.repair_and_start_all().await?;
            }
        }
        let until_raised = async {
            let is_newest = |voter: &SimulatedVoter| voter.level() == NEWEST;
            while !self.voters.iter().flatten().all(is_newest) {
                sleep(Duration::from_millis(50)).await;
            }
        };
        let result = timeout(TEST_TIMEOUT, until_raised).await;
        result.map_err(|_| format!("the level is not raised\nfaults: {}", self.faults.join(", ")))
    }

    /// Waits until the voting members are exactly the servers of this scenario.
    pub async fn await_voters(&self) -> Result<(), String> {
        let count = self.voters.len();
        let all_vote = async {
            while !self.voters.iter().flatten().all(|voter| voter.is_voter_in_cluster_of(count)) {
                sleep(Duration::from_millis(50)).await;
            }
        };
        let result = timeout(TEST_TIMEOUT, all_vote).await;
        result.map_err(|_| format!("not all vote again\nfaults: {}", self.faults.join(", ")))
    }

    /// Prepares a restart of the voters that have lost their power or whose version is too old for
    /// the cluster. Any other stopped voter is an error.
    fn handle_stopped_voters(&mut self) -> Result<(), String> {
        if let Some(unsupported_level) = &self.unsupported_level {
            return Err(format!("{unsupported_level}\nfaults: {}", self.faults.join(", ")));
        }
        for index in 0..self.voters.len() {
            let Some(voter) = &mut self.voters[index] else { continue };
            match voter.exit_reason() {
                Some(ExitReason::Outdated { level }) => {
                    self.faults.push(format!("{index} is outdated"));
                    self.crash(index);
                    self.use_newest_version(index, level);
                }
                Some(ExitReason::Failed(message)) => {
                    return Err(format!("{message}\nfaults: {}", self.faults.join(", ")));
                }
                None if voter.power().is_off() => self.crash(index),
                None => {}
            }
        }
        Ok(())
    }

    /// Cuts the power of a voter in a flush, after `flushes` successful flushes.
    pub fn cut_power_after(&self, index: usize, flushes: u64) {
        if let Some(voter) = &self.voters[index] {
            voter.power().fail_after(i64::try_from(flushes).unwrap());
        }
    }

    /// Leaves only `free` bytes on a voter's disk.
    pub fn leave_free_bytes(&self, index: usize, free: u64) {
        SimulatedVoter::set_free_space(&self.simulation, &self.home, index, Some(free));
    }

    /// Frees a voter's disk again.
    pub fn free_disk(&self, index: usize) {
        SimulatedVoter::set_free_space(&self.simulation, &self.home, index, None);
    }

    /// Whether replication to a voter is paused because its disk is nearly full.
    pub fn is_paused(&self, index: usize) -> bool {
        self.voters[index].as_ref().is_some_and(SimulatedVoter::is_paused)
    }

    pub fn leads(&self, index: usize) -> bool {
        self.voters[index].as_ref().is_some_and(SimulatedVoter::leads)
    }

    /// The highest term of all running voters.
    pub fn term(&self) -> u64 {
        self.voters.iter().flatten().map(SimulatedVoter::term).max().unwrap_or_default()
    }

    /// Starts to defragment a voter's data file.
    pub fn defragment(&self, index: usize) {
        if let Some(voter) = &self.voters[index] {
            voter.defragment();
        }
    }

    /// Sets the version for a voter's next start.
    pub fn set_version(&mut self, index: usize, version: LevelRange) {
        self.versions[index] = version;
    }

    /// The version that a voter runs. If the version from [`Self::set_version`] was too old for the
    /// cluster, the voter runs the newest version instead.
    pub fn running_version(&mut self, index: usize) -> Result<LevelRange, String> {
        self.handle_stopped_voters()?;
        Ok(self.versions[index])
    }

    /// The highest cluster level that any voter has applied.
    pub fn level(&self) -> u32 {
        self.voters.iter().flatten().map(SimulatedVoter::level).max().unwrap_or_default()
    }

    /// Whether a voter has power.
    pub fn is_up(&self, index: usize) -> bool {
        self.voters[index].as_ref().is_some_and(|voter| !voter.power().is_off())
    }

    /// Prevents all writes to the state machines, and all snapshots, until the result is dropped.
    pub async fn lock_state_machines(&self) -> Vec<OwnedMutexGuard<()>> {
        let mut locks = Vec::new();
        for voter in self.voters.iter().flatten() {
            locks.push(voter.state.write_lock.clone().lock_owned().await);
        }
        locks
    }

    /// The size of the largest log.
    pub fn largest_log_size(&self) -> u64 {
        self.voters.iter().flatten().map(SimulatedVoter::log_size).max().unwrap_or_default()
    }

    pub fn crash(&mut self, index: usize) {
        if let Some(voter) = self.voters[index].take() {
            voter.cut_power();
        }
    }

    pub async fn start_voter(&mut self, index: usize) {
        let start_result = self.start(index).await;
        let voter = match start_result {
            Ok(voter) => voter,
            // The version does not support the level of the voter's data.
            Err(LevelRefused) => {
                self.faults.push(format!("{index} is refused"));
                self.use_newest_version(index, NEWEST);
                self.start(index)
                    .await
                    .unwrap_or_else(|LevelRefused| panic!("voter {index} is refused"))
            }
        };
        self.voters[index] = Some(voter);
    }

    /// Upgrades a voter that does not support `level`. Records an error if the voter never ran a
    /// version that supports this level, since the cluster must then not have reached the level.
    fn use_newest_version(&mut self, index: usize, level: u32) {
        if self.newest_known_levels[index] < level {
            self.unsupported_level =
                Some(format!("voter {index} is outdated: it never supported level {level}"));
        }
        self.versions[index] = LevelRange::default();
    }

    async fn start(&mut self, index: usize) -> Result<SimulatedVoter, LevelRefused> {
        let newest_known = &mut self.newest_known_levels[index];
        *newest_known = (*newest_known).max(self.versions[index].newest());
        let (count, version) = (self.voters.len(), self.versions[index]);
        let can_pause = self.can_pause[index];
        SimulatedVoter::start(&self.simulation, &self.home, index, count, version, can_pause).await
    }

    async fn start_all(&mut self) {
        for index in 0..self.voters.len() {
            if self.voters[index].is_none() {
                self.start_voter(index).await;
            }
        }
    }

    async fn is_answering(&self, index: usize, end: Instant) -> bool {
        let keys = Keys::One("ready?".to_owned());
        let read = ClientRequest::Read { keys, serializable: false, revision: 0 };
        timeout_at(end, send_request(&self.grpc_channels[index], &read))
            .await
            .is_ok_and(|answer| answer.is_ok())
    }

    /// Ends all faults, starts the stopped voters, and waits until all answer.
    pub async fn repair_and_start_all(&mut self) -> Result<(), String> {
        self.simulation.network.unblock_all();
        self.simulation.network.set_message_faults(MessageFaults::default());
        self.voters.iter().flatten().for_each(|voter| voter.power().fail_after(NEVER));
        (0..self.voters.len()).for_each(|index| self.free_disk(index));
        self.handle_stopped_voters()?;
        self.start_all().await;
        for index in 0..self.grpc_channels.len() {
            let end = Instant::now() + TEST_TIMEOUT;
            while !self.is_answering(index, end).await {
                if Instant::now() >= end {
                    let faults = self.faults.join(", ");
                    let all: Vec<_> =
                        self.voters.iter().flatten().map(SimulatedVoter::describe).collect();
                    let all = all.join("\n");
                    return Err(format!(
                        "voter {index} does not respond any more\n{all}\nfaults: {faults}"
                    ));
                }
                sleep(Duration::from_millis(50)).await;
                // A voter may have become outdated meanwhile.
                self.handle_stopped_voters()?;
                self.start_all().await;
            }
        }
        self.handle_stopped_voters()
    }
}
