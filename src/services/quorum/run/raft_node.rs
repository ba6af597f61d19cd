use super::config::{open_log, open_state, raft_config, raft_error};
use crate::data_dir::DataDir;
use crate::disk_space::{Alarms, ReusableBytes};
use crate::error::{QuorumError, Result};
use crate::leadership::Leadership;
use crate::lease::SharedLeaseExpiry;
use crate::levels::ClusterLevel;
use crate::log::LogStore;
use crate::peer::{Connections, LastResponses, MemberDirectory, Network, Peers};
use crate::raft::{Raft, Vote, uncommit_vote};
use crate::state_machine::{State, StateMachine};
use crate::tuning::Tuning;
use crate::watch::EventBuffer;
use mesoform_settings::QuorumSettings;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;

/// A voter's data and its running Raft, which all its services use.
pub struct RaftNode {
    pub settings: Arc<QuorumSettings>,
    pub tuning: Tuning,
    pub data_dir: Arc<Mutex<DataDir>>,
    pub state: Arc<State>,
    pub event_buffer: Arc<EventBuffer>,
    pub lease_expiry: SharedLeaseExpiry,
    pub log: LogStore,
    pub last_responses: LastResponses,
    pub peers: Peers,
    pub alarms: Alarms,
    /// Higher votes from responses of other voters; see [`crate::raft::follow_higher_votes`].
    pub higher_votes: mpsc::Receiver<Vote>,
}

impl RaftNode {
    /// Opens the data and starts Raft.
    ///
    /// # Errors
    /// The data are unusable.
    pub async fn start(
        settings: Arc<QuorumSettings>,
        tuning: Tuning,
        connections: Arc<Connections>,
    ) -> Result<Self> {
        if !settings.voters.iter().any(|voter| voter.slot == settings.slot) {
            return Err(QuorumError::NoSuchSlot { slot: settings.slot });
        }
        let mut data_dir =
            DataDir::open_with_levels(&settings.data_dir, &settings.cluster, tuning.levels)?;
        let own_id = data_dir.node_id();
        let lease_expiry = SharedLeaseExpiry::default();
        let cluster_level = ClusterLevel::new(tuning.levels);
        let (state, event_buffer) =
            open_state(&data_dir, &tuning, lease_expiry.clone(), cluster_level.clone())?;
        let mut log = open_log(&data_dir, &tuning, &state).await?;
        // Record that the databases exist before Raft starts: once a voter may have voted, it must
        // not start again with an empty database.
        data_dir.mark_databases_created()?;
        // With a committed vote, a restarted leader would keep leading without an election.
        uncommit_vote(&mut log).await.map_err(raft_error)?;
        let directory =
            MemberDirectory::new(&settings, data_dir.cluster_id(), cluster_level.clone());
        let last_responses = LastResponses::default();
        let alarms = disk_alarms(&data_dir, &tuning, &state)?;
        let (higher_votes_sender, higher_votes) = mpsc::channel(1);
        let network = Network {
            connections: connections.clone(),
            directory: directory.clone(),
            last_responses: last_responses.clone(),
            alarms: alarms.clone(),
            log: log.clone(),
            higher_votes: higher_votes_sender,
        };
        let folder = data_dir.path().to_owned();
        let data_dir = Arc::new(Mutex::new(data_dir));
        // A new level (version of the data format) must be stored in the data directory before data
        // of that level are written, which Raft may do as soon as it starts.
        let shared_data_dir = data_dir.clone();
        cluster_level.set_store_function(move |level| {
            let mut data_dir = shared_data_dir.lock().unwrap_or_else(PoisonError::into_inner);
            data_dir.remember_format(level).map_err(|e| e.to_string())
        })?;
        let machine = StateMachine::new(state.clone(), folder, alarms.headroom());
        let config = Arc::new(raft_config(&settings, &tuning)?);
        let raft =
            Raft::new(own_id, config, network, log.clone(), machine).await.map_err(raft_error)?;
        let election_timeout = Duration::from_millis(settings.election_timeout_ms);
        let leadership = Leadership::new(&raft, own_id, election_timeout);
        alarms.connect_raft(leadership.voters_if_leader(), tuning.can_pause);
        let peers = Peers {
            own_id,
            raft,
            leadership,
            connections,
            directory,
            proposal_gate: Arc::default(),
            log: log.clone(),
            alarms: alarms.clone(),
        };
        Ok(Self {
            settings,
            tuning,
            data_dir,
            state,
            event_buffer,
            lease_expiry,
            log,
            last_responses,
            peers,
            alarms,
            higher_votes,
        })
    }
}

fn disk_alarms(data_dir: &DataDir, tuning: &Tuning, state: &Arc<State>) -> Result<Alarms> {
    let (path, probe) = (data_dir.path().to_owned(), tuning.free_space.clone());
    let (disk_is_low, state) = (state.disk_is_low.clone(), state.clone());
    let reusable = ReusableBytes::from_fn(move || state.reusable());
    Alarms::new(data_dir.node_id(), path.clone(), probe, reusable, disk_is_low)
        .map_err(|e| QuorumError::DataDir { path, cause: e.to_string() })
}
