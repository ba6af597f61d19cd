//! Implements openraft's traits for the log.

use super::ops::LogOp;
use super::store::{COMMITTED, LogReader, LogStore, VOTE, last_stored};
use crate::raft::{Config, Entry, LogId, StorageError, Vote};
use crate::wire::encode_entry;
use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{AnyError, ErrorSubject, ErrorVerb, OptionalSend, RaftLogReader, StorageIOError};
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};

/// Approximate limit for the bytes of the entries in one append. A follower must receive and flush
/// them within a heartbeat interval.
const MESSAGE_BYTES: usize = 1024 * 1024;

fn storage_error(verb: ErrorVerb) -> impl FnOnce(String) -> StorageError {
    move |cause| StorageIOError::new(ErrorSubject::Logs, verb, AnyError::error(cause)).into()
}

impl RaftLogReader<Config> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>, StorageError> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.entries(start..end, usize::MAX).map_err(storage_error(ErrorVerb::Read))
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        self.entries(start..end, MESSAGE_BYTES).map_err(storage_error(ErrorVerb::Read))
    }
}

impl RaftLogStorage<Config> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> Result<LogState<Config>, StorageError> {
        let shared = self.shared();
        Ok(LogState { last_purged_log_id: shared.purged, last_log_id: shared.last })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let vote = *vote;
        self.write(|done| LogOp::Vote { vote, done })
            .await
            .map_err(storage_error(ErrorVerb::Write))?;
        self.shared().vote = Some(vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        self.read_meta(VOTE).map_err(storage_error(ErrorVerb::Read))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        // Raft applies the entries when this function returns, so they must be on disk by then.
        self.announce_commit(committed).await.map_err(storage_error(ErrorVerb::Write))?;
        let queued = committed.map_or(Ok(()), |committed| self.send(LogOp::Committed(committed)));
        queued.map_err(storage_error(ErrorVerb::Write))
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        self.read_meta(COMMITTED).map_err(storage_error(ErrorVerb::Read))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<Config>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        // The entries may follow a snapshot that the state machine is still installing.
        self.await_snapshot().await.map_err(storage_error(ErrorVerb::Write))?;
        let entries: Vec<Entry> = entries.into_iter().collect();
        let last = entries.last().map(|entry| entry.log_id);
        let acknowledge_early = self.may_acknowledge_early(&entries);
        let all_on_disk = !self.has_unflushed();
        let mut encoded = Vec::new();
        {
            let mut shared = self.shared();
            if all_on_disk {
                shared.cache.trim();
            }
            if acknowledge_early {
                shared.early_acked = last;
            }
            for entry in entries {
                let bytes = encode_entry(&entry).map_err(storage_error(ErrorVerb::Write))?;
                shared.sizes.push(entry.log_id.index, bytes.len());
                encoded.push((entry.log_id.index, bytes));
                shared.last = Some(entry.log_id);
                shared.cache.push(entry);
            }
        }
        self.publish_size();
        let (immediate, deferred) =
            if acknowledge_early { (Some(callback), None) } else { (None, Some(callback)) };
        let op = LogOp::Append { entries: encoded, last, done: deferred };
        self.send(op).map_err(storage_error(ErrorVerb::Write))?;
        if let Some(callback) = immediate {
            callback.log_io_completed(Ok(()));
        }
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let from = log_id.index;
        self.write(|done| LogOp::Truncate { from, done })
            .await
            .map_err(storage_error(ErrorVerb::Write))?;
        self.shared().cache.truncate(from);
        self.shared().sizes.truncate(from);
        self.publish_size();
        let last = last_stored(&self.database).map_err(storage_error(ErrorVerb::Read))?;
        let mut shared = self.shared();
        shared.last = last.max(shared.purged);
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let applied = self.is_applied(log_id);
        {
            let mut shared = self.shared();
            shared.purged = Some(log_id);
            shared.cache.purge(log_id.index);
            shared.sizes.purge(log_id.index);
            shared.last = shared.last.max(Some(log_id));
            if !applied {
                shared.pending_purge = Some(log_id);
            }
        }
        self.publish_size();
        if applied {
            return self.remove_up_to(log_id).await.map_err(storage_error(ErrorVerb::Write));
        }
        // Raft purges the log while the state machine is still installing a snapshot. The entries
        // must stay on disk until the installation is complete.
        tokio::spawn(self.clone().remove_once_applied(log_id));
        Ok(())
    }
}
