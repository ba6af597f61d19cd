use super::{CommittedBatch, ProposeError, ProposeResult};
use crate::commands::{Batch, encode_batch};
use crate::etcd_errors::TOO_MANY_REQUESTS;
use crate::leadership::Leader;
use crate::log::LogBackpressure;
use crate::peer::{Peers, was_never_sent};
use crate::raft::{Member, Proposal};
use crate::state_machine::State;
use crate::wire::ForwardRequest;
use openraft::error::{ClientWriteError, RaftError};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedRwLockReadGuard;
use tokio::time::{Instant, timeout};

/// Timeout for a proposal, the same as in etcd.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// A proposal fails once the voter that received it has not been the leader for this long.
const LEADER_LOST_AFTER: Duration = Duration::from_millis(500);
/// Time to wait while the log is too large. Shorter than [`PROPOSAL_TIMEOUT`], so that a voter that has forwarded the
/// proposal receives the error.
const LOG_SPACE_TIMEOUT: Duration = Duration::from_secs(4);
/// Pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Held during a proposal. A transfer of the leadership waits until all permits are dropped.
pub type ProposalPermit = OwnedRwLockReadGuard<()>;

/// Proposes batches at the leader.
#[derive(Clone)]
pub struct ProposalSender {
    pub peers: Peers,
    pub state: Arc<State>,
    pub backpressure: LogBackpressure,
}

impl ProposalSender {
    pub fn leads(&self) -> bool {
        self.peers.leadership.current() == Leader::ThisVoter
    }

    /// Waits until this voter may propose commands that have waited since `queued_at`.
    ///
    /// # Errors
    /// `NoLeader` if this voter does not lead; `TooMany` if the log stays too large.
    pub async fn begin_proposal(&self, queued_at: Instant) -> Result<ProposalPermit, ProposeError> {
        if !self.leads() {
            return Err(ProposeError::NoLeader);
        }
        // Wait before taking the permit, since this wait must not delay a transfer of the leadership.
        if !self.backpressure.has_space() {
            self.wait_for_log_space(queued_at + LOG_SPACE_TIMEOUT).await?;
        }
        let permit = self.peers.proposal_gate.clone().read_owned().await;
        // The leadership may have been transferred during the wait.
        self.leads().then_some(permit).ok_or(ProposeError::NoLeader)
    }

    async fn wait_for_log_space(&self, deadline: Instant) -> Result<(), ProposeError> {
        let leadership = self.peers.leadership.clone();
        let lost =
            leadership.wait_until_false(LEADER_LOST_AFTER, |leader| *leader == Leader::ThisVoter);
        tokio::select! {
            has_space = self.backpressure.wait_for_space(deadline) => {
                if has_space { Ok(()) } else { Err(ProposeError::TooMany) }
            }
            () = lost => Err(ProposeError::NoLeader),
        }
    }

    /// Proposes commands that have waited since `queued_at`, or forwards them to the leader.
    pub async fn forward_or_propose(mut self, batch: Batch, queued_at: Instant) -> ProposeResult {
        let deadline = Instant::now() + self.peers.patience(LEADER_TIMEOUT);
        loop {
            let leader = self.peers.leadership.wait_for(deadline, |leader| *leader != Leader::None);
            let result = match leader.await {
                Leader::None => return Err(ProposeError::NoLeader),
                Leader::ThisVoter => match self.begin_proposal(queued_at).await {
                    Ok(permit) => self.propose(&batch, permit).await,
                    Err(error) => Err(error),
                },
                Leader::Other { id, member } => self.forward(id, &member, &batch).await,
            };
            match result {
                // Nothing was proposed, so another attempt is safe.
                Err(ProposeError::NoLeader) if Instant::now() < deadline => {
                    self.peers.leadership.wait_for_change(Instant::now() + RETRY_INTERVAL).await;
                }
                result => return result,
            }
        }
    }

    /// Proposes commands at this voter, which must lead.
    pub async fn propose(&self, batch: &Batch, _permit: ProposalPermit) -> ProposeResult {
        let proposal = Proposal(encode_batch(batch, self.peers.directory.cluster_level().level()));
        let write_result =
            self.while_leader(Leader::ThisVoter, self.peers.raft.client_write(proposal)).await?;
        match write_result {
            Ok(done) => Ok(CommittedBatch {
                replies: done.data.replies,
                term: done.log_id.leader_id.term,
                index: done.log_id.index,
            }),
            // The entry may be in the logs of other voters, so a new leader may still commit it.
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => {
                Err(ProposeError::LeaderLost)
            }
            Err(_) => Err(ProposeError::Stopped),
        }
    }

    async fn forward(&self, id: u64, member: &Member, batch: &Batch) -> ProposeResult {
        let Ok(mut client) = self.peers.client(member) else { return Err(ProposeError::NoLeader) };
        let envelope = self.peers.envelope(id);
        let request = ForwardRequest { envelope, commands: batch.commands.clone() };
        let leader = Leader::Other { id, member: member.clone() };
        let answer = self.while_leader(leader, client.forward(request)).await?;
        match answer.map(tonic::Response::into_inner) {
            Ok(response) if response.not_leader => Err(ProposeError::NoLeader),
            Ok(response) => {
                self.catch_up(response.index).await;
                let (replies, term, index) = (response.replies, response.term, response.index);
                Ok(CommittedBatch { replies, term, index })
            }
            Err(status) if was_never_sent(&status) => Err(ProposeError::NoLeader),
            // The receiver has refused the message's header (wrong id, cluster or version), so it
            // has proposed nothing.
            Err(status) if status.code() == tonic::Code::FailedPrecondition => {
                Err(ProposeError::NoLeader)
            }
            // Compare the message and not the code, since a lost connection can have the same code
            // as this refusal by the leader.
            Err(status) if status.message() == TOO_MANY_REQUESTS => Err(ProposeError::TooMany),
            Err(_) => Err(ProposeError::LeaderLost),
        }
    }

    /// Waits for `done`. Fails after a timeout, or if `leader` loses its leadership.
    async fn while_leader<T>(
        &self,
        leader: Leader,
        done: impl Future<Output = T>,
    ) -> Result<T, ProposeError> {
        let leadership = self.peers.leadership.clone();
        let lost = leadership.wait_until_false(LEADER_LOST_AFTER, move |other| *other == leader);
        tokio::select! {
            done = timeout(self.peers.patience(PROPOSAL_TIMEOUT), done) => done.map_err(|_| ProposeError::TimedOut),
            () = lost => Err(ProposeError::LeaderLost),
        }
    }

    /// Waits until this voter has applied the write, so that a serializable read of the same client
    /// sees it. Gives up after [`LEADER_TIMEOUT`], or when replication to this voter is paused
    /// because its disk is nearly full. That is not an error, since the write is committed anyway.
    async fn catch_up(&self, index: u64) {
        let mut progress = self.state.progress();
        let applied =
            progress.wait_for(|progress| progress.applied.is_some_and(|id| id.index >= index));
        tokio::select! {
            _ = timeout(LEADER_TIMEOUT, applied) => {}
            () = self.peers.alarms.wait_until_paused() => {}
        }
    }
}
