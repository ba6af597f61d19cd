use super::successor::{is_up_to_date, other_voters, successor};
use crate::leadership::Leader;
use crate::peer::{LastResponses, Peers};
use crate::raft::{Vote, support_candidate};
use crate::wire::SupportRequest;
use std::time::Duration;
use thiserror::Error;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

/// Only a voter that has answered within this time can be the successor.
const ALIVE_WITHIN: Duration = Duration::from_secs(1);
/// Time for pending proposals to finish.
const PROPOSALS_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for the successor to receive the rest of the log.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);
/// Time for a voter to promise its vote.
const VOTE_PROMISE_TIMEOUT: Duration = Duration::from_millis(500);
/// Time for the successor to be elected.
const MAX_ELECTION_DURATION: Duration = Duration::from_secs(1);

/// Why the leadership was not transferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum TransferError {
    #[error("not the leader")]
    NotLeader,
    #[error("no such voter, or it does not answer")]
    NoSuccessor,
    #[error("timed out")]
    TimedOut,
}

/// Transfers the leadership.
#[derive(Clone)]
pub struct LeaderTransfer {
    pub peers: Peers,
    pub last_responses: LastResponses,
}

impl LeaderTransfer {
    /// Transfers the leadership to the voter `requested`, or to the one with the longest log,
    /// preferably one with disk space. New proposals wait meanwhile. After an error, either this
    /// voter still leads, or an ordinary election chooses the leader.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub async fn transfer_to(&self, requested: Option<u64>) -> Result<(), TransferError> {
        if self.peers.leadership.current() != Leader::ThisVoter {
            return Err(TransferError::NotLeader);
        }
        let metrics = self.peers.leadership.metrics();
        let is_alive = |id| self.last_responses.is_alive(id, ALIVE_WITHIN);
        let has_space = |id| is_alive(id) && self.peers.alarms.may_have_space(id);
        let successor = successor(&metrics, requested, has_space)
            .or_else(|| successor(&metrics, requested, is_alive))
            .ok_or(TransferError::NoSuccessor)?;
        tracing::info!(successor = format!("{successor:x}"), "transferring the leadership");
        // Pending proposals finish first; new ones wait for the new leader.
        let _proposals_blocked = timeout(PROPOSALS_TIMEOUT, self.peers.proposal_gate.write())
            .await
            .map_err(|_| TransferError::TimedOut)?;
        self.await_replication(successor).await?;
        self.start_election(successor).await;
        self.await_election(successor).await
    }

    /// Waits until the successor has the whole log.
    async fn await_replication(&self, successor: u64) -> Result<(), TransferError> {
        let mut metrics = self.peers.raft.metrics();
        let caught_up = metrics.wait_for(|metrics| is_up_to_date(metrics, successor));
        match timeout(CATCH_UP_TIMEOUT, caught_up).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(TransferError::NotLeader),
            Err(_) => Err(TransferError::TimedOut),
        }
    }

    /// Asks the other voters to promise their votes to the successor, since a voter that has just
    /// heard from its leader votes for no other candidate. Then sends the same request to the
    /// successor, which starts the election in response. A voter that does not answer in time may
    /// still vote for the successor.
    async fn start_election(&self, successor: u64) {
        let metrics = self.peers.leadership.metrics();
        let vote = Vote::new(metrics.current_term + 1, successor);
        let mut promises = JoinSet::new();
        for id in other_voters(&metrics.membership_config, metrics.id) {
            if id != successor && self.last_responses.is_alive(id, ALIVE_WITHIN) {
                promises.spawn(self.clone().request_vote_promise(id, vote));
            }
        }
        promises.join_all().await;
        // Promising its own vote to the successor makes this voter step down.
        if let Err(cause) = support_candidate(&self.peers.raft, self.peers.own_id, vote).await {
            tracing::warn!(cause, "this voter could not vote for its successor");
        }
        self.clone().request_vote_promise(successor, vote).await;
    }

    /// Asks the voter `id` to promise its vote to the candidate in `vote`: see [`support_candidate`].
    async fn request_vote_promise(self, id: u64, vote: Vote) {
        let metrics = self.peers.leadership.metrics();
        let member = metrics.membership_config.membership().get_node(&id);
        let Some(Ok(mut client)) = member.map(|member| self.peers.client(member)) else { return };
        let request = SupportRequest { envelope: self.peers.envelope(id), vote: Some(vote.into()) };
        if let Ok(Err(status)) =
            timeout(VOTE_PROMISE_TIMEOUT, client.support_candidate(request)).await
        {
            let error = status.message();
            tracing::warn!(
                error,
                voter = format!("{id:x}"),
                "a voter did not promise its vote to the successor"
            );
        }
    }

    async fn await_election(&self, successor: u64) -> Result<(), TransferError> {
        let is_successor =
            |leader: &Leader| matches!(leader, Leader::Other { id, .. } if *id == successor);
        let mut leadership = self.peers.leadership.clone();
        let leader =
            leadership.wait_for(Instant::now() + MAX_ELECTION_DURATION, is_successor).await;
        if is_successor(&leader) { Ok(()) } else { Err(TransferError::TimedOut) }
    }
}
