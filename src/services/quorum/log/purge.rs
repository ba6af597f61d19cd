//! Removes old entries from the log.

use super::LogStore;
use super::ops::LogOp;
use crate::raft::LogId;

impl LogStore {
    /// Whether the state machine has applied the entry.
    pub(super) fn is_applied(&self, id: LogId) -> bool {
        self.watermark.as_ref().is_none_or(|watermark| watermark.contains(id))
    }

    /// Removes the entries up to `id` from the disk once the state machine has applied them.
    pub(super) async fn remove_once_applied(self, id: LogId) {
        let applied = match &self.watermark {
            Some(watermark) => watermark.wait(id).await,
            None => true,
        };
        // Another purge, or an append, may have removed the entries meanwhile.
        let is_pending = applied && self.shared().pending_purge == Some(id);
        if is_pending && let Err(cause) = self.remove_up_to(id).await {
            tracing::warn!(cause, "old log entries could not be removed");
        }
    }

    /// Waits until the state machine has installed a pending snapshot, and finishes the purge. Must
    /// be called before an append: if the power failed after the append but before the installation
    /// was complete, the entries between the last applied one and the appended ones would be
    /// missing. openraft 0.9 waits too, but does not document it.
    pub(super) async fn await_snapshot(&self) -> Result<(), String> {
        let Some(id) = self.shared().pending_purge else { return Ok(()) };
        if let Some(watermark) = &self.watermark
            && !watermark.wait(id).await
        {
            return Err("the snapshot before these entries was not installed".to_owned());
        }
        self.remove_up_to(id).await
    }

    pub(super) async fn remove_up_to(&self, last: LogId) -> Result<(), String> {
        self.write(|done| LogOp::Purge { upto: last, done }).await?;
        self.shared().pending_purge.take_if(|pending| *pending <= last);
        Ok(())
    }
}
