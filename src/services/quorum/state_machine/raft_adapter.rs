#![expect(clippy::result_large_err, reason = "the traits of openraft require this error type")]

use super::State;
use super::entries::DecodedEntries;
use crate::commands::Replies;
use crate::disk_space::Headroom;
use crate::mvcc::MvccError;
use crate::raft::{Config, Entry, LogId, Membership, SnapshotMeta, StorageError};
use crate::snapshot::{ReceivedSnapshot, SnapshotData};
use openraft::storage::{RaftStateMachine, Snapshot};
use openraft::{
    AnyError, ErrorSubject, ErrorVerb, OptionalSend, RaftSnapshotBuilder, StorageIOError,
};
use std::fs::{File, OpenOptions};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::OwnedMutexGuard;

/// Implements openraft's traits for [`State`]. Slow work runs on blocking threads.
#[derive(Clone)]
pub struct StateMachine {
    state: Arc<State>,
    /// The folder for snapshots that are being received.
    folder: PathBuf,
    headroom: Headroom,
}

/// Creates snapshots; see [`SnapshotData`].
pub struct SnapshotBuilder(Arc<State>);

impl StateMachine {
    pub fn new(state: Arc<State>, folder: PathBuf, headroom: Headroom) -> Self {
        Self { state, folder, headroom }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        verb: ErrorVerb,
        work: impl FnOnce(&State) -> Result<T, MvccError> + Send + 'static,
    ) -> Result<T, StorageError> {
        blocking(self.state.clone(), ErrorSubject::StateMachine, verb, work).await
    }

    /// Like [`Self::blocking`], but holds `write_lock` during `work`, and marks the state machine
    /// as failed after an error.
    async fn write_blocking<T: Send + 'static>(
        &self,
        write_lock: OwnedMutexGuard<()>,
        work: impl FnOnce(&State) -> Result<T, MvccError> + Send + 'static,
    ) -> Result<T, StorageError> {
        let done = self.blocking(ErrorVerb::Write, move |state| {
            let _lock = write_lock;
            work(state)
        });
        let done = done.await;
        self.mark_failed_on_error(&done);
        done
    }

    /// If `error` is about an unsupported level (version of the data format), records that this
    /// version is too old, so that the service exits. Another start of this version would fail too.
    fn mark_outdated(&self, error: MvccError) -> MvccError {
        match error {
            MvccError::Level(error) => self.state.cluster_level.mark_outdated(error).into(),
            other => other,
        }
    }

    /// After an error Raft stops, so all tasks that wait for applied entries must be woken.
    fn mark_failed_on_error<T>(&self, done: &Result<T, StorageError>) {
        if done.is_err() {
            self.state.failure_token().cancel();
        }
    }
}

fn storage_error(verb: ErrorVerb) -> impl FnOnce(MvccError) -> StorageError {
    move |error| StorageIOError::new(ErrorSubject::StateMachine, verb, AnyError::new(&error)).into()
}

async fn blocking<T: Send + 'static>(
    state: Arc<State>,
    subject: ErrorSubject<u64>,
    verb: ErrorVerb,
    work: impl FnOnce(&State) -> Result<T, MvccError> + Send + 'static,
) -> Result<T, StorageError> {
    let done = crate::blocking::blocking(move || work(&state)).await;
    let fail = |error: AnyError| StorageIOError::new(subject, verb, error).into();
    match done {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(fail(AnyError::new(&error))),
        Err(error) => Err(fail(AnyError::new(&error))),
    }
}

impl RaftStateMachine<Config> for StateMachine {
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership), StorageError> {
        self.blocking(ErrorVerb::Read, State::applied).await
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Replies>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let decoded = DecodedEntries::decode(entries, self.state.cluster_level.own_levels());
        let decoded =
            decoded.map_err(|error| storage_error(ErrorVerb::Read)(self.mark_outdated(error)));
        self.mark_failed_on_error(&decoded);
        let decoded = decoded?;
        let write_lock = self.state.write_lock.clone().lock_owned().await;
        if decoded.is_quick() && !self.state.must_flush() {
            let applied = self.state.apply(decoded).map_err(storage_error(ErrorVerb::Write));
            drop(write_lock);
            self.mark_failed_on_error(&applied);
            return applied;
        }
        self.write_blocking(write_lock, move |state| state.apply(decoded)).await
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder(self.state.clone())
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<SnapshotData>, StorageError> {
        let path = self.folder.join("incoming.snapshot");
        let file = self.blocking(ErrorVerb::Write, move |_| Ok(unnamed_file(&path)?));
        Ok(Box::new(SnapshotData::Received(ReceivedSnapshot::new(
            file.await?,
            self.headroom.clone(),
        ))))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<SnapshotData>,
    ) -> Result<(), StorageError> {
        let meta = meta.clone();
        let write_lock = self.state.write_lock.clone().lock_owned().await;
        self.write_blocking(write_lock, move |state| state.install(&meta, *snapshot)).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Config>>, StorageError> {
        self.blocking(ErrorVerb::Read, |state| {
            if !state.has_snapshot()? {
                return Ok(None);
            }
            let (meta, data) = state.snapshot()?;
            Ok(Some(Snapshot { meta, snapshot: Box::new(data) }))
        })
        .await
    }
}

impl RaftSnapshotBuilder<Config> for SnapshotBuilder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Config>, StorageError> {
        let write_lock = self.0.write_lock.clone().lock_owned().await;
        blocking(self.0.clone(), ErrorSubject::Snapshot(None), ErrorVerb::Write, move |state| {
            let _lock = write_lock;
            let (meta, data) = state.snapshot()?;
            // Raft may purge the log up to the snapshot, so the applied entries must be on disk.
            state.flush()?;
            Ok(Snapshot { meta, snapshot: Box::new(data) })
        })
        .await
    }
}

/// Creates an unlinked file, which disappears when it is closed or the process ends.
fn unnamed_file(path: &PathBuf) -> std::io::Result<File> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let file = OpenOptions::new().read(true).write(true).create_new(true).open(path)?;
    std::fs::remove_file(path)?;
    Ok(file)
}
