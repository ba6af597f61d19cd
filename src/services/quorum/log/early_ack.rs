//! Early acknowledgement: a leader sends its entries to the followers while it still flushes them itself.
//!
//! openraft 0.9 sends an entry only after the leader's own log has acknowledged it. A write would then take
//! two flushes, one after the other. So this log acknowledges entries before their flush if this
//! voter has created them as the current leader. This halves the latency of writes, but openraft
//! may count an entry as committed although the leader could still lose it. Three rules keep this
//! safe:
//!
//! - The leader neither applies such an entry nor tells other voters that it is committed before it has
//!   flushed the entry: `save_committed`, and `append_entries` in `peer::network`, wait for
//!   [`LogStore::announce_commit`].
//! - A former leader answers appends of its successor only after it has flushed its own entries, since
//!   openraft reports entries that are already in the log without another flush: `peer_service` waits for
//!   [`LogStore::wait_until_all_flushed`].
//! - Membership changes are never acknowledged early, since openraft continues with the next change as soon
//!   as one counts as committed.
//!
//! If a flush fails, Raft stops, at the latest when it wants to apply the entry.

use super::LogStore;
use crate::raft::{Entry, LogId};
use openraft::EntryPayload;

/// How much of the log is on disk.
#[derive(Debug, Clone, Default)]
pub struct Flushed {
    /// The last entry on disk.
    pub upto: Option<LogId>,
    /// The error that stopped the writer. Nothing is written after it.
    pub error: Option<String>,
}

impl LogStore {
    /// Enables early acknowledgement for the entries that the voter `own_id` writes as the leader.
    pub fn acknowledge_early(&mut self, own_id: u64) {
        self.early_ack_node_id = Some(own_id);
    }

    /// Whether this voter has created all `entries` as the current leader, and none of them is a
    /// membership change.
    pub(super) fn may_acknowledge_early(&self, entries: &[Entry]) -> bool {
        let Some(own_id) = self.early_ack_node_id else { return false };
        let vote = self.shared().vote;
        let Some(vote) = vote.filter(|vote| vote.committed && vote.leader_id.node_id == own_id)
        else {
            return false;
        };
        entries.iter().all(|entry| {
            let leader = &entry.log_id.leader_id;
            let own = leader.term == vote.leader_id.term && leader.node_id == own_id;
            own && !matches!(entry.payload, EntryPayload::Membership(_))
        })
    }

    /// Waits until the entries up to `upto` that were acknowledged early are on disk.
    ///
    /// # Errors
    /// The storage failed.
    pub async fn wait_until_flushed(&self, upto: Option<LogId>) -> Result<(), String> {
        let last_needed = self.shared().early_acked.min(upto);
        if last_needed.is_none() || self.is_flushed(last_needed)? {
            return Ok(());
        }
        let mut flushed = self.flushed.clone();
        let is_done = |state: &Flushed| state.upto >= last_needed || state.error.is_some();
        let done = flushed.wait_for(is_done).await;
        let error = done.map_err(|_| "the log's writer has stopped".to_owned())?.error.clone();
        error.map_or(Ok(()), Err)
    }

    /// Must return before the entries up to `committed` are applied, or another voter learns of their commit.
    ///
    /// # Errors
    /// The storage failed.
    pub async fn announce_commit(&self, committed: Option<LogId>) -> Result<(), String> {
        self.wait_until_flushed(committed).await?;
        let mut shared = self.shared();
        shared.announced_commit = shared.announced_commit.max(committed);
        Ok(())
    }

    /// Waits until all entries that were acknowledged early are on disk.
    ///
    /// # Errors
    /// The storage failed.
    pub async fn wait_until_all_flushed(&self) -> Result<(), String> {
        let last = self.shared().early_acked;
        self.wait_until_flushed(last).await
    }

    /// Whether entries that were acknowledged early are not on disk yet.
    pub(super) fn has_unflushed(&self) -> bool {
        let last = self.shared().early_acked;
        self.flushed.borrow().upto < last
    }

    fn is_flushed(&self, wanted: Option<LogId>) -> Result<bool, String> {
        let flushed = self.flushed.borrow();
        flushed.error.as_ref().map_or(Ok(flushed.upto >= wanted), |cause| Err(cause.clone()))
    }
}
