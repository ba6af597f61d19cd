use super::bug::SimulatedBug;
use super::context::Simulation;
use super::network::{Dialler, Port};
use super::power_switch::PowerSwitch;
use crate::disk_space::{Alarms, FreeSpace};
use crate::error::QuorumError;
use crate::grpc_server::Caller;
use crate::levels::{LevelError, LevelRange};
use crate::log::LogStore;
use crate::peer::Connections;
use crate::run::{RaftNode, VoterServer};
use crate::state_machine::{State, defragment};
use crate::tuning::Tuning;
use mesoform_checks::{GrpcChannel, SeededRng, grpc_channel};
use mesoform_identity::{Peer, Role};
use mesoform_settings::{PkiPaths, QuorumSettings, Voter};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, StdError, http};
use tower::service_fn;

const CLUSTER: &str = "simulated";

/// The voter's version of mesoform is too old for the format of its data.
#[derive(Debug)]
pub struct LevelRefused;

/// Why a voter cannot continue.
pub enum ExitReason {
    /// Its version of mesoform is too old for the cluster's level.
    Outdated { level: u32 },
    /// Any other error, with its message.
    Failed(String),
}

/// A running voter.
pub struct SimulatedVoter {
    index: usize,
    folder: PathBuf,
    simulation: Arc<Simulation>,
    power: PowerSwitch,
    shutdown: CancellationToken,
    tasks: JoinSet<crate::error::Result<()>>,
    raft: crate::raft::Raft,
    log: LogStore,
    alarms: Alarms,
    pub state: Arc<State>,
}

impl SimulatedVoter {
    /// Starts a voter with the data on its disk, as a version of mesoform that supports the data
    /// format versions in `levels`. `can_pause` tells whether that version supports pausing log
    /// replication while its disk is nearly full.
    ///
    /// # Errors
    /// The data on the disk has a format version outside `levels`.
    pub async fn start(
        simulation: &Arc<Simulation>,
        data_root: &Path,
        index: usize,
        count: usize,
        levels: LevelRange,
        can_pause: bool,
    ) -> Result<Self, LevelRefused> {
        let folder = folder(data_root, index);
        create_record(simulation, &folder);
        let settings = Arc::new(settings(simulation, &folder, index, count));
        let disks = simulation.clone();
        let free_space = FreeSpace::of_small_disk(move |folder| disks.free_bytes(folder));
        let tuning = Tuning { levels, can_pause, free_space, ..tuning() };
        let power = PowerSwitch::default();
        let shutdown = CancellationToken::new();
        simulation.set_power(&folder, &power);
        let node = loop {
            let dialler = Dialler::new(simulation.clone(), index, power.clone());
            let connections = Arc::new(Connections::simulated(dialler));
            match RaftNode::start(settings.clone(), tuning.clone(), connections).await {
                Ok(node) => break node,
                // The tasks of the voter's previous run still hold the lock on its data.
                Err(QuorumError::Locked { .. }) => sleep(Duration::from_millis(1)).await,
                Err(QuorumError::NewerFormat { .. }) => return Err(LevelRefused),
                Err(error) => panic!("voter {index} does not start: {error}"),
            }
        };
        let (raft, log) = (node.peers.raft.clone(), node.log.clone());
        let (state, alarms) = (node.state.clone(), node.alarms.clone());
        let server = VoterServer::new(node, &shutdown);
        let (peers, clients) = server.routes();
        let mut tasks = JoinSet::new();
        server.spawn_tasks(&mut tasks);
        for (address, routes) in [(peer_address(index), peers), (client_address(index), clients)] {
            simulation.network.listen(address, Port { voter: index, power: power.clone(), routes });
        }
        let simulation = simulation.clone();
        Ok(Self { index, folder, simulation, power, shutdown, tasks, raft, log, alarms, state })
    }

    pub fn power(&self) -> &PowerSwitch {
        &self.power
    }

    /// Stops the voter at once, and loses unflushed writes.
    pub fn cut_power(mut self) {
        self.power.switch_off();
        self.tasks.abort_all();
        self.shutdown.cancel();
        self.simulation.network.close_ports(self.index);
        self.simulation.lose_unflushed(&self.folder);
        let raft = self.raft;
        // Ends Raft's tasks, which cannot do anything any more.
        tokio::spawn(async move { drop(raft.shutdown().await) });
    }

    /// The cluster's level according to this voter.
    pub fn level(&self) -> u32 {
        self.state.cluster_level.level()
    }

    /// Starts to defragment the data file.
    pub fn defragment(&self) {
        let (state, headroom) = (self.state.clone(), self.alarms.headroom_to_defragment());
        tokio::spawn(defragment(state, headroom, self.shutdown.clone()));
    }

    /// Whether replication to this voter is paused because its disk is nearly full.
    pub fn is_paused(&self) -> bool {
        self.alarms.is_paused()
    }

    pub fn leads(&self) -> bool {
        self.raft.metrics().borrow().state.is_leader()
    }

    pub fn term(&self) -> u64 {
        self.raft.metrics().borrow().current_term
    }

    pub fn log_size(&self) -> u64 {
        *self.log.byte_size().borrow()
    }

    /// Sets the free bytes on the disk of the voter with this index, whether or not the voter runs.
    /// `None` means unlimited space.
    pub fn set_free_space(
        simulation: &Simulation,
        data_root: &Path,
        index: usize,
        free: Option<u64>,
    ) {
        simulation.set_free_bytes(&folder(data_root, index), free);
    }

    /// Deletes a voter's data. The voter's power must be off.
    pub fn wipe(simulation: &Simulation, data_root: &Path, index: usize) {
        simulation.wipe(&folder(data_root, index));
    }

    /// Whether the cluster has exactly `count` voting members, and this member is one of them.
    pub fn is_voter_in_cluster_of(&self, count: usize) -> bool {
        let metrics = self.raft.metrics().borrow().clone();
        let voters: BTreeSet<u64> = metrics.membership_config.membership().voter_ids().collect();
        voters.contains(&metrics.id) && voters.len() == count
    }

    /// Describes this voter's state, for failure messages.
    pub fn describe(&self) -> String {
        let metrics = self.raft.metrics().borrow().clone();
        let (state, read_error) = (self.state.current(), self.state.read().err());
        let locked = self.state.write_lock.try_lock().is_err();
        format!(
            "voter {}: {metrics}; state: {state:?}, write lock held: {locked}, read error: {read_error:?}",
            self.index
        )
    }

    /// Why a real voter would have exited by now. Errors after a power cut do not count.
    pub fn exit_reason(&mut self) -> Option<ExitReason> {
        let error = match self.state.cluster_level.outdated_error() {
            Some(error) => error.into(),
            None if self.power.is_off() => return None,
            None => self.fatal_error()?,
        };
        Some(match error {
            QuorumError::Level(LevelError::VersionTooOld { level, .. }) => {
                ExitReason::Outdated { level }
            }
            error => ExitReason::Failed(format!("voter {}: {error}", self.index)),
        })
    }

    /// The error that has stopped Raft or a background task.
    fn fatal_error(&mut self) -> Option<QuorumError> {
        let running_state = self.raft.metrics().borrow().running_state.clone();
        let cause = match running_state {
            Err(fatal) => fatal.to_string(),
            Ok(()) => match self.tasks.try_join_next()? {
                Ok(Err(error)) => return Some(error),
                Ok(Ok(())) => "a task has ended".to_owned(),
                Err(panic) => panic.to_string(),
            },
        };
        Some(QuorumError::Raft { cause })
    }
}

/// Starts a simulation with one voter, without its services and background tasks.
pub async fn single_node(data_root: &Path) -> RaftNode {
    let simulation = Simulation::start(SeededRng::new(1), SimulatedBug::Nothing);
    let folder = folder(data_root, 0);
    create_record(&simulation, &folder);
    let settings = Arc::new(settings(&simulation, &folder, 0, 1));
    let dialler = Dialler::new(simulation, 0, PowerSwitch::default());
    let connections = Arc::new(Connections::simulated(dialler));
    RaftNode::start(settings, Tuning::default(), connections).await.unwrap()
}

/// Starts the peer port of the voter from [`single_node`].
pub fn serve_single_node(node: RaftNode) {
    let peers = VoterServer::new(node, &CancellationToken::new()).routes().0;
    let port = Port { voter: 0, power: PowerSwitch::default(), routes: peers };
    Simulation::current().unwrap().network.listen(peer_address(0), port);
}

/// Low limits, so that the log is purged often.
pub fn tuning() -> Tuning {
    Tuning {
        entries_to_snapshot: 50,
        entries_to_keep: 15,
        bytes_to_snapshot: 16 * 1024,
        bytes_to_keep: 4 * 1024,
        ..Tuning::default()
    }
}

fn folder(data_root: &Path, index: usize) -> PathBuf {
    data_root.join(format!("v{index}"))
}

fn peer_address(index: usize) -> String {
    format!("v{index}:2380")
}

fn client_address(index: usize) -> String {
    format!("v{index}:2379")
}

/// Creates `voter.json` with a repeatable Raft id.
fn create_record(simulation: &Simulation, folder: &Path) {
    let path = folder.join("voter.json");
    if path.exists() {
        return;
    }
    std::fs::create_dir_all(folder).unwrap();
    let id = simulation.with_rng(|rng| rng.between(1, 1 << 40));
    let record = format!(r#"{{"format": 1, "cluster": "{CLUSTER}", "node_id": {id}}}"#);
    std::fs::write(path, record).unwrap();
}

fn settings(simulation: &Simulation, folder: &Path, index: usize, count: usize) -> QuorumSettings {
    let voter = |index: usize| Voter {
        slot: u8::try_from(index).unwrap() + 1,
        name: format!("v{index}"),
        peer: peer_address(index),
        client: client_address(index),
    };
    QuorumSettings {
        format: 1,
        cluster: CLUSTER.to_owned(),
        slot: voter(index).slot,
        voters: (0..count).map(voter).collect(),
        listen_client: ([127, 0, 0, 1], 0).into(),
        listen_peer: ([127, 0, 0, 1], 0).into(),
        data_dir: folder.to_owned(),
        pki: PkiPaths::in_dir(folder, "quorum"),
        heartbeat_ms: 60,
        election_timeout_ms: simulation.with_rng(|rng| rng.between(250, 500)),
        progress_ms: QuorumSettings::default_progress_ms(),
    }
}

/// A client's channel to a voter. It survives restarts of the voter.
pub fn client_channel(simulation: &Arc<Simulation>, index: usize) -> GrpcChannel {
    let simulation = simulation.clone();
    grpc_channel(service_fn(move |request| call(simulation.clone(), index, request)))
}

async fn call(
    simulation: Arc<Simulation>,
    index: usize,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, StdError> {
    let Some(mut port) = simulation.network.port(&client_address(index)) else {
        // With this error the client knows that its request was not executed.
        return Ok(Status::unavailable("etcdserver: no leader").into_http());
    };
    let peer = Peer { cluster: CLUSTER.to_owned(), role: Role::Operator, host: "o".to_owned() };
    let mut request = simulation.bug.change_request(request).await;
    request.extensions_mut().insert(Caller(Arc::new(peer)));
    tokio::select! {
        biased;
        () = port.power.wait_until_off() => Err(io::Error::other("the connection is lost").into()),
        answer = port.routes.call(request) => Ok(answer?),
    }
}
