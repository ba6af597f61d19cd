use super::sender::ProposalSender;
use super::{CommittedBatch, ProposeError, ProposeResult};
use crate::commands::{Batch, Command, Reply};
use crate::peer::IfNotLeader;
use std::sync::Arc;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

/// Limits for one log entry, which always contains at least one command.
const MAX_BATCH_COMMANDS: usize = 1024;
const MAX_BATCH_BYTES: usize = 1024 * 1024;
/// With two batches, the leader writes one while the other is being replicated.
const MAX_BATCHES_IN_FLIGHT: usize = 2;
/// A batch with fewer commands is held back until the batch in flight is complete. Raft sends
/// entries one after the other, so one larger batch is faster than two small ones.
pub(super) const MIN_BATCH_COMMANDS: usize = 32;

/// Commands that wait to be proposed.
pub struct QueuedProposal {
    pub commands: Vec<Command>,
    pub if_not_leader: IfNotLeader,
    /// If set, the commands are refused in any other term.
    pub term: Option<u64>,
    pub bytes: usize,
    pub queued_at: Instant,
    /// These commands' share of [`super::QUEUE_KIB`]. Released when the response is sent.
    pub permit: OwnedSemaphorePermit,
    pub response: oneshot::Sender<ProposeResult>,
}

/// Combines waiting commands into batches and proposes them, until all senders are dropped.
pub async fn run(
    sender: ProposalSender,
    mut queue: mpsc::Receiver<QueuedProposal>,
    batch_ready: Arc<Notify>,
) {
    let in_flight = Arc::new(Semaphore::new(MAX_BATCHES_IN_FLIGHT));
    let mut next_proposal = None;
    // Acquire the permit first, so that all commands that arrive during the wait go into one batch.
    while let Ok(permit) = in_flight.clone().acquire_owned().await {
        let previous_was_full = next_proposal.is_some();
        let Some(first) = (match next_proposal.take() {
            Some(proposal) => Some(proposal),
            None => queue.recv().await,
        }) else {
            return;
        };
        if sender.leads() && !previous_was_full && first.commands.len() < MIN_BATCH_COMMANDS {
            wait_for_batch(&queue, &in_flight, &batch_ready).await;
        }
        let (batch, rest) = gather(first, &mut queue);
        next_proposal = rest;
        let sender = sender.clone();
        tokio::spawn(async move {
            forward_or_propose(sender, batch).await;
            drop(permit);
        });
    }
}

/// Waits until no other batch is in flight, or the queue holds [`MIN_BATCH_COMMANDS`].
async fn wait_for_batch(
    queue: &mpsc::Receiver<QueuedProposal>,
    in_flight: &Semaphore,
    batch_ready: &Notify,
) {
    while queue.len() < MIN_BATCH_COMMANDS {
        tokio::select! {
            // The caller holds one permit. If all other permits are free, no batch is in flight.
            _ = in_flight.acquire_many(MAX_BATCHES_IN_FLIGHT as u32 - 1) => return,
            () = batch_ready.notified() => {}
        }
    }
}

/// Combines waiting proposals into a batch. Also returns the first proposal that does not fit,
/// which begins the next batch.
fn gather(
    first: QueuedProposal,
    queue: &mut mpsc::Receiver<QueuedProposal>,
) -> (Vec<QueuedProposal>, Option<QueuedProposal>) {
    let (mut commands, mut bytes) = (first.commands.len(), first.bytes);
    let mut batch = vec![first];
    while let Ok(next) = queue.try_recv() {
        commands += next.commands.len();
        bytes += next.bytes;
        if commands > MAX_BATCH_COMMANDS || bytes > MAX_BATCH_BYTES {
            return (batch, Some(next));
        }
        batch.push(next);
    }
    (batch, None)
}

async fn forward_or_propose(sender: ProposalSender, batch: Vec<QueuedProposal>) {
    let queued_at = batch.first().map_or_else(Instant::now, |oldest| oldest.queued_at);
    match sender.begin_proposal(queued_at).await {
        Ok(permit) => {
            let term = sender.peers.leadership.term();
            let batch = refuse_if(batch, |proposal| proposal.term.is_some_and(|own| own != term));
            if !batch.is_empty() {
                let (commands, callers) = split(batch);
                respond(sender.propose(&Batch { commands }, permit).await, callers);
            }
            return;
        }
        Err(ProposeError::NoLeader) => {}
        Err(error) => {
            let (_, callers) = split(batch);
            return respond(Err(error), callers);
        }
    }
    let forwardable = refuse_if(batch, |proposal| proposal.if_not_leader == IfNotLeader::Refuse);
    if !forwardable.is_empty() {
        let (commands, callers) = split(forwardable);
        respond(sender.forward_or_propose(Batch { commands }, queued_at).await, callers);
    }
}

/// Answers the matching proposals with [`ProposeError::NoLeader`], and returns the others.
fn refuse_if(
    mut batch: Vec<QueuedProposal>,
    matches: impl Fn(&QueuedProposal) -> bool,
) -> Vec<QueuedProposal> {
    let (_, callers) = split(batch.extract_if(.., |proposal| matches(proposal)).collect());
    respond(Err(ProposeError::NoLeader), callers);
    batch
}

/// A caller and the number of its commands in a batch.
struct Caller {
    count: usize,
    response: oneshot::Sender<ProposeResult>,
    _permit: OwnedSemaphorePermit,
}

fn split(batch: Vec<QueuedProposal>) -> (Vec<Command>, Vec<Caller>) {
    let mut callers = Vec::with_capacity(batch.len());
    let mut commands = Vec::with_capacity(batch.len());
    for proposal in batch {
        let (count, response) = (proposal.commands.len(), proposal.response);
        callers.push(Caller { count, response, _permit: proposal.permit });
        commands.extend(proposal.commands);
    }
    (commands, callers)
}

/// Sends each caller the replies to its own commands.
fn respond(result: ProposeResult, callers: Vec<Caller>) {
    let mut result = result.map(|batch| (batch.replies.into_iter(), batch.term, batch.index));
    for caller in callers {
        let own_result = match &mut result {
            Ok((replies, term, index)) => {
                let replies: Vec<Reply> = replies.take(caller.count).collect();
                let complete = replies.len() == caller.count;
                let own = CommittedBatch { replies, term: *term, index: *index };
                complete.then_some(own).ok_or(ProposeError::Stopped)
            }
            Err(error) => Err(*error),
        };
        // The caller may have been cancelled.
        let _ = caller.response.send(own_result);
    }
}
