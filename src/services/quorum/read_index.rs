//! Linearizable reads: the voter asks the leader for the commit index, which the leader confirms
//! with a majority. The voter then waits until it has applied the log up to that index. Reads that
//! wait at the same time share one request.

use crate::disk_space::Alarms;
use crate::leadership::Leader;
use crate::peer::{IfNotLeader, Peers};
use crate::raft::Member;
use crate::state_machine::State;
use crate::wire::ReadIndexRequest;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// Maximum number of queued reads. More are refused.
const QUEUE_CAPACITY: usize = 65_536;
/// Timeout for applying the log up to the commit index, as in etcd.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Why a linearizable read is not possible.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ReadError {
    #[error("no leader")]
    NoLeader,
    #[error("timed out")]
    TimedOut,
    #[error("too many requests")]
    TooMany,
    #[error("stopped")]
    Stopped,
}

type ReadIndexResult = Result<u64, ReadError>;

struct QueuedRead {
    if_not_leader: IfNotLeader,
    response: oneshot::Sender<ReadIndexResult>,
}

/// Finds the log index that must be applied before a linearizable read.
#[derive(Clone)]
pub struct ReadIndex {
    queue: mpsc::Sender<QueuedRead>,
    state: Arc<State>,
    alarms: Alarms,
}

impl ReadIndex {
    /// Starts the task that asks the leader. The task ends when the last clone of this value is
    /// dropped.
    pub fn start(peers: Peers, state: Arc<State>) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE_CAPACITY);
        let alarms = peers.alarms.clone();
        tokio::spawn(run(ReadIndexClient(peers), waiting));
        Self { queue, state, alarms }
    }

    /// Waits until this voter has applied everything that was acknowledged before this call.
    ///
    /// # Errors
    /// There is no leader, the wait timed out, or replication to this voter is paused because its
    /// disk is nearly full, so that its state machine is out of date.
    pub async fn wait(&self) -> Result<(), ReadError> {
        tokio::select! {
            biased;
            () = self.alarms.wait_until_paused() => Err(ReadError::NoLeader),
            caught_up = self.catch_up() => caught_up,
        }
    }

    async fn catch_up(&self) -> Result<(), ReadError> {
        let index = self.enqueue(IfNotLeader::Forward).await?;
        let mut progress = self.state.progress();
        let applied =
            progress.wait_for(|progress| progress.applied.is_some_and(|id| id.index >= index));
        match tokio::time::timeout(APPLY_TIMEOUT, applied).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(ReadError::Stopped),
            Err(_) => Err(ReadError::TimedOut),
        }
    }

    /// The commit index, if this voter leads and a majority confirms its leadership.
    pub async fn index_as_leader(&self) -> Option<u64> {
        self.enqueue(IfNotLeader::Refuse).await.ok()
    }

    async fn enqueue(&self, if_not_leader: IfNotLeader) -> ReadIndexResult {
        let (response, index) = oneshot::channel();
        let read = QueuedRead { if_not_leader, response };
        self.queue.try_send(read).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ReadError::TooMany,
            mpsc::error::TrySendError::Closed(_) => ReadError::Stopped,
        })?;
        index.await.map_err(|_| ReadError::Stopped)?
    }
}

async fn run(mut client: ReadIndexClient, mut queue: mpsc::Receiver<QueuedRead>) {
    let mut waiting = Vec::new();
    // Reads that arrive after a request was sent need a new request, since the index in the pending
    // response may be too old for them.
    while queue.recv_many(&mut waiting, QUEUE_CAPACITY).await > 0 {
        let (leader_only_reads, forwardable_reads): (Vec<_>, Vec<_>) =
            waiting.drain(..).partition(|read| read.if_not_leader == IfNotLeader::Refuse);
        if forwardable_reads.is_empty() || client.0.leadership.current() == Leader::ThisVoter {
            let answer = client.query_own_raft().await;
            respond(leader_only_reads, answer);
            match answer {
                Ok(_) => respond(forwardable_reads, answer),
                Err(_) if forwardable_reads.is_empty() => {}
                Err(_) => respond(forwardable_reads, client.read_index().await),
            }
        } else {
            respond(leader_only_reads, Err(ReadError::NoLeader));
            respond(forwardable_reads, client.read_index().await);
        }
    }
}

fn respond(waiting: Vec<QueuedRead>, answer: ReadIndexResult) {
    for read in waiting {
        // The caller may have been cancelled.
        let _ = read.response.send(answer);
    }
}

struct ReadIndexClient(Peers);

impl ReadIndexClient {
    async fn read_index(&mut self) -> ReadIndexResult {
        let deadline = Instant::now() + self.0.patience(LEADER_TIMEOUT);
        loop {
            let leader =
                self.0.leadership.wait_for(deadline, |leader| *leader != Leader::None).await;
            let answer = match leader {
                Leader::None => return Err(ReadError::NoLeader),
                Leader::ThisVoter => self.query_own_raft().await,
                Leader::Other { id, member } => self.query_leader(id, &member).await,
            };
            match answer {
                Err(error) if Instant::now() >= deadline => return Err(error),
                Err(_) => {
                    self.0.leadership.wait_for_change(Instant::now() + RETRY_INTERVAL).await;
                }
                index => return index,
            }
        }
    }

    async fn query_own_raft(&self) -> ReadIndexResult {
        let heartbeat = Duration::from_millis(self.0.raft.config().heartbeat_interval);
        let error = match tokio::time::timeout(heartbeat * 2, self.0.raft.get_read_log_id()).await {
            Ok(Ok((read, _))) => return Ok(read.map_or(0, |id| id.index)),
            Ok(Err(_)) => ReadError::NoLeader,
            Err(_) => ReadError::TimedOut,
        };
        crate::confirmation::read_index(&self.0).await.ok_or(error)
    }

    async fn query_leader(&self, id: u64, member: &Member) -> ReadIndexResult {
        let Ok(mut client) = self.0.client(member) else { return Err(ReadError::NoLeader) };
        let request = ReadIndexRequest { envelope: self.0.envelope(id) };
        match tokio::time::timeout(
            self.0.leadership.election_timeout().max(Duration::from_secs(1)),
            client.read_index(request),
        )
        .await
        {
            Ok(Ok(response)) => {
                let response = response.into_inner();
                if response.not_leader { Err(ReadError::NoLeader) } else { Ok(response.index) }
            }
            Ok(Err(_)) => Err(ReadError::NoLeader),
            Err(_) => Err(ReadError::TimedOut),
        }
    }
}
