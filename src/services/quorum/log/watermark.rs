use crate::raft::{LogId, Progress};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The state machine's progress. The log keeps all entries that are not applied yet.
#[derive(Debug, Clone)]
pub struct AppliedWatermark {
    pub progress: watch::Receiver<Progress>,
    /// Cancelled when the state machine has failed and applies nothing any more.
    pub state_failed: CancellationToken,
}

impl AppliedWatermark {
    /// Whether the state machine has applied the entry. For an entry that Raft purges, this also
    /// means that the state machine is flushed up to the entry, since Raft first makes a snapshot,
    /// which causes a flush.
    pub fn contains(&self, id: LogId) -> bool {
        self.progress.borrow().applied >= Some(id)
    }

    /// Waits until the state machine has applied the entry. Returns false if the state machine
    /// fails first.
    pub async fn wait(&self, id: LogId) -> bool {
        let mut progress = self.progress.clone();
        tokio::select! {
            biased;
            applied = progress.wait_for(|progress| progress.applied >= Some(id)) => applied.is_ok(),
            () = self.state_failed.cancelled() => false,
        }
    }
}
