use super::config::min_ttl;
use super::raft_node::RaftNode;
use crate::api::Api;
use crate::bootstrap::PeerDiscovery;
use crate::headers::Headers;
use crate::leader_transfer::LeaderTransfer;
use crate::lease::Leases;
use crate::log::{LogBackpressure, LogSizeLimit};
use crate::members::{LevelRaiser, MembershipManager};
use crate::peer_service::PeerService;
use crate::propose::Proposer;
use crate::read_index::ReadIndex;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Proposals wait while the log is larger than its purge threshold times this factor.
const BACKPRESSURE_FACTOR: u64 = 2;

/// The services that both the peer port and the client port use.
pub struct Services {
    proposer: Proposer,
    read_index: ReadIndex,
    leases: Leases,
    pub members: MembershipManager,
    /// Raises the cluster's level (version of the data format, see [`crate::levels`]) after an
    /// upgrade.
    pub level_raiser: LevelRaiser,
    pub leader_transfer: LeaderTransfer,
}

impl Services {
    pub fn start(node: &RaftNode) -> Self {
        let max_bytes = BACKPRESSURE_FACTOR * node.tuning.bytes_to_snapshot;
        let backpressure = LogBackpressure { byte_size: node.log.byte_size(), max_bytes };
        let proposer = Proposer::start(node.peers.clone(), node.state.clone(), backpressure);
        let read_index = ReadIndex::start(node.peers.clone(), node.state.clone());
        let leases = Leases {
            lease_expiry: node.lease_expiry.clone(),
            state: node.state.clone(),
            proposer: proposer.clone(),
            read_index: read_index.clone(),
            peers: node.peers.clone(),
        };
        let (peers, last_responses) = (node.peers.clone(), node.last_responses.clone());
        let members = MembershipManager { peers, last_responses, change_lock: Arc::default() };
        let level_raiser = LevelRaiser { members: members.clone(), proposer: proposer.clone() };
        let (peers, last_responses) = (node.peers.clone(), node.last_responses.clone());
        let leader_transfer = LeaderTransfer { peers, last_responses };
        Self { proposer, read_index, leases, members, level_raiser, leader_transfer }
    }

    /// The service for other voters. `stop_token` ends its long calls.
    pub fn peer_service(
        &self,
        node: &RaftNode,
        discovery: &PeerDiscovery,
        stop_token: &CancellationToken,
    ) -> PeerService {
        PeerService {
            node_id: node.peers.own_id,
            raft: node.peers.raft.clone(),
            discovery: discovery.clone(),
            members: self.members.clone(),
            proposer: self.proposer.clone(),
            read_index: self.read_index.clone(),
            leases: self.leases.clone(),
            alarms: node.alarms.clone(),
            stop_token: stop_token.clone(),
        }
    }

    /// The service for clients. `stop_token` ends its long calls.
    pub fn client_api(self, node: &RaftNode, stop_token: &CancellationToken) -> Api {
        let headers = Headers {
            member_id: node.peers.own_id,
            directory: node.peers.directory.clone(),
            leadership: node.peers.leadership.clone(),
        };
        Api {
            cluster: node.settings.cluster.clone(),
            state: node.state.clone(),
            event_buffer: node.event_buffer.clone(),
            log: node.log.clone(),
            headers,
            leadership: node.peers.leadership.clone(),
            proposer: self.proposer,
            read_index: self.read_index,
            leases: self.leases,
            members: self.members,
            leader_transfer: self.leader_transfer,
            alarms: node.alarms.clone(),
            disk_watch: node.tuning.disk_watch.clone(),
            min_ttl: min_ttl(&node.settings),
            progress_interval: Duration::from_millis(node.settings.progress_ms),
            stop_token: stop_token.clone(),
        }
    }
}

pub fn discovery(node: &RaftNode) -> PeerDiscovery {
    PeerDiscovery {
        data_dir: node.data_dir.clone(),
        log: node.log.clone(),
        leadership: node.peers.leadership.clone(),
        connections: node.peers.connections.clone(),
        directory: node.peers.directory.clone(),
        settings: node.settings.clone(),
        wake: Arc::default(),
    }
}

pub fn log_size_limit(node: &RaftNode) -> LogSizeLimit {
    LogSizeLimit {
        raft: node.peers.raft.clone(),
        log: node.log.clone(),
        max_bytes: node.tuning.bytes_to_snapshot,
        keep_bytes: node.tuning.bytes_to_keep,
    }
}
