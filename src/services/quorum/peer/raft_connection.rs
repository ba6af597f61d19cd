use super::inflight_append::{InflightAppend, is_large};
use super::reachability::{Reachability, ReachabilityChange};
use super::{Connections, LastResponses, MemberDirectory};
use crate::disk_space::{Alarms, DiskSpace, MemberSpace};
use crate::levels::LevelRange;
use crate::log::LogStore;
use crate::raft::{Config, Member, Vote};
use crate::wire::{AppendRequest, AppendResponse, LogEntry};
use openraft::AnyError;
use openraft::error::{NetworkError, RPCError, RaftError, Unreachable};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Status};

/// The error for openraft while replication to a voter is paused because its disk is nearly full.
pub(super) const DISK_FULL: &str = "the voter's disk is nearly full";

/// Raft's connection to one other voter.
pub struct Connection {
    pub(super) target: u64,
    /// The first of `addresses`. Identifies the voter in log messages.
    pub(super) likeliest_address: String,
    /// The addresses at which the voter may be.
    pub(super) addresses: Vec<String>,
    pub(super) reachability: Reachability,
    pub(super) last_responses: LastResponses,
    pub(super) alarms: Alarms,
    pub(super) connections: Arc<Connections>,
    pub(super) directory: MemberDirectory,
    /// The last logged reason why the voter refuses messages, kept so that each reason is logged
    /// once. `None` after the voter has accepted a message.
    pub(super) logged_refusal: Option<String>,
    pub(super) log: LogStore,
    pub(super) higher_votes: mpsc::Sender<Vote>,
    /// Large or late entries that are being sent to the voter.
    pub(super) inflight: Option<InflightAppend>,
    /// Whether openraft has stopped waiting for the last append.
    pub(super) was_cancelled: bool,
}

pub type RaftRpcError = RPCError<u64, Member, RaftError<u64>>;

#[allow(clippy::result_large_err, reason = "openraft's network trait requires this error type")]
impl Connection {
    pub(super) fn address(&self) -> &str {
        self.connections.preferred(&self.addresses)
    }

    /// Handles an append that was refused or not answered. Forgets which levels (versions of the
    /// data format) the voter supports, since it may be upgraded before it answers again. Tries
    /// another address next, since this address may belong to another voter.
    fn handle_failed_append(&mut self, address: &str, status: &Status) -> RaftRpcError {
        self.directory.cluster_level().forget_levels(self.target);
        self.connections.mark_failed(address);
        let cause = status.message();
        if status.code() == Code::FailedPrecondition
            && self.logged_refusal.as_deref() != Some(cause)
        {
            tracing::warn!(
                voter = self.likeliest_address,
                cause,
                "a voter refuses the messages of this voter"
            );
            self.logged_refusal = Some(cause.to_owned());
        }
        rpc_error(status)
    }

    /// Reports a higher vote to [`crate::raft::follow_higher_votes`]. Returns the error that
    /// openraft gets instead of the response.
    pub(super) fn report_higher_vote(&self, vote: Vote) -> Unreachable {
        let _ = self.higher_votes.try_send(vote);
        Unreachable::new(&AnyError::error(format!("the voter has a higher vote: {vote}")))
    }

    fn log_change(&self, change: Option<ReachabilityChange>) {
        match change {
            Some(ReachabilityChange::Lost) => {
                tracing::warn!(voter = self.likeliest_address, "a voter does not answer")
            }
            Some(ReachabilityChange::Recovered) => {
                tracing::info!(voter = self.likeliest_address, "a voter answers again")
            }
            None => {}
        }
    }

    fn append_request(
        &self,
        rpc: &AppendEntriesRequest<Config>,
    ) -> Result<AppendRequest, RaftRpcError> {
        let entries = rpc.entries.iter().map(LogEntry::try_from).collect::<Result<_, _>>();
        let full = self.alarms.full_disks();
        let encode = |spaces: BTreeMap<u64, DiskSpace>| {
            spaces.into_iter().map(|(id, space)| (id, space.as_number())).collect()
        };
        Ok(AppendRequest {
            envelope: Some(self.directory.envelope(self.target)),
            vote: Some(rpc.vote.into()),
            previous: rpc.prev_log_id.map(Into::into),
            entries: entries.map_err(unreachable_error)?,
            commit: rpc.leader_commit.map(Into::into),
            needed: encode(full.blocking_writes),
            paused: encode(full.paused),
            call: 0,
        })
    }

    pub(super) async fn append(
        &mut self,
        rpc: &AppendEntriesRequest<Config>,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        let request = self.append_request(rpc)?;
        let change = self.reachability.request_sent(Instant::now().into_std());
        self.log_change(change);
        let address = self.address().to_owned();
        let response = self.connections.append(&address, request).await;
        self.handle_response(&address, response)
    }

    /// Sends large entries, or keeps waiting for those already being sent. After `max_wait` it
    /// sends an empty append, so that the voter receives a message from its leader and openraft gets an answer.
    pub(super) async fn append_large(
        &mut self,
        mut rpc: AppendEntriesRequest<Config>,
        max_wait: Duration,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        if let Ok(answer) = timeout(max_wait, self.append_patiently(&rpc, Duration::MAX)).await {
            return answer;
        }
        rpc.entries.clear();
        match self.append(&rpc).await? {
            AppendEntriesResponse::Success => {
                Ok(AppendEntriesResponse::PartialSuccess(rpc.prev_log_id))
            }
            other => Ok(other),
        }
    }

    /// Sends the entries only once, however often openraft drops this future and repeats `rpc`. So a late answer counts.
    pub(super) async fn append_patiently(
        &mut self,
        rpc: &AppendEntriesRequest<Config>,
        limit: Duration,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        let inflight = match self.inflight.take().filter(|inflight| inflight.starts_like(rpc)) {
            Some(inflight) => inflight,
            None => self.start_inflight(rpc, limit)?,
        };
        let inflight = self.inflight.insert(inflight);
        let response = (&mut inflight.response).await;
        let (address, success) = (inflight.address.clone(), inflight.response_to(rpc));
        self.inflight = None;
        let response = response.unwrap_or_else(|e| Err(Status::internal(e.to_string())));
        match self.handle_response(&address, response)? {
            AppendEntriesResponse::Success => Ok(success),
            other => Ok(other),
        }
    }

    /// Asks the voter for its free disk space with an append without entries. Returns `Some` if the
    /// voter refuses this append; the response then also answers `rpc`.
    pub(super) async fn query_disk_space(
        &mut self,
        rpc: &AppendEntriesRequest<Config>,
    ) -> Result<Option<AppendEntriesResponse<u64>>, RaftRpcError> {
        let empty = AppendEntriesRequest {
            vote: rpc.vote,
            prev_log_id: rpc.prev_log_id,
            entries: Vec::new(),
            leader_commit: rpc.leader_commit,
        };
        match self.append(&empty).await? {
            AppendEntriesResponse::Success => Ok(None),
            other => Ok(Some(other)),
        }
    }

    /// Sends an append without entries to a voter whose disk is nearly full, so that it still hears
    /// from its leader.
    ///
    /// Returns an error after `pause`, which ends the append: openraft does not purge its log while
    /// an append is in progress.
    pub(super) async fn append_empty_then_fail(
        &mut self,
        mut rpc: AppendEntriesRequest<Config>,
        pause: Duration,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        self.inflight = None;
        rpc.entries.clear();
        match self.append(&rpc).await? {
            AppendEntriesResponse::Success => {}
            other => return Ok(other),
        }
        sleep(pause).await;
        Err(RPCError::Network(NetworkError::new(&AnyError::error(DISK_FULL))))
    }

    fn start_inflight(
        &self,
        rpc: &AppendEntriesRequest<Config>,
        limit: Duration,
    ) -> Result<InflightAppend, RaftRpcError> {
        let (connections, address) = (self.connections.clone(), self.address().to_owned());
        let (request, to) = (self.append_request(rpc)?, address.clone());
        let is_large = is_large(rpc);
        let answer = async move {
            if is_large {
                return Ok(connections.bulk_client(&to)?.append(request).await?.into_inner());
            }
            let answer = timeout(limit, connections.append(&to, request)).await;
            answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("the voter does not answer")))
        };
        Ok(InflightAppend::new(rpc, address, AbortOnDropHandle::new(tokio::spawn(answer))))
    }

    /// Converts a response for openraft. Also records the disk space and the format levels that
    /// the voter reports in the response.
    fn handle_response(
        &mut self,
        address: &str,
        answer: Result<AppendResponse, Status>,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        let response = answer.map_err(|status| self.handle_failed_append(address, &status))?;
        self.logged_refusal = None;
        self.last_responses.record(self.target, Instant::now());
        let change = self.reachability.response_received();
        self.log_change(change);
        let (space, can_pause) = (DiskSpace::from_number(response.space), response.can_pause);
        self.alarms.record_member(self.target, MemberSpace { space, can_pause });
        let known = LevelRange::from_message(response.oldest, response.newest);
        self.directory.cluster_level().record_levels(self.target, known);
        match response.try_into().map_err(unreachable_error)? {
            AppendEntriesResponse::HigherVote(vote) => Err(self.report_higher_vote(vote).into()),
            answer => Ok(answer),
        }
    }
}

/// Converts a gRPC error for openraft, which waits before it retries after `Unreachable`, but not
/// after other errors.
pub(super) fn rpc_error(status: &Status) -> RaftRpcError {
    match status.code() {
        Code::Unavailable
        | Code::FailedPrecondition
        | Code::PermissionDenied
        | Code::Unimplemented => RPCError::Unreachable(Unreachable::new(status)),
        _ => RPCError::Network(NetworkError::new(status)),
    }
}

pub(super) fn unreachable_error(cause: String) -> RaftRpcError {
    RPCError::Unreachable(Unreachable::new(&AnyError::error(cause)))
}
