use super::apply::apply_all;
use super::{DefragmentError, State};
use crate::database;
use crate::files;
use crate::mvcc::{self, MvccError, ReadTables, Tables};
use redb::{Database, WriteTransaction};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

type Result<T, E = DefragmentError> = std::result::Result<T, E>;

/// A copy of the state machine in a new file, which replaces the state machine's file in the end.
/// If this value is dropped before that, the new file is removed.
pub struct DefragCopy {
    state: Arc<State>,
    path: PathBuf,
    /// `None` only after [`Self::replace_original`] has taken it.
    database: Option<Database>,
}

impl DefragCopy {
    /// Creates an empty file.
    pub fn create(state: Arc<State>) -> Result<Self> {
        let path = copy_path(&state.path);
        files::remove(&path)?;
        let fail = |e: redb::DatabaseError| io::Error::other(e.to_string());
        let database = database::open_unverified(&path, state.cache_bytes).map_err(fail)?;
        Ok(Self { state, path, database: Some(database) })
    }

    /// Returns a view (read transaction) of the state machine, and starts to record the entries
    /// that are applied from now on. The caller must hold `write_lock`.
    pub fn start_recording(&self) -> Result<ReadTables> {
        let view = self.state.read()?;
        self.state.start_recording();
        Ok(view)
    }

    /// Copies the view into the file. `check_running` is called often, and can cancel the copy.
    pub fn copy(
        mut self,
        view: &ReadTables,
        mut check_running: impl FnMut() -> Result<()>,
    ) -> Result<Self> {
        let state = self.state.clone();
        let Some(database) = self.database.as_mut() else {
            return Err(DefragmentError::Different);
        };
        mvcc::copy(view, database, || {
            check_running()?;
            state.check_recording()
        })?;
        // redb doubles a growing file, so up to half of it is unused.
        database
            .compact(redb::CompactionMode::Balanced)
            .map_err(|e| MvccError::Storage(e.to_string()))?;
        Ok(self)
    }

    /// Applies to the copy the entries that were applied to the state machine meanwhile. Returns
    /// the copy, and whether there were any such entries.
    pub fn catch_up(self) -> Result<(Self, bool)> {
        let batches = self.state.take_recorded()?;
        if !batches.is_empty() {
            let transaction = self.begin_write()?;
            apply_all(&transaction, &batches)?;
            transaction.commit().map_err(MvccError::from)?;
        }
        Ok((self, !batches.is_empty()))
    }

    /// Replaces the state machine's file with the copy. Returns the old database. The caller must
    /// hold `write_lock`.
    pub fn replace_original(self) -> Result<Arc<Database>> {
        let (mut copy, _) = self.catch_up()?;
        copy.copy_meta()?;
        let Some(database) = copy.database.take() else {
            return Err(DefragmentError::Different);
        };
        if let Err(error) = files::rename(&copy.path, &copy.state.path) {
            copy.database = Some(database);
            return Err(error.into());
        }
        // The copy now has the name of the state machine's file, so all later writes must go to the
        // copy, even after an error.
        let old = copy.state.replace_database(Arc::new(database));
        if let Err(error) = files::sync_folder(&copy.state.path) {
            // After a power cut the rename may be undone, which would lose all later writes. So
            // mark the state machine as failed, which refuses these writes.
            copy.state.failure_token().cancel();
            return Err(error.into());
        }
        Ok(old)
    }

    /// Copies the metadata, which a flush changes without a log entry. All other data of the copy
    /// must already equal the original's.
    fn copy_meta(&self) -> Result<()> {
        let original = self.state.read()?;
        let transaction = self.begin_write()?;
        let copy_revision = mvcc::WriteTables::open(&transaction)?.revision();
        if copy_revision != original.revision() {
            return Err(DefragmentError::Different);
        }
        mvcc::copy_meta(&original, &transaction)?;
        transaction.commit().map_err(MvccError::from)?;
        Ok(())
    }

    fn begin_write(&self) -> Result<WriteTransaction> {
        let Some(database) = &self.database else { return Err(DefragmentError::Different) };
        let mut transaction = database.begin_write().map_err(MvccError::from)?;
        transaction.set_quick_repair(true);
        Ok(transaction)
    }
}

impl Drop for DefragCopy {
    fn drop(&mut self) {
        self.state.stop_recording();
        if self.database.take().is_some() {
            // If this fails, the next defragmentation or the next start removes the file.
            let _ = files::remove(&self.path);
        }
    }
}

/// The path of the copy of the database at `path`.
pub fn copy_path(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.new"))
}
