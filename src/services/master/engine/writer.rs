use crate::consensus::{Leadership, MAX_WRITES, RegistryError};
use crate::core::RegistryWrite;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// While changes keep arriving, the writer waits this long for more, since each transaction is expensive for the quorum.
const BATCH_PAUSE: Duration = Duration::from_millis(10);

/// Writes changes to the registry in order and in batches, and sends each completed change to
/// `completed_writes`. A failed batch is retried, which is safe since puts and deletes are
/// idempotent. Until it succeeds, `write_error` contains the cause. `ended` is cancelled when this
/// master's term as leader ends.
pub(super) async fn run<L: Leadership>(
    leadership: Arc<L>,
    mut requests: mpsc::UnboundedReceiver<RegistryWrite>,
    completed_writes: mpsc::UnboundedSender<RegistryWrite>,
    ended: CancellationToken,
    write_error: watch::Sender<Option<String>>,
) {
    let mut queue = VecDeque::new();
    loop {
        if queue.is_empty() {
            let Some(first) = requests.recv().await else { return };
            queue.push_back(first);
        }
        while let Ok(more) = requests.try_recv() {
            queue.push_back(more);
        }
        let batch = batch(&mut queue);
        if !write(&*leadership, &batch, &ended, &write_error).await {
            return;
        }
        for write in batch {
            let _ = completed_writes.send(write);
        }
        if queue.is_empty() && (1..MAX_WRITES / 2).contains(&requests.len()) {
            tokio::time::sleep(BATCH_PAUSE).await;
        }
    }
}

/// Takes the next changes that fit into one transaction, at most one per agent.
fn batch(queue: &mut VecDeque<RegistryWrite>) -> Vec<RegistryWrite> {
    let mut batch: Vec<RegistryWrite> = Vec::new();
    while batch.len() < MAX_WRITES {
        let fits = |next: &RegistryWrite| batch.iter().all(|w| w.agent_id() != next.agent_id());
        if !queue.front().is_some_and(fits) {
            break;
        }
        batch.extend(queue.pop_front());
    }
    batch
}

/// Returns true when the batch is written, and false if the leadership has ended.
async fn write<L: Leadership>(
    leadership: &L,
    batch: &[RegistryWrite],
    ended: &CancellationToken,
    write_error: &watch::Sender<Option<String>>,
) -> bool {
    let (since, mut failures) = (Instant::now(), 0);
    loop {
        let attempt = tokio::select! {
            () = ended.cancelled() => return false,
            attempt = leadership.write(batch) => attempt,
        };
        match attempt {
            Ok(()) => {
                if failures > 0 {
                    let seconds = since.elapsed().as_secs();
                    tracing::info!(seconds, failures, "the registry can be written again");
                    write_error.send_replace(None);
                }
                return true;
            }
            Err(RegistryError::Deposed) => {
                ended.cancel();
                return false;
            }
            Err(RegistryError::Refused(cause)) => {
                // The key-value store may accept the same write from another master, for example if
                // this master's certificate is the cause.
                tracing::error!(%cause, "the registry cannot be written; giving up the leadership");
                ended.cancel();
                return false;
            }
            Err(RegistryError::TryAgain(cause)) => {
                if failures == 0 {
                    tracing::warn!(%cause, "cannot write the registry; retrying");
                }
                failures += 1;
                write_error.send_replace(Some(cause));
                tokio::select! {
                    () = ended.cancelled() => return false,
                    () = tokio::time::sleep(RETRY_PAUSE) => {}
                }
            }
        }
    }
}
