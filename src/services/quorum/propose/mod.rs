//! Proposes commands: at the leader, or by forwarding them to it. Commands that wait at the same time share
//! one log entry and one flush.

mod batcher;
mod sender;

use crate::commands::{Command, Reply};
use crate::log::LogBackpressure;
use crate::metrics::RequestCounts;
use crate::peer::{IfNotLeader, Peers};
use crate::state_machine::State;
use batcher::{MIN_BATCH_COMMANDS, QueuedProposal};
use prost::Message;
use sender::ProposalSender;
use std::sync::Arc;
use thiserror::Error;
use tokio::sync::{Notify, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

/// Maximum number of queued proposals. Further ones are refused.
const QUEUE_CAPACITY: usize = 8192;
/// Largest total size of the commands that wait for a response, in KiB.
const QUEUE_KIB: usize = 32 * 1024;

/// Why a command has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// The command was not proposed.
    #[error("no leader")]
    NoLeader,
    /// The command may still be applied.
    #[error("timed out")]
    TimedOut,
    /// The leader was lost. The command may still be applied.
    #[error("timed out, possibly due to the loss of the leader")]
    LeaderLost,
    /// The command was not proposed.
    #[error("too many requests")]
    TooMany,
    /// This voter is shutting down. The command may still be applied.
    #[error("stopped")]
    Stopped,
}

/// The result of commands that were proposed together.
#[derive(Debug)]
pub struct CommittedBatch {
    pub replies: Vec<Reply>,
    pub term: u64,
    /// The index of their log entry; 0 if unknown.
    pub index: u64,
}

type ProposeResult = Result<CommittedBatch, ProposeError>;

/// Proposes commands from any voter: directly if the voter leads, and otherwise through the leader.
#[derive(Clone)]
pub struct Proposer {
    queue: mpsc::Sender<QueuedProposal>,
    /// One permit per KiB of commands.
    capacity: Arc<Semaphore>,
    /// Notified when the queue holds enough commands for a batch.
    batch_ready: Arc<Notify>,
    request_counts: Arc<RequestCounts>,
}

impl Proposer {
    /// Starts the task that proposes commands. The task ends when the last clone of this value is
    /// dropped.
    pub fn start(peers: Peers, state: Arc<State>, backpressure: LogBackpressure) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE_CAPACITY);
        let sender = ProposalSender { peers, state, backpressure };
        let proposer = Self::with_queue(queue);
        tokio::spawn(batcher::run(sender, waiting, proposer.batch_ready.clone()));
        proposer
    }

    fn with_queue(queue: mpsc::Sender<QueuedProposal>) -> Self {
        let capacity = Arc::new(Semaphore::new(QUEUE_KIB));
        Self { queue, capacity, batch_ready: Arc::default(), request_counts: Arc::default() }
    }

    /// Proposes a command and waits until it is applied. Returns its reply and term.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose(&self, command: Command) -> Result<(Reply, u64), ProposeError> {
        let proposal = self.enqueue(vec![command], IfNotLeader::Forward, None);
        let mut done = self.request_counts.count(proposal).await?;
        // This fails only if the number of replies is wrong.
        let reply = done.replies.pop().ok_or(ProposeError::Stopped)?;
        Ok((reply, done.term))
    }

    /// Like [`Self::propose`], but returns [`ProposeError::NoLeader`] if this voter does not lead.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose_as_leader(&self, commands: Vec<Command>) -> ProposeResult {
        self.request_counts.count(self.enqueue(commands, IfNotLeader::Refuse, None)).await
    }

    /// Like [`Self::propose_as_leader`], for a decision that is valid only in `term`. This voter can
    /// lose the leadership and win it again while the commands wait.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose_in_term(&self, commands: Vec<Command>, term: u64) -> ProposeResult {
        self.request_counts.count(self.enqueue(commands, IfNotLeader::Refuse, Some(term))).await
    }

    /// Counts of proposals in progress and of failed ones.
    pub fn request_counts(&self) -> &RequestCounts {
        &self.request_counts
    }

    async fn enqueue(
        &self,
        commands: Vec<Command>,
        if_not_leader: IfNotLeader,
        term: Option<u64>,
    ) -> ProposeResult {
        let bytes = commands.iter().map(Message::encoded_len).sum();
        let kib = u32::try_from(bytes / 1024 + 1).unwrap_or(u32::MAX);
        let permit = self.capacity.clone().try_acquire_many_owned(kib);
        let permit = permit.map_err(|_| ProposeError::TooMany)?;
        let (response, done) = oneshot::channel();
        let queued_at = Instant::now();
        let proposal =
            QueuedProposal { commands, if_not_leader, term, bytes, queued_at, permit, response };
        self.queue.try_send(proposal).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ProposeError::TooMany,
            mpsc::error::TrySendError::Closed(_) => ProposeError::Stopped,
        })?;
        if self.queue.max_capacity() - self.queue.capacity() >= MIN_BATCH_COMMANDS {
            self.batch_ready.notify_one();
        }
        done.await.map_err(|_| ProposeError::Stopped)?
    }
}

#[cfg(test)]
mod tests;
