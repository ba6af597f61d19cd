use super::AppliedWatermark;
use super::cache::Cache;
use super::early_ack::Flushed;
use super::entry_sizes::EntrySizes;
use super::ops::{LogOp, ResultSender};
use super::write_times::WriteTimes;
use super::writer::{self, LogWriter};
use crate::database::{self, Owner};
use crate::error::{QuorumError, Result};
use crate::metrics::Histogram;
use crate::raft::{Entry, LogId, Vote};
use crate::wire::decode_entry;
use bytes::Bytes;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
use serde::de::DeserializeOwned;
use std::ops::Range;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{oneshot, watch};

pub(super) const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("log");
pub(super) const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
pub(super) const VOTE: &str = "vote";
pub(super) const PURGED: &str = "purged";
pub(super) const COMMITTED: &str = "committed";

/// Maximum number of queued operations. The queue stays far shorter: Raft waits for each write
/// except for a leader's own entries, and the proposer limits the number of those entries.
const QUEUE_CAPACITY: usize = 1024;

/// The Raft log. Clones share the same log.
#[derive(Clone)]
pub struct LogStore {
    pub(super) database: Arc<Database>,
    shared: Arc<Mutex<Shared>>,
    op_sender: OpSender,
    fsyncs: Arc<Histogram>,
    /// The state machine's progress. If `None`, purged entries are removed from the disk at once.
    pub(super) watermark: Option<AppliedWatermark>,
    /// The size of all entries.
    byte_size: Arc<watch::Sender<u64>>,
    /// The voter whose entries are acknowledged early (see [`super::early_ack`]).
    pub(super) early_ack_node_id: Option<u64>,
    /// How much of the log is on disk.
    pub(super) flushed: watch::Receiver<Flushed>,
    pub write_times: WriteTimes,
}

/// Passes operations to the log's writer.
#[derive(Clone)]
enum OpSender {
    Thread(SyncSender<LogOp>),
    #[cfg(test)]
    Simulated(tokio::sync::mpsc::UnboundedSender<LogOp>),
}

impl OpSender {
    /// Starts the writer. It executes the operations in `ops`, which `queue` sends.
    fn start_writer(
        log_writer: LogWriter,
        queue: SyncSender<LogOp>,
        ops: Receiver<LogOp>,
    ) -> std::io::Result<Self> {
        #[cfg(test)]
        if crate::simulation::is_running() {
            let (queue, ops) = tokio::sync::mpsc::unbounded_channel();
            tokio::spawn(crate::simulation::write(log_writer, ops));
            return Ok(Self::Simulated(queue));
        }
        std::thread::Builder::new()
            .name("raft-log".to_owned())
            .spawn(move || writer::run(log_writer, &ops))?;
        Ok(Self::Thread(queue))
    }
}

/// Reads entries for replication.
pub type LogReader = LogStore;

/// The state of the log that all clones share.
pub(super) struct Shared {
    pub cache: Cache,
    pub sizes: EntrySizes,
    pub purged: Option<LogId>,
    pub last: Option<LogId>,
    /// The vote on disk.
    pub vote: Option<Vote>,
    /// The last entry that was acknowledged early.
    pub early_acked: Option<LogId>,
    /// Raft has purged the entries up to this one, but they stay on disk until the state machine
    /// has installed the snapshot that contains them.
    pub pending_purge: Option<LogId>,
    /// The last entry that this voter has applied as committed, or has told others about.
    pub announced_commit: Option<LogId>,
}

impl LogStore {
    /// Opens the database at `path`, or creates it.
    ///
    /// # Errors
    /// The file is damaged, in use, or cannot be written.
    pub fn open(path: &Path, cache_bytes: usize) -> Result<Self> {
        let fail = |cause: String| QuorumError::Database { path: path.to_owned(), cause };
        let database = Arc::new(database::open(path, cache_bytes)?);
        let shared = Shared::load(&database).map_err(fail)?;
        let byte_size = Arc::new(watch::Sender::new(shared.sizes.total()));
        let (queue, ops) = sync_channel(QUEUE_CAPACITY);
        let fsyncs = Arc::new(Histogram::default());
        let flushed_sender = watch::Sender::new(Flushed { upto: shared.last, error: None });
        let flushed = flushed_sender.subscribe();
        let log_writer = LogWriter::new(database.clone(), fsyncs.clone(), flushed_sender);
        let shared = Arc::new(Mutex::new(shared));
        let write_times = log_writer.times.clone();
        let op_sender =
            OpSender::start_writer(log_writer, queue, ops).map_err(|e| fail(e.to_string()))?;
        let (watermark, early_ack_node_id) = (None, None);
        Ok(Self {
            database,
            shared,
            op_sender,
            fsyncs,
            watermark,
            byte_size,
            early_ack_node_id,
            flushed,
            write_times,
        })
    }

    /// Makes the log keep purged entries on disk until the state machine has applied them.
    pub fn set_watermark(&mut self, watermark: AppliedWatermark) {
        self.watermark = Some(watermark);
    }

    /// Stores `owner` in a new log, or checks that an existing log belongs to `owner`.
    ///
    /// # Errors
    /// The log belongs to another voter.
    pub fn set_or_check_owner(&self, path: &Path, owner: &Owner) -> Result<()> {
        database::set_or_check_owner(&self.database, path, owner)
    }

    /// The duration of each commit, with its flush.
    pub fn fsync_durations(&self) -> &Histogram {
        &self.fsyncs
    }

    /// The size of all entries in bytes.
    pub fn byte_size(&self) -> watch::Receiver<u64> {
        self.byte_size.subscribe()
    }

    pub(super) fn publish_size(&self) {
        let byte_size = self.shared().sizes.total();
        self.byte_size.send_if_modified(|last| std::mem::replace(last, byte_size) != byte_size);
    }

    /// See [`EntrySizes::purge_index`].
    pub fn purge_index(&self, keep: u64) -> Option<u64> {
        self.shared().sizes.purge_index(keep)
    }

    /// Whether the log has never contained an entry.
    pub fn is_empty(&self) -> bool {
        self.shared().last.is_none()
    }

    pub fn stored_vote(&self) -> Option<Vote> {
        self.shared().vote
    }

    /// While this voter leads, no client can have seen a later entry.
    pub fn announced_commit(&self) -> Option<LogId> {
        self.shared().announced_commit
    }

    pub fn last_log_id(&self) -> Option<LogId> {
        self.shared().last
    }

    pub(super) fn shared(&self) -> MutexGuard<'_, Shared> {
        // A poisoned lock is ignored, since `Shared` only holds copies of what is on disk.
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes an operation to the writer, and waits for the result.
    pub(super) async fn write(
        &self,
        create_op: impl FnOnce(ResultSender) -> LogOp,
    ) -> Result<(), String> {
        let (done, waiting) = oneshot::channel();
        self.send(create_op(done))?;
        waiting.await.map_err(|_| writer_stopped())?
    }

    pub(super) fn send(&self, op: LogOp) -> Result<(), String> {
        match &self.op_sender {
            OpSender::Thread(queue) => queue.send(op).map_err(|_| writer_stopped()),
            #[cfg(test)]
            OpSender::Simulated(queue) => queue.send(op).map_err(|_| writer_stopped()),
        }
    }

    /// Reads entries. Only for logs that are not used by a running Raft.
    ///
    /// # Errors
    /// The storage failed.
    pub fn read(&self, range: Range<u64>) -> Result<Vec<Entry>, String> {
        self.entries(range, usize::MAX)
    }

    /// Reads entries from the cache or the disk, up to about `budget` bytes.
    pub(super) fn entries(&self, range: Range<u64>, budget: usize) -> Result<Vec<Entry>, String> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        if let Some(entries) = self.shared().cache.get(&range, budget) {
            return Ok(entries);
        }
        self.read_stored(range, budget).map_err(|e| e.to_string())
    }

    fn read_stored(&self, range: Range<u64>, budget: usize) -> Result<Vec<Entry>, redb::Error> {
        let Some(log) = open(&self.database, LOG)? else { return Ok(Vec::new()) };
        let mut entries = Vec::new();
        let mut remaining = budget;
        for row in log.range(range)? {
            if remaining == 0 {
                break;
            }
            let (_, entry) = row?;
            remaining = remaining.saturating_sub(entry.value().len());
            let entry = decode_entry(Bytes::copy_from_slice(entry.value()));
            entries.push(entry.map_err(redb::Error::Corrupted)?);
        }
        Ok(entries)
    }

    pub(super) fn read_meta<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, String> {
        read_meta(&self.database, name)
    }
}

impl Shared {
    pub fn load(database: &Database) -> Result<Self, String> {
        let purged = read_meta(database, PURGED)?;
        let last = last_stored(database)?.or(purged);
        let sizes = stored_sizes(database)?;
        let vote = read_meta(database, VOTE)?;
        let (cache, early_acked, pending_purge) = (Cache::default(), None, None);
        Ok(Self {
            cache,
            sizes,
            purged,
            last,
            vote,
            early_acked,
            pending_purge,
            announced_commit: None,
        })
    }
}

fn stored_sizes(database: &Database) -> Result<EntrySizes, String> {
    let mut sizes = EntrySizes::default();
    let Some(log) = open(database, LOG).map_err(|e| e.to_string())? else { return Ok(sizes) };
    for row in log.iter().map_err(|e| e.to_string())? {
        let (index, entry) = row.map_err(|e| e.to_string())?;
        sizes.push(index.value(), entry.value().len());
    }
    Ok(sizes)
}

pub(super) fn last_stored(database: &Database) -> Result<Option<LogId>, String> {
    let Some(log) = open(database, LOG).map_err(|e| e.to_string())? else { return Ok(None) };
    let Some((_, entry)) = log.last().map_err(|e| e.to_string())? else { return Ok(None) };
    Ok(Some(decode_entry(Bytes::copy_from_slice(entry.value()))?.log_id))
}

fn read_meta<T: DeserializeOwned>(database: &Database, name: &str) -> Result<Option<T>, String> {
    let Some(meta) = open(database, META).map_err(|e| e.to_string())? else { return Ok(None) };
    let Some(value) = meta.get(name).map_err(|e| e.to_string())? else { return Ok(None) };
    serde_json::from_slice(value.value()).map_err(|e| format!("{name}: {e}"))
}

/// Opens a table for reading; none if nothing was written to it yet.
pub(super) fn open<K: redb::Key + 'static, V: redb::Value + 'static>(
    database: &Database,
    table: TableDefinition<K, V>,
) -> Result<Option<redb::ReadOnlyTable<K, V>>, redb::Error> {
    match database.begin_read()?.open_table(table) {
        Ok(table) => Ok(Some(table)),
        Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn writer_stopped() -> String {
    "the log's writer has stopped".to_owned()
}
