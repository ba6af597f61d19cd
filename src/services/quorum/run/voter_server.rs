use super::raft_node::RaftNode;
use super::services::{Services, discovery, log_size_limit};
use crate::api::{Api, READ_ROLES};
use crate::bootstrap::{self, PeerDiscovery};
use crate::compactor;
use crate::confirmation::keep_contact;
use crate::error::Result;
use crate::grpc_server::GrpcServer;
use crate::leader_transfer::{LeaderTransfer, avoid_leading_without_space};
use crate::log::LogSizeLimit;
use crate::members::{LevelRaiser, MembershipManager};
use crate::peer::{MAX_MESSAGE_BYTES, Peers};
use crate::peer_service::PeerService;
use crate::pre_vote::control_elections;
use crate::raft::{Vote, follow_higher_votes};
use crate::state_machine::defragment_when_full;
use crate::wire::PeerServer;
use mesoform_identity::{ClientCertificates, Identity, Role};
use mesoform_notify::Notifier;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

/// The bound ports of a voter.
pub struct Listeners {
    pub peer: TcpListener,
    pub client: TcpListener,
}

/// All services and background tasks of a voter.
pub struct VoterServer {
    pub peers: Peers,
    pub status: Notifier,
    pub leader_transfer: LeaderTransfer,
    discovery: PeerDiscovery,
    log_size_limit: LogSizeLimit,
    level_raiser: LevelRaiser,
    members: MembershipManager,
    peer: PeerService,
    api: Api,
    higher_votes: mpsc::Receiver<Vote>,
}

impl VoterServer {
    /// Creates the services, without serving them yet. `stop_token` ends their long calls.
    pub fn new(node: RaftNode, stop_token: &CancellationToken) -> Self {
        let discovery = discovery(&node);
        let services = Services::start(&node);
        let leader_transfer = services.leader_transfer.clone();
        let level_raiser = services.level_raiser.clone();
        let members = services.members.clone();
        let peer = services.peer_service(&node, &discovery, stop_token);
        let api = services.client_api(&node, stop_token);
        let log_size_limit = log_size_limit(&node);
        let (peers, higher_votes, status) = (node.peers, node.higher_votes, Notifier::default());
        Self {
            peers,
            status,
            leader_transfer,
            discovery,
            log_size_limit,
            level_raiser,
            members,
            peer,
            api,
            higher_votes,
        }
    }

    /// Starts the servers of both ports in `servers`, and the background tasks in `tasks`.
    pub fn serve(
        self,
        servers: &mut JoinSet<Result<()>>,
        tasks: &mut JoinSet<Result<()>>,
        identity: &Identity,
        ports: Listeners,
        stop_token: &CancellationToken,
    ) -> Result<()> {
        let (peers, clients) = self.routes();
        let tls = |alpn: &[&[u8]]| {
            identity.server_config(ClientCertificates::Required, alpn).map(TlsAcceptor::from)
        };
        let peer_server = GrpcServer {
            listener: ports.peer,
            tls: tls(&[b"h2"])?,
            cluster: identity.cluster().to_owned(),
            roles: &[Role::Quorum],
            http1: false,
        };
        servers.spawn(peer_server.serve(peers, stop_token.clone()));
        let client_server = GrpcServer {
            listener: ports.client,
            tls: tls(&[b"h2", b"http/1.1"])?,
            cluster: identity.cluster().to_owned(),
            roles: READ_ROLES,
            http1: true,
        };
        servers.spawn(client_server.serve(clients, stop_token.clone()));
        self.spawn_tasks(tasks);
        Ok(())
    }

    /// The routes for other voters, and those for clients.
    pub fn routes(&self) -> (Routes, Routes) {
        let peers = PeerServer::new(self.peer.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
        (Routes::new(peers), self.api.routes())
    }

    /// Starts the background tasks.
    pub fn spawn_tasks(self, tasks: &mut JoinSet<Result<()>>) {
        let api = self.api;
        tasks.spawn(infallible(control_elections(self.peers.clone(), self.discovery.clone())));
        tasks.spawn(infallible(api.leases.clone().revoke_expired_leases()));
        tasks.spawn(infallible(self.log_size_limit.run()));
        tasks.spawn(infallible(keep_contact(
            self.peers.clone(),
            self.members.last_responses.clone(),
        )));
        tasks.spawn(infallible(self.members.finish_interrupted_changes()));
        tasks.spawn(infallible(self.level_raiser.run()));
        tasks.spawn(infallible(follow_higher_votes(
            self.higher_votes,
            self.peers.raft.clone(),
            self.peers.own_id,
        )));
        tasks.spawn(infallible(defragment_when_full(
            api.alarms.clone(),
            api.state.clone(),
            api.stop_token.clone(),
        )));
        tasks.spawn(infallible(avoid_leading_without_space(self.leader_transfer.clone())));
        tasks.spawn(infallible(compactor::run(api.state.clone(), api.leadership, api.proposer)));
        tasks.spawn(infallible(bootstrap::report_status(
            self.discovery.clone(),
            api.read_index,
            api.state,
            api.alarms,
            self.status.clone(),
        )));
        let join = bootstrap::join_or_create_cluster(self.discovery, self.peers.raft, self.status);
        tasks.spawn(async move {
            join.await?;
            // Never finish, since the voter stops when one of its tasks ends.
            std::future::pending().await
        });
    }
}

/// Wraps a task that cannot fail, so that it returns a `Result` like the other tasks.
async fn infallible(task: impl Future<Output = ()>) -> Result<()> {
    task.await;
    Ok(())
}
