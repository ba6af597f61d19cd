use super::defrag_replay::DefragReplay;
use super::open_transaction::OpenTransaction;
use super::usage::Usage;
use super::{ApplyListener, defrag_copy};
use crate::database::{self, Owner};
use crate::error::{QuorumError, Result};
use crate::files;
use crate::levels::{ClusterLevel, LevelRange};
use crate::metrics::Histogram;
use crate::mvcc::{self, MvccError, ReadTables, Tables, WriteTables, meta};
use crate::raft::{LogId, Membership, Progress};
use redb::{Database, Durability, WriteTransaction};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::sync::{self, Arc, PoisonError, RwLock};
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

/// Number of applied batches after which the state machine is flushed. Unflushed batches can
/// be replayed from the log, but the database reuses its free pages only after a flush.
const MAX_UNFLUSHED_BATCHES: u32 = 1024;
/// Size of applied commands after which the state machine is flushed. A flush must always fit into
/// the disk space that `disk_space::Alarms` reserves.
const MAX_UNFLUSHED_BYTES: usize = 4 * 1024 * 1024;
/// Like [`MAX_UNFLUSHED_BYTES`], while the disk is nearly full.
const MAX_UNFLUSHED_BYTES_LOW_DISK: usize = 512 * 1024;

/// The data of Raft's state machine, in a database. Readers wait at most for one batch of small
/// writes.
pub struct State {
    pub(super) path: PathBuf,
    pub(super) cache_bytes: usize,
    /// See [`OpenTransaction`]. Declared before the database, so that it is dropped first.
    pub(super) open_transaction: sync::Mutex<OpenTransaction>,
    /// A defragmentation replaces the database while it holds `write_lock`.
    database: RwLock<Arc<Database>>,
    pub(super) listener: Arc<dyn ApplyListener>,
    progress: watch::Sender<Progress>,
    /// The number of applied batches since the last flush.
    unflushed_batches: AtomicU32,
    /// The size of the commands in these batches.
    unflushed_bytes: AtomicUsize,
    /// Held by each writer. redb serialises writers too, but blocks their threads while they wait.
    pub write_lock: Arc<Mutex<()>>,
    pub(super) commits: Histogram,
    pub(super) usage: Usage,
    /// The entries that a running defragmentation must still apply to its copy.
    pub(super) replay_buffer: sync::Mutex<Option<DefragReplay>>,
    /// Held during a defragmentation.
    pub(super) defragmenting: Arc<Mutex<()>>,
    /// Whether the disk is nearly full. Set by [`crate::disk_space::Alarms`].
    pub disk_is_low: Arc<AtomicBool>,
    /// Cancelled after an error. The state machine then applies no more entries.
    failure_token: CancellationToken,
    pub cluster_level: ClusterLevel,
}

impl State {
    /// Opens the database at `path`, or creates it.
    ///
    /// # Errors
    /// The file is damaged, in use, or cannot be written.
    pub fn open(path: &Path, cache_bytes: usize, listener: Arc<dyn ApplyListener>) -> Result<Self> {
        Self::open_with_level(path, cache_bytes, listener, ClusterLevel::default())
    }

    /// Like [`Self::open`], and sets the cluster's level (version of the data format, see
    /// [`crate::levels`]) from the state machine.
    ///
    /// # Errors
    /// See [`Self::open`]; or this version does not support the state machine's level.
    pub fn open_with_level(
        path: &Path,
        cache_bytes: usize,
        listener: Arc<dyn ApplyListener>,
        cluster_level: ClusterLevel,
    ) -> Result<Self> {
        let fail = |cause: String| QuorumError::Database { path: path.to_owned(), cause };
        // Remove the copy that an interrupted defragmentation may have left.
        files::remove(&defrag_copy::copy_path(path)).map_err(|e| fail(e.to_string()))?;
        let database = database::open(path, cache_bytes)?;
        let (progress, level) = create_tables(&database).map_err(|e| fail(e.to_string()))?;
        check_level(path, level, progress, cluster_level.own_levels())?;
        cluster_level.set_level(level);
        let (progress, _) = watch::channel(progress);
        Ok(Self {
            path: path.to_owned(),
            cache_bytes,
            open_transaction: sync::Mutex::default(),
            database: RwLock::new(Arc::new(database)),
            listener,
            progress,
            unflushed_batches: AtomicU32::new(0),
            unflushed_bytes: AtomicUsize::new(0),
            write_lock: Arc::default(),
            commits: Histogram::default(),
            usage: Usage::default(),
            replay_buffer: sync::Mutex::default(),
            defragmenting: Arc::default(),
            disk_is_low: Arc::default(),
            failure_token: CancellationToken::new(),
            cluster_level,
        })
    }

    /// Stores `owner` in a new database, or checks that the database belongs to that owner.
    ///
    /// # Errors
    /// The database belongs to another voter.
    pub fn set_or_check_owner(&self, owner: &Owner) -> Result<()> {
        database::set_or_check_owner(&self.database(), &self.path, owner)
    }

    pub(super) fn database(&self) -> Arc<Database> {
        self.database.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Replaces the database with a flushed copy, and returns the old one. The caller must hold
    /// `write_lock`. Active readers continue in the old database.
    pub(super) fn replace_database(&self, database: Arc<Database>) -> Arc<Database> {
        let old = {
            let mut current = self.database.write().unwrap_or_else(PoisonError::into_inner);
            std::mem::replace(&mut *current, database)
        };
        self.reset_unflushed();
        self.usage.discard_measurement();
        old
    }

    /// A view of the current state.
    ///
    /// # Errors
    /// The storage failed.
    pub fn read(&self) -> mvcc::Result<ReadTables> {
        self.commit_open()?;
        ReadTables::from_database(self.database())
    }

    pub fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    /// The last applied log entry and revision.
    pub fn current(&self) -> Progress {
        *self.progress.borrow()
    }

    /// Cancelled after an error. The state machine then applies no more entries.
    pub fn failure_token(&self) -> CancellationToken {
        self.failure_token.clone()
    }

    pub(super) fn set_progress(&self, progress: Progress) {
        self.progress.send_replace(progress);
    }

    /// Raises the cluster's level in memory, after the state machine has stored the new level.
    pub(super) fn raise_level(&self, level: u32) {
        if level > self.cluster_level.level() {
            tracing::info!(level, "the cluster's level is raised");
        }
        self.cluster_level.set_level(level.max(self.cluster_level.level()));
    }

    /// The last applied log entry and membership.
    ///
    /// # Errors
    /// The storage failed.
    pub fn applied(&self) -> mvcc::Result<(Option<LogId>, Membership)> {
        let tables = self.read()?;
        let applied = meta::get(tables.meta(), meta::APPLIED)?;
        Ok((applied, meta::get(tables.meta(), meta::MEMBERSHIP)?.unwrap_or_default()))
    }

    /// Whether the next batch must be flushed.
    pub(super) fn must_flush(&self) -> bool {
        let disk_is_low = self.disk_is_low.load(Ordering::Relaxed);
        let max_bytes =
            if disk_is_low { MAX_UNFLUSHED_BYTES_LOW_DISK } else { MAX_UNFLUSHED_BYTES };
        self.unflushed_batches.load(Ordering::Relaxed) + 1 >= MAX_UNFLUSHED_BATCHES
            || self.unflushed_bytes.load(Ordering::Relaxed) >= max_bytes
    }

    /// A transaction for applied entries.
    pub(super) fn begin_apply(&self, flush: bool) -> mvcc::Result<WriteTransaction> {
        let mut transaction = self.begin_write()?;
        if flush {
            // After a crash, redb then opens the file without reading all of it.
            transaction.set_quick_repair(true);
        } else {
            transaction.set_durability(Durability::None)?;
        }
        Ok(transaction)
    }

    /// A transaction whose commit is flushed.
    pub(super) fn begin_write(&self) -> mvcc::Result<WriteTransaction> {
        self.check_not_failed()?;
        self.commit_open()?;
        Ok(self.database().begin_write()?)
    }

    /// Refuses writes after an error.
    pub(super) fn check_not_failed(&self) -> mvcc::Result<()> {
        if self.failure_token.is_cancelled() {
            return Err(MvccError::Storage("an earlier write failed".to_owned()));
        }
        Ok(())
    }

    /// Counts an applied batch of `bytes` as unflushed, or resets the counters if it was `flushed`.
    pub(super) fn count_unflushed(&self, bytes: usize, flushed: bool) {
        if flushed {
            return self.reset_unflushed();
        }
        self.unflushed_batches.fetch_add(1, Ordering::Relaxed);
        self.unflushed_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Flushes all applied entries.
    pub(super) fn flush(&self) -> mvcc::Result<()> {
        let mut transaction = self.begin_write()?;
        transaction.set_quick_repair(true);
        // The log may be purged afterwards, so new voters need a snapshot.
        meta::set(&mut WriteTables::open(&transaction)?.meta, meta::SNAPSHOT, &true)?;
        transaction.commit()?;
        self.reset_unflushed();
        Ok(())
    }

    fn reset_unflushed(&self) {
        self.unflushed_batches.store(0, Ordering::Relaxed);
        self.unflushed_bytes.store(0, Ordering::Relaxed);
    }

    /// The duration of each commit.
    pub fn commit_durations(&self) -> &Histogram {
        &self.commits
    }
}

/// Creates missing tables, so that readers find them. Returns the state machine's progress and
/// level.
fn create_tables(database: &Database) -> Result<(Progress, u32), MvccError> {
    let mut transaction = database.begin_write()?;
    transaction.set_quick_repair(true);
    let progress_and_level = {
        let tables = WriteTables::open(&transaction)?;
        let applied = meta::get(tables.meta(), meta::APPLIED)?;
        (Progress { applied, revision: tables.revision() }, mvcc::level(&tables)?)
    };
    transaction.commit()?;
    Ok(progress_and_level)
}

/// Refuses a state machine whose format level this version does not support, unless the state
/// machine is empty.
fn check_level(path: &Path, found: u32, progress: Progress, supported: LevelRange) -> Result<()> {
    if progress.applied.is_none() || supported.contains(found) {
        return Ok(());
    }
    let unknown_version = "";
    Err(QuorumError::unsupported_format(path, found, unknown_version, supported))
}
