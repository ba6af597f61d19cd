use super::inflight_append::is_large;
use super::raft_connection::{Connection, DISK_FULL, RaftRpcError, rpc_error, unreachable_error};
use super::reachability::Reachability;
use super::{Connections, LastResponses, MemberDirectory, snapshots};
use crate::disk_space::Alarms;
use crate::log::LogStore;
use crate::raft::{Config, Member, Vote};
use crate::wire::VoteRequest;
use openraft::error::{Fatal, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteResponse};
use openraft::{AnyError, OptionalSend, Snapshot};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::sleep;

/// Pause before another attempt to send a snapshot to a voter whose disk is nearly full.
const DISK_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// After this many heartbeats without an answer, repeated entries are sent once more.
const LATE_HEARTBEATS: u32 = 10;

/// Creates Raft's connections to the other voters.
#[derive(Clone)]
pub struct Network {
    pub connections: Arc<Connections>,
    pub directory: MemberDirectory,
    pub last_responses: LastResponses,
    pub alarms: Alarms,
    pub log: LogStore,
    /// Receives the vote from each response whose vote is higher than this leader's, which means
    /// that a later term has begun. openraft gets an error instead of the response (see
    /// [`crate::raft::follow_higher_votes`]). If the channel is full, the vote is dropped; the next
    /// response reports it again.
    pub higher_votes: mpsc::Sender<Vote>,
}

impl RaftNetworkFactory<Config> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Member) -> Connection {
        let addresses = self.directory.addresses(node);
        Connection {
            target,
            likeliest_address: addresses.first().cloned().unwrap_or_default(),
            addresses,
            reachability: Reachability::default(),
            last_responses: self.last_responses.clone(),
            alarms: self.alarms.clone(),
            connections: self.connections.clone(),
            directory: self.directory.clone(),
            logged_refusal: None,
            log: self.log.clone(),
            higher_votes: self.higher_votes.clone(),
            inflight: None,
            was_cancelled: false,
        }
    }
}

impl RaftNetwork<Config> for Connection {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Config>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        // The append tells the voter which entries are committed. These entries may not be on this
        // leader's own disk yet (see `log::early_ack`).
        self.log.announce_commit(rpc.leader_commit).await.map_err(unreachable_error)?;
        if !rpc.entries.is_empty() {
            // A new leader does not know yet whether the voter has disk space for the entries, so
            // it asks with an empty append. If the voter refuses the empty append, for example
            // because its log differs, it would refuse `rpc` too.
            let mut may_send = self.alarms.may_send_to(self.target);
            if may_send.is_none() {
                if let Some(answer) = self.query_disk_space(&rpc).await? {
                    return Ok(answer);
                }
                may_send = self.alarms.may_send_to(self.target);
            }
            // openraft drops the request after `hard_ttl`, so the answer must come earlier.
            if may_send == Some(false) {
                return self.append_empty_then_fail(rpc, option.hard_ttl() / 2).await;
            }
        }
        if is_large(&rpc) {
            return self.append_large(rpc, option.hard_ttl() / 4).await;
        }
        // openraft drops this future after one heartbeat, and the flag then stays set.
        let answer =
            match std::mem::replace(&mut self.was_cancelled, true) && !rpc.entries.is_empty() {
                true => self.append_patiently(&rpc, option.hard_ttl() * LATE_HEARTBEATS).await,
                false => self.append(&rpc).await,
            };
        self.was_cancelled = false;
        answer
    }

    async fn vote(
        &mut self,
        rpc: openraft::raft::VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RaftRpcError> {
        let request = VoteRequest {
            envelope: Some(self.directory.envelope(self.target)),
            vote: Some(rpc.vote.into()),
            last_log: rpc.last_log_id.map(Into::into),
        };
        let client = self.connections.client_to(self.address());
        let mut client = client.map_err(|status| Unreachable::new(&status))?;
        let response = client.vote(request).await.map_err(|e| rpc_error(&e))?;
        response.into_inner().try_into().map_err(unreachable_error)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<Config>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Config, Fatal<u64>>> {
        if self.alarms.is_replication_paused(self.target) {
            // The snapshot is an open read transaction, which keeps old pages of the database in
            // use.
            drop(snapshot);
            return tokio::select! {
                () = sleep(DISK_RETRY_INTERVAL) => {
                    Err(Unreachable::new(&AnyError::error(DISK_FULL)).into())
                }
                closed = cancel => Err(StreamingError::Closed(closed)),
            };
        }
        let client = self.connections.bulk_client(self.address());
        let client = client.map_err(|status| Unreachable::new(&status))?;
        let envelope = self.directory.envelope(self.target);
        let transfer = snapshots::send(client, &self.likeliest_address, envelope, vote, snapshot);
        tokio::select! {
            result = transfer => match result? {
                answer if answer.vote > vote => Err(self.report_higher_vote(answer.vote).into()),
                answer => Ok(answer),
            },
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    fn backoff(&self) -> Backoff {
        let steps = [20, 50, 100, 200].map(Duration::from_millis);
        Backoff::new(steps.into_iter().chain(std::iter::repeat(Duration::from_millis(300))))
    }
}
