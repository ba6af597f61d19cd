//! Copies the state machine into a new file, for a defragmentation: a database file does not shrink
//! by itself.

use super::tables::{CURRENT, HISTORY, LEASE_KEYS, LEASES, META, REVISIONS, ReadTables};
use super::{MvccError, Result};
use redb::{
    Database, Key, ReadOnlyTable, ReadableTable, ReadableTableMetadata, TableDefinition, Value,
    WriteTransaction,
};

/// Bytes that are copied in one transaction, which limits the amount of unflushed data.
const CHUNK_BYTES: usize = 4 * 1024 * 1024;
/// redb splits a full page into halves, so rows that are inserted in order leave all pages half
/// empty. Therefore the first pass copies 5 of every 9 rows, and the second pass fills the pages
/// with the other 4.
const FILL_PERIOD: usize = 9;
const FIRST_PASS_ROWS: usize = 5;

/// Bytes of the pages that contain data. Reads all pages.
///
/// # Errors
/// The storage failed.
pub fn used_bytes(tables: &ReadTables) -> Result<u64> {
    let bytes = [
        bytes_of(&tables.current)?,
        bytes_of(&tables.revisions)?,
        bytes_of(&tables.history)?,
        bytes_of(&tables.leases)?,
        bytes_of(&tables.lease_keys)?,
        bytes_of(&tables.meta)?,
    ];
    Ok(bytes.into_iter().sum())
}

fn bytes_of(table: &impl ReadableTableMetadata) -> Result<u64> {
    let stats = table.stats()?;
    Ok(stats.stored_bytes() + stats.metadata_bytes() + stats.fragmented_bytes())
}

/// Copies all tables into an empty database. Calls `check_running` between the transactions.
///
/// # Errors
/// The storage failed, or `check_running` returned an error.
pub fn copy<E: From<MvccError>>(
    from: &ReadTables,
    to: &Database,
    mut check_running: impl FnMut() -> Result<(), E>,
) -> Result<(), E> {
    copy_table(&from.current, CURRENT, to, &mut check_running)?;
    copy_table(&from.revisions, REVISIONS, to, &mut check_running)?;
    copy_table(&from.history, HISTORY, to, &mut check_running)?;
    copy_table(&from.leases, LEASES, to, &mut check_running)?;
    copy_table(&from.lease_keys, LEASE_KEYS, to, &mut check_running)?;
    copy_table(&from.meta, META, to, &mut check_running)
}

/// Replaces the table `meta` with the one in `from`.
///
/// # Errors
/// The storage failed.
pub fn copy_meta(from: &ReadTables, to: &WriteTransaction) -> Result<()> {
    let mut meta = to.open_table(META)?;
    meta.retain(|_, _| false)?;
    for row in from.meta.iter()? {
        let (name, value) = row?;
        meta.insert(name.value(), value.value())?;
    }
    Ok(())
}

fn copy_table<K: Key + 'static, V: Value + 'static, E: From<MvccError>>(
    from: &ReadOnlyTable<K, V>,
    definition: TableDefinition<'static, K, V>,
    to: &Database,
    check_running: &mut impl FnMut() -> Result<(), E>,
) -> Result<(), E> {
    for is_first_pass in [true, false] {
        let rows = from.iter().map_err(MvccError::from)?.enumerate();
        let mut rows = rows
            .filter(|(n, _)| (n % FILL_PERIOD < FIRST_PASS_ROWS) == is_first_pass)
            .map(|(_, row)| row);
        check_running()?;
        while copy_chunk(&mut rows, definition, to)? {
            check_running()?;
        }
    }
    Ok(())
}

/// Copies about [`CHUNK_BYTES`] of `rows` in one transaction. Returns false once `rows` has ended.
fn copy_chunk<'r, K: Key + 'static, V: Value + 'static>(
    rows: &mut impl Iterator<
        Item = std::result::Result<
            (redb::AccessGuard<'r, K>, redb::AccessGuard<'r, V>),
            redb::StorageError,
        >,
    >,
    definition: TableDefinition<'static, K, V>,
    to: &Database,
) -> Result<bool> {
    let transaction = to.begin_write()?;
    let mut bytes = 0;
    {
        let mut table = transaction.open_table(definition)?;
        while bytes < CHUNK_BYTES {
            let Some(row) = rows.next() else { break };
            let (key, value) = row?;
            let (key, value) = (key.value(), value.value());
            bytes += K::as_bytes(&key).as_ref().len() + V::as_bytes(&value).as_ref().len();
            table.insert(key, value)?;
        }
    }
    transaction.commit()?;
    Ok(bytes >= CHUNK_BYTES)
}
