use crate::bootstrap::PeerDiscovery;
use crate::disk_space::{Alarms, DiskSpace, FullDisks};
use crate::grpc_server::caller;
use crate::leader_transfer::{Failover, FailoverOnDrop};
use crate::lease::Leases;
use crate::members::MembershipManager;
use crate::peer::receive_snapshot;
use crate::propose::{ProposeError, Proposer};
use crate::raft::{Raft, support_candidate};
use crate::read_index::ReadIndex;
use crate::wire::{
    AppendRequest, AppendResponse, ConfirmRequest, ConfirmResponse, Envelope, ForwardRequest,
    ForwardResponse, HELLO_PROTOCOL, HelloRequest, HelloResponse, JoinRequest, JoinResponse,
    MembersRequest, MembersResponse, Peer, ReadIndexRequest, ReadIndexResponse, RenewRequest,
    RenewResponse, SnapshotChunk, SnapshotResponse, SupportRequest, SupportResponse, VoteRequest,
    VoteResponse,
};
use futures::StreamExt;
use openraft::raft::AppendEntriesResponse;
use prost::Message;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_stream::Stream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming, async_trait};

/// Delay before a voter without disk space answers an append, since the leader repeats the append
/// as soon as it has the answer.
const FULL_DISK_PAUSE: Duration = Duration::from_millis(20);

/// The service for the other voters.
#[derive(Clone)]
pub struct PeerService {
    pub node_id: u64,
    pub raft: Raft,
    pub discovery: PeerDiscovery,
    pub members: MembershipManager,
    pub proposer: Proposer,
    pub read_index: ReadIndex,
    pub leases: Leases,
    pub alarms: Alarms,
    /// Ends long-running calls when cancelled.
    pub stop_token: CancellationToken,
}

impl PeerService {
    /// Checks the envelope (the common header) of a message: the message must be for this voter,
    /// and the sender's version must be compatible. A message can be meant for another voter that
    /// had this address before.
    fn check_envelope(&self, envelope: Option<Envelope>) -> Result<(), Status> {
        let envelope =
            envelope.ok_or_else(|| Status::invalid_argument("the message has no `envelope`"))?;
        if envelope.target != self.node_id {
            return Err(Status::failed_precondition(format!(
                "this is voter {:x}, not {:x}",
                self.node_id, envelope.target
            )));
        }
        self.discovery.check_or_learn_cluster_id(envelope.cluster_id)?;
        Ok(self.discovery.directory.cluster_level().check_sender(envelope.sender_levels())?)
    }

    /// Returns a guard that must live as long as the stream on which a leader sends its entries.
    /// The end of the stream may mean that the leader's process has died; see [`Failover`].
    fn failover_on_drop<T>(&self, request: &Request<T>) -> FailoverOnDrop {
        let (peers, stop_token) = (self.members.peers.clone(), self.stop_token.clone());
        let host = caller(request).ok().map(|caller| caller.host.clone());
        FailoverOnDrop(host.map(|host| Failover { peers, stop_token, host }))
    }

    async fn handle_append(&self, mut request: AppendRequest) -> Result<AppendResponse, Status> {
        let (call, previous) = (request.call, request.previous);
        self.check_envelope(request.envelope)?;
        let spaces = |numbers: &BTreeMap<u64, u32>| {
            numbers.iter().map(|(id, space)| (*id, DiskSpace::from_number(*space))).collect()
        };
        self.alarms.record_decision(FullDisks {
            blocking_writes: spaces(&request.needed),
            paused: spaces(&request.paused),
        });
        let has_space = self.alarms.has_space_for(request.entries.iter().map(Message::encoded_len));
        if !has_space {
            // Drop the entries, but pass the append on, since Raft must still hear from its leader.
            request.entries.clear();
        }
        let request = request.try_into().map_err(Status::invalid_argument)?;
        self.members.peers.leadership.record_leader_contact();
        let mut response = self.raft.append_entries(request).await.map_err(unavailable)?;
        if !has_space && matches!(response, AppendEntriesResponse::Success) {
            // None of the entries was stored. Report that the log matches up to `previous`, the
            // entry before them. If there is no such entry, return an error.
            let disk_full = || Status::unavailable("not enough disk space for these entries");
            let previous = previous.ok_or_else(disk_full)?;
            sleep(FULL_DISK_PAUSE).await;
            response = AppendEntriesResponse::PartialSuccess(Some(previous.into()));
        }
        // The response may confirm entries that this voter wrote as the leader and has not flushed
        // yet (see `log::early_ack`).
        self.discovery.log.wait_until_all_flushed().await.map_err(unavailable)?;
        let space = self.alarms.own_space().as_number();
        let can_pause = self.alarms.can_pause();
        let (oldest, newest) = self.discovery.directory.cluster_level().own_levels().to_message();
        Ok(AppendResponse { space, can_pause, oldest, newest, call, ..response.into() })
    }
}

fn unavailable(error: impl std::fmt::Display) -> Status {
    Status::unavailable(error.to_string())
}

#[async_trait]
impl Peer for PeerService {
    async fn hello(
        &self,
        request: Request<HelloRequest>,
    ) -> Result<Response<HelloResponse>, Status> {
        let request = request.into_inner();
        let from = self.discovery.answer_hello(request.from).await?;
        Ok(Response::new(HelloResponse { protocol: HELLO_PROTOCOL, from: Some(from) }))
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let request = request.into_inner();
        let outcome = self.members.join(request).await?;
        Ok(Response::new(JoinResponse { outcome: outcome as i32 }))
    }

    async fn members(
        &self,
        request: Request<MembersRequest>,
    ) -> Result<Response<MembersResponse>, Status> {
        let request = request.into_inner();
        self.check_envelope(request.envelope)?;
        let change =
            request.change.ok_or_else(|| Status::unimplemented("an unknown membership change"))?;
        let members = self.members.apply_change_as_leader(change).await?;
        Ok(Response::new(MembersResponse { members }))
    }

    async fn append(
        &self,
        request: Request<AppendRequest>,
    ) -> Result<Response<AppendResponse>, Status> {
        self.handle_append(request.into_inner()).await.map(Response::new)
    }

    type AppendsStream = Pin<Box<dyn Stream<Item = Result<AppendResponse, Status>> + Send>>;

    async fn appends(
        &self,
        request: Request<Streaming<AppendRequest>>,
    ) -> Result<Response<Self::AppendsStream>, Status> {
        let service = Arc::new(self.clone());
        let failover_on_drop = self.failover_on_drop(&request);
        let responses = request.into_inner().then(move |request| {
            let _dropped_with_the_stream = &failover_on_drop;
            let service = service.clone();
            async move { service.handle_append(request?).await }
        });
        let stop_token = self.stop_token.clone().cancelled_owned();
        Ok(Response::new(Box::pin(responses.take_until(stop_token))))
    }

    async fn vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteResponse>, Status> {
        let request = request.into_inner();
        self.check_envelope(request.envelope)?;
        let request = request.try_into().map_err(Status::invalid_argument)?;
        let response = self.raft.vote(request).await.map_err(unavailable)?;
        Ok(Response::new(response.into()))
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<SnapshotChunk>>,
    ) -> Result<Response<SnapshotResponse>, Status> {
        let mut chunks = request.into_inner();
        let first =
            chunks.message().await?.ok_or_else(|| Status::aborted("the snapshot is empty"))?;
        self.check_envelope(first.envelope)?;
        receive_snapshot(&self.raft, first, chunks).await.map(Response::new)
    }

    async fn forward(
        &self,
        request: Request<ForwardRequest>,
    ) -> Result<Response<ForwardResponse>, Status> {
        let request = request.into_inner();
        self.check_envelope(request.envelope)?;
        match self.proposer.propose_as_leader(request.commands).await {
            Ok(done) => Ok(Response::new(ForwardResponse {
                replies: done.replies,
                term: done.term,
                index: done.index,
                not_leader: false,
            })),
            Err(ProposeError::NoLeader) => {
                Ok(Response::new(ForwardResponse { not_leader: true, ..Default::default() }))
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn read_index(
        &self,
        request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexResponse>, Status> {
        self.check_envelope(request.into_inner().envelope)?;
        let response = match self.read_index.index_as_leader().await {
            Some(index) => ReadIndexResponse { not_leader: false, index },
            None => ReadIndexResponse { not_leader: true, index: 0 },
        };
        Ok(Response::new(response))
    }

    async fn support_candidate(
        &self,
        request: Request<SupportRequest>,
    ) -> Result<Response<SupportResponse>, Status> {
        let request = request.into_inner();
        self.check_envelope(request.envelope)?;
        let vote =
            request.vote.ok_or_else(|| Status::invalid_argument("the request has no `vote`"))?;
        support_candidate(&self.raft, self.node_id, vote.into()).await.map_err(unavailable)?;
        Ok(Response::new(SupportResponse {}))
    }

    async fn confirm(
        &self,
        request: Request<ConfirmRequest>,
    ) -> Result<Response<ConfirmResponse>, Status> {
        let (request, peers) = (request.into_inner(), &self.members.peers);
        self.check_envelope(request.envelope)?;
        let is_confirmed =
            request.vote.is_some_and(|vote| crate::confirmation::supports(peers, vote.into()));
        if is_confirmed {
            peers.leadership.record_leader_contact();
        }
        Ok(Response::new(ConfirmResponse { is_confirmed }))
    }

    async fn renew(
        &self,
        request: Request<RenewRequest>,
    ) -> Result<Response<RenewResponse>, Status> {
        let request = request.into_inner();
        self.check_envelope(request.envelope)?;
        Ok(Response::new(self.leases.renew_as_leader(request.lease, request.peek).await))
    }
}
