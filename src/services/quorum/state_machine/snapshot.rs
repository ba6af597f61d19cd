use super::State;
use super::entries::DecodedEntries;
use crate::database::{OWNER, Owner};
use crate::levels::LevelRange;
use crate::mvcc::{self, ReadTables, Tables, WriteTables, Writer, clear, meta};
use crate::raft::{Entry, LogId, Progress, SnapshotMeta};
use crate::snapshot::{SnapshotData, read_records};
use bytes::Bytes;
use redb::{ReadableTable, WriteTransaction};
use std::fs::File;
use std::io::Seek;

impl State {
    /// A snapshot of the current state.
    pub(super) fn snapshot(&self) -> mvcc::Result<(SnapshotMeta, SnapshotData)> {
        let tables = self.read()?;
        let applied: Option<LogId> = meta::get(tables.meta(), meta::APPLIED)?;
        let membership = meta::get(tables.meta(), meta::MEMBERSHIP)?.unwrap_or_default();
        let snapshot_meta = SnapshotMeta {
            last_log_id: applied,
            last_membership: membership,
            snapshot_id: applied.map_or_else(|| "empty".to_owned(), |id| id.to_string()),
        };
        Ok((snapshot_meta, SnapshotData::View(Box::new(tables))))
    }

    /// Whether the log may have been purged, so that new voters need a snapshot.
    pub(super) fn has_snapshot(&self) -> mvcc::Result<bool> {
        let has_snapshot: Option<bool> = meta::get(self.read()?.meta(), meta::SNAPSHOT)?;
        Ok(has_snapshot.unwrap_or(false))
    }
}

impl State {
    /// Replaces the state machine with a snapshot, in one transaction.
    pub(super) fn install(
        &self,
        snapshot_meta: &SnapshotMeta,
        data: SnapshotData,
    ) -> mvcc::Result<()> {
        let mut transaction = self.begin_write()?;
        transaction.set_quick_repair(true);
        let owner: Option<Owner> = meta::get(&WriteTables::open(&transaction)?.meta, OWNER)?;
        clear(&transaction)?;
        let supported = self.cluster_level.own_levels();
        let (revision, level) = restore(&transaction, snapshot_meta, data, owner, supported)?;
        // Store the level (version of the data format) before the commit, so that versions that do
        // not support it refuse the data.
        self.cluster_level.prepare_for(level)?;
        transaction.commit()?;
        self.raise_level(level);
        self.mark_replaced();
        self.usage.discard_measurement();
        tracing::info!(revision, "installed a snapshot");
        self.listener.snapshot_installed(revision);
        self.set_progress(Progress { applied: snapshot_meta.last_log_id, revision });
        Ok(())
    }
}

/// Writes the snapshot into the empty tables. Returns the revision and the level.
fn restore(
    transaction: &WriteTransaction,
    snapshot_meta: &SnapshotMeta,
    data: SnapshotData,
    owner: Option<Owner>,
    supported: LevelRange,
) -> mvcc::Result<(i64, u32)> {
    let mut tables = WriteTables::open(transaction)?;
    match data {
        SnapshotData::Received(received) => {
            read_file(&mut tables, received.into_file(), supported)?
        }
        SnapshotData::View(view) => copy(&mut tables, &view)?,
    }
    store_position(&mut tables, snapshot_meta)?;
    if let Some(owner) = owner {
        meta::set(&mut tables.meta, OWNER, &owner)?;
    }
    Ok((tables.revision(), mvcc::level(&tables)?))
}

/// Stores the last log entry and the membership of a snapshot.
fn store_position(tables: &mut WriteTables<'_>, snapshot_meta: &SnapshotMeta) -> mvcc::Result<()> {
    meta::set(&mut tables.meta, meta::APPLIED, &snapshot_meta.last_log_id)?;
    meta::set(&mut tables.meta, meta::MEMBERSHIP, &snapshot_meta.last_membership)?;
    meta::set(&mut tables.meta, meta::SNAPSHOT, &true)
}

fn copy(tables: &mut WriteTables<'_>, view: &ReadTables) -> mvcc::Result<()> {
    tables.restore_revision(view.revision(), view.compacted())?;
    tables.set_level(mvcc::level(view)?)?;
    for (id, ttl) in mvcc::leases(view)? {
        tables.restore_lease(id, ttl)?;
    }
    for row in view.revisions().iter()? {
        let (position, event) = row?;
        let (revision, event_index) = position.value();
        tables.restore_event(revision, event_index, Bytes::copy_from_slice(event.value()))?;
    }
    Ok(())
}

fn read_file(
    tables: &mut WriteTables<'_>,
    mut file: File,
    supported: LevelRange,
) -> mvcc::Result<()> {
    file.rewind()?;
    read_records(tables, &mut file, supported)
}

/// Methods that create the state machine of a new quorum from a backup or old data, before any
/// service uses the state machine.
impl State {
    /// Replaces the state machine with the records from the file's current position. Then adds
    /// `bump` to the revision. Returns the new revision, and the keys that were deleted with their
    /// leases.
    ///
    /// # Errors
    /// The records are damaged, or the storage failed.
    pub fn restore_backup(
        &self,
        snapshot_meta: &SnapshotMeta,
        records: &mut File,
        bump: i64,
    ) -> mvcc::Result<(i64, Vec<Bytes>)> {
        let mut transaction = self.begin_write()?;
        transaction.set_quick_repair(true);
        clear(&transaction)?;
        let mut tables = WriteTables::open(&transaction)?;
        read_records(&mut tables, records, self.cluster_level.own_levels())?;
        store_position(&mut tables, snapshot_meta)?;
        drop(tables);
        let mut writer = Writer::open(&transaction)?;
        let (revision, leased_keys) = writer.bump_revisions(bump)?;
        writer.finish()?;
        transaction.commit()?;
        self.raise_level(mvcc::level(&self.read()?)?);
        self.set_progress(Progress { applied: snapshot_meta.last_log_id, revision });
        Ok((revision, leased_keys))
    }

    /// Applies log entries and flushes them.
    ///
    /// # Errors
    /// The storage failed, or this version cannot decode an entry.
    pub fn replay(&self, entries: Vec<Entry>) -> mvcc::Result<()> {
        self.apply(DecodedEntries::decode(entries, self.cluster_level.own_levels())?)?;
        self.flush()
    }
}
