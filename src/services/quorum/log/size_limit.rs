use super::LogStore;
use crate::raft::{LogId, Member, Raft};
use openraft::RaftMetrics;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long to wait for Raft to make a snapshot or to purge the log before repeating the request.
const RETRY_AFTER: Duration = Duration::from_secs(2);

type Metrics = RaftMetrics<u64, Member>;

/// Limits the log's size in bytes. openraft limits only the number of entries, but one entry can have a
/// megabyte.
pub struct LogSizeLimit {
    pub raft: Raft,
    pub log: LogStore,
    /// The log is purged when it is larger than this.
    pub max_bytes: u64,
    /// Bytes that remain after a purge, for voters that lag behind.
    pub keep_bytes: u64,
}

impl LogSizeLimit {
    /// Purges the log whenever it is too large. Never returns.
    pub async fn run(self) {
        let mut byte_size = self.log.byte_size();
        while byte_size.wait_for(|byte_size| *byte_size > self.max_bytes).await.is_ok()
            && self.purge().await.is_some()
        {}
        // Raft has stopped. The service then stops with Raft's error, so this task must not end first.
        std::future::pending().await
    }

    /// Purges entries, but only those that a snapshot contains. Returns `None` if Raft has stopped.
    async fn purge(&self) -> Option<()> {
        let keep = self.keep_bytes.min(self.max_bytes);
        let Some(upto) = self.log.purge_index(keep) else { return Some(()) };
        let mut metrics = self.raft.metrics();
        if index(metrics.borrow().snapshot) < upto {
            self.make_snapshot(&mut metrics).await?;
        }
        let upto = upto.min(index(metrics.borrow().snapshot));
        self.raft.trigger().purge_log(upto).await.ok()?;
        // A leader purges entries only after it has finished sending them.
        wait_for(&mut metrics, |metrics| index(metrics.purged) >= upto).await
    }

    async fn make_snapshot(&self, metrics: &mut watch::Receiver<Metrics>) -> Option<()> {
        let last = metrics.borrow().snapshot;
        // Wait for a newer applied entry, since Raft makes no second snapshot at the same entry.
        wait_for(metrics, |metrics| metrics.last_applied > last).await?;
        self.raft.trigger().snapshot().await.ok()?;
        wait_for(metrics, |metrics| metrics.snapshot > last).await
    }
}

/// Waits until `condition` holds, at most for [`RETRY_AFTER`]. Returns `None` if Raft has stopped.
async fn wait_for(
    metrics: &mut watch::Receiver<Metrics>,
    condition: impl FnMut(&Metrics) -> bool,
) -> Option<()> {
    match timeout(RETRY_AFTER, metrics.wait_for(condition)).await {
        Ok(Err(_)) => None,
        Ok(Ok(_)) | Err(_) => Some(()),
    }
}

fn index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}
