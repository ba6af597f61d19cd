use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// Makes proposals of clients wait while the log is too large.
///
/// Entries of Raft itself (the first entry of a new leader, membership changes) never wait, since
/// the log may not be purgeable until they are committed.
#[derive(Debug, Clone)]
pub struct LogBackpressure {
    /// The log's size in bytes.
    pub byte_size: watch::Receiver<u64>,
    /// The size above which proposals wait.
    pub max_bytes: u64,
}

impl LogBackpressure {
    pub fn has_space(&self) -> bool {
        *self.byte_size.borrow() <= self.max_bytes
    }

    /// Waits until the log has space. Returns false at `deadline`.
    pub async fn wait_for_space(&self, deadline: Instant) -> bool {
        let mut byte_size = self.byte_size.clone();
        let has_space = byte_size.wait_for(|byte_size| *byte_size <= self.max_bytes);
        timeout_at(deadline, has_space).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn proposals_wait_for_a_purge_or_the_deadline() {
        let (log, byte_size) = watch::channel(100);
        let backpressure = LogBackpressure { byte_size, max_bytes: 100 };
        assert!(backpressure.has_space() && backpressure.wait_for_space(Instant::now()).await);

        log.send_replace(101);
        assert!(!backpressure.has_space());
        let start = Instant::now();
        assert!(!backpressure.wait_for_space(start + Duration::from_secs(4)).await);
        assert_eq!(start.elapsed(), Duration::from_secs(4));

        let purge = async {
            tokio::time::sleep(Duration::from_secs(3)).await;
            log.send_replace(20);
        };
        let deadline = Instant::now() + Duration::from_secs(4);
        let (has_space, ()) = tokio::join!(backpressure.wait_for_space(deadline), purge);
        assert!(has_space && backpressure.has_space());
    }
}
