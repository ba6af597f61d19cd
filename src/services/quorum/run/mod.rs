//! Starts and stops a voter.

mod apply_notifier;
mod config;
mod raft_node;
mod services;
mod voter_server;

use crate::error::{QuorumError, Result};
use crate::grpc_server::listen;
use crate::leader_transfer::{LeaderTransfer, TransferError};
use crate::levels::ClusterLevel;
use crate::peer::Connections;
use crate::tuning::Tuning;
use async_recursion::async_recursion as boxed;
use futures::future::BoxFuture;
use mesoform_disks::DiskWatch;
use mesoform_identity::{Identity, Role};
use mesoform_notify::{Notifier, feed_watchdog};
use mesoform_settings::QuorumSettings;
pub use raft_node::RaftNode;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use voter_server::Listeners;
pub use voter_server::VoterServer;

/// Free disk space that is required to start, since both databases write when they are opened.
const MIN_FREE_BYTES: u64 = 4 * 1024 * 1024;
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Grace period for pending requests at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs one voter until `shutdown`.
///
/// # Errors
/// The voter could not start, or its storage failed. The process must then exit. All acknowledged
/// writes survive the restart.
#[boxed]
pub async fn run(settings: QuorumSettings, shutdown: CancellationToken) -> Result<()> {
    let peer_port = listen(settings.listen_peer)?;
    let client_port = listen(settings.listen_client)?;
    let folder = settings.data_dir.clone();
    let disk_watch = DiskWatch::start(move || vec![folder.clone()]);
    serve(settings, Tuning { disk_watch, ..Tuning::default() }, peer_port, client_port, shutdown)
        .await
}

/// Like [`run`], but with the given limits, on ports that are already bound.
///
/// The future is boxed so that the voter is compiled once, in this crate. The body of an `async fn`, and all generic
/// code that it calls, such as Raft's main loop, is compiled in each calling crate, at that crate's optimisation level.
///
/// # Errors
/// See [`run`].
pub fn serve(
    settings: QuorumSettings,
    tuning: Tuning,
    peer_port: TcpListener,
    client_port: TcpListener,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<()>> {
    Box::pin(run_voter(settings, tuning, peer_port, client_port, shutdown))
}

async fn run_voter(
    settings: QuorumSettings,
    tuning: Tuning,
    peer_port: TcpListener,
    client_port: TcpListener,
    shutdown: CancellationToken,
) -> Result<()> {
    let identity = Identity::load(&settings.pki)?.require(Role::Quorum, &settings.cluster)?;
    let ports = Listeners { peer: peer_port, client: client_port };
    let connections = Arc::new(Connections::new(&identity)?);
    if !wait_for_disk_space(&settings.data_dir, &tuning, &shutdown).await {
        return Ok(());
    }
    let node = RaftNode::start(Arc::new(settings), tuning, connections).await?;
    // Cancelled after the leadership was transferred, so that clients are served until then.
    let stop_token = CancellationToken::new();
    let voter = VoterServer::new(node, &stop_token);
    let (peers, status) = (voter.peers.clone(), voter.status.clone());
    let leader_transfer = voter.leader_transfer.clone();
    let raft_stopped = peers.leadership.clone().wait_until_stopped();
    let cluster_level = peers.directory.cluster_level().clone();
    let (mut servers, mut tasks) = (JoinSet::new(), JoinSet::new());
    voter.serve(&mut servers, &mut tasks, &identity, ports, &stop_token)?;
    let result = tokio::select! {
        () = shutdown.cancelled() => {
            status.stopping();
            transfer_leadership(&leader_transfer).await;
            Ok(())
        }
        never = feed_watchdog(&[], || peers.raft.with_raft_state(|_| ())) => match never {},
        error = cluster_level.wait_until_outdated() => Err(error.into()),
        cause = raft_stopped => Err(stop_reason(&cluster_level, cause)),
        Some(join_result) = servers.join_next() => flatten(join_result),
        Some(join_result) = tasks.join_next() => flatten(join_result),
    };
    status.stopping();
    stop_token.cancel();
    tasks.abort_all();
    let end = async { while servers.join_next().await.is_some() {} };
    // A client that keeps its connection open must not delay the shutdown.
    let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, end).await;
    servers.shutdown().await;
    // This fails only if Raft's task panicked, and then Raft has stopped too.
    let _ = peers.raft.shutdown().await;
    result
}

/// Waits until the disk has enough free space to open the databases. Returns false at `shutdown`.
async fn wait_for_disk_space(folder: &Path, tuning: &Tuning, shutdown: &CancellationToken) -> bool {
    let status = Notifier::default();
    // An error ends the wait, since the folder may not exist yet.
    while tuning.free_space.free(folder).is_ok_and(|free| free < MIN_FREE_BYTES) {
        status.set_status(&format!(
            "waiting for disk space: the disk with {} is full; free some space there",
            folder.display()
        ));
        tokio::select! {
            () = shutdown.cancelled() => return false,
            () = tokio::time::sleep(DISK_CHECK_INTERVAL) => {}
        }
    }
    true
}

/// The error to report after Raft has stopped. If this version of mesoform is too old for the
/// cluster, the error says so. Otherwise it contains `cause`.
fn stop_reason(cluster_level: &ClusterLevel, cause: String) -> QuorumError {
    cluster_level.outdated_error().map_or(QuorumError::Raft { cause }, QuorumError::Level)
}

/// Transfers the leadership to another voter, if possible, before this one stops.
async fn transfer_leadership(leader_transfer: &LeaderTransfer) {
    match leader_transfer.transfer_to(None).await {
        Ok(()) | Err(TransferError::NotLeader | TransferError::NoSuccessor) => {}
        Err(error @ TransferError::TimedOut) => {
            tracing::warn!(%error, "the leadership could not be transferred before the shutdown");
        }
    }
}

fn flatten(join_result: std::result::Result<Result<()>, JoinError>) -> Result<()> {
    join_result.unwrap_or_else(|e| Err(QuorumError::Raft { cause: format!("a task failed: {e}") }))
}
