//! Opens a voter's databases and verifies their checksums.

use crate::error::{QuorumError, Result};
use redb::{Database, ReadableDatabase, ReadableTable as _, TableDefinition, TableError};
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Once;

/// The metadata table, which exists in both the log's database and the state machine's database.
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
pub const OWNER: &str = "owner";
/// Files above this size are compacted when they are opened, if most of the file is unused.
const MIN_BYTES_TO_COMPACT: u64 = 64 * 1024 * 1024;

/// The owner of a database, stored in it, so that a file from another data directory is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    pub cluster: String,
    pub node_id: u64,
}

/// Opens the database at `path`, or creates it. Verifies the checksums of the whole file, so that damaged data
/// are neither used nor sent to other voters.
///
/// # Errors
/// The file is damaged, in use, or cannot be written.
pub fn open(path: &Path, cache_bytes: usize) -> Result<Database> {
    let open_result = catch_panic(path, || {
        let mut database = open_unverified(path, cache_bytes).map_err(|e| e.to_string())?;
        if !database.check_integrity().map_err(|e| e.to_string())? {
            return Err("its checksums do not match".to_owned());
        }
        shrink(path, &mut database)?;
        Ok(database)
    });
    open_result.map_err(|cause| QuorumError::Database { path: path.to_owned(), cause })
}

thread_local! {
    /// The database that this thread is opening.
    static OPENING: RefCell<Option<PathBuf>> = const { RefCell::new(None) };
}

/// Converts a panic to an error, since redb panics on some kinds of corruption. With `panic = "abort"`, the error
/// is logged instead.
fn catch_panic<T>(
    path: &Path,
    work: impl FnOnce() -> std::result::Result<T, String>,
) -> std::result::Result<T, String> {
    static HOOK: Once = Once::new();
    if cfg!(panic = "abort") {
        HOOK.call_once(install_panic_hook);
    }
    OPENING.set(Some(path.to_owned()));
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
    OPENING.set(None);
    result.unwrap_or_else(|_| Err("it is damaged".to_owned()))
}

/// Installs a panic hook that logs a panic of a thread that is opening a database as damage to that
/// database. The hook applies to the whole process, so it passes all other panics to the previous
/// hook.
fn install_panic_hook() {
    let earlier_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| match damage_error(panic) {
        Some(error) => tracing::error!("{error}"),
        None => earlier_hook(panic),
    }));
}

/// Converts a panic to an error for the database that this thread is opening. `None` if the thread
/// is not opening a database.
fn damage_error(panic: &dyn Display) -> Option<QuorumError> {
    let path = OPENING.try_with(|path| path.borrow().clone()).ok()??;
    Some(QuorumError::Database { path, cause: format!("it is damaged ({panic})") })
}

/// Like [`open`], but without verification.
///
/// # Errors
/// The file is damaged, in use, or cannot be written.
pub fn open_unverified(
    path: &Path,
    cache_bytes: usize,
) -> std::result::Result<Database, redb::DatabaseError> {
    let mut builder = redb::Builder::new();
    builder.set_cache_size(cache_bytes);
    // The simulated disk can lose writes in a power cut.
    #[cfg(test)]
    if let Some(file) = crate::simulation::open_file(path) {
        return builder.create_with_backend(file);
    }
    builder.create(path)
}

/// Compacts the file if it is large and mostly unused.
fn shrink(path: &Path, database: &mut Database) -> std::result::Result<(), String> {
    let size = std::fs::metadata(path).map_or(0, |file| file.len());
    if size < MIN_BYTES_TO_COMPACT {
        return Ok(());
    }
    let transaction = database.begin_write().map_err(|e| e.to_string())?;
    let used = transaction.stats().map(|stats| stats.allocated_pages() * stats.page_size() as u64);
    transaction.abort().map_err(|e| e.to_string())?;
    if used.map_err(|e| e.to_string())? > size / 2 {
        return Ok(());
    }
    database.compact(redb::CompactionMode::Balanced).map_err(|e| e.to_string())?;
    let compacted_size = std::fs::metadata(path).map_or(0, |file| file.len());
    tracing::info!(
        path = %path.display(),
        from = size,
        to = compacted_size,
        "compacted a database (sizes in bytes)"
    );
    Ok(())
}

/// Stores `owner` in a new database, or checks that an existing database belongs to `owner`.
///
/// # Errors
/// The database belongs to another voter, or cannot be read or written.
pub fn set_or_check_owner(database: &Database, path: &Path, owner: &Owner) -> Result<()> {
    let fail = |cause: String| QuorumError::Database { path: path.to_owned(), cause };
    match read_owner(database).map_err(fail)? {
        Some(found) if found == *owner => Ok(()),
        Some(found) if found.cluster != owner.cluster => Err(QuorumError::OtherCluster {
            path: path.to_owned(),
            found: found.cluster,
            wanted: owner.cluster.clone(),
        }),
        Some(found) => Err(QuorumError::OtherOwner {
            path: path.to_owned(),
            found: found.node_id,
            wanted: owner.node_id,
        }),
        None => write_owner(database, owner).map_err(|e| fail(e.to_string())),
    }
}

fn read_owner(database: &Database) -> std::result::Result<Option<Owner>, String> {
    let read = database.begin_read().map_err(|e| e.to_string())?;
    let meta = match read.open_table(META) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(None),
        table => table.map_err(|e| e.to_string())?,
    };
    let Some(json) = meta.get(OWNER).map_err(|e| e.to_string())? else { return Ok(None) };
    serde_json::from_slice(json.value()).map(Some).map_err(|e| format!("{OWNER}: {e}"))
}

fn write_owner(database: &Database, owner: &Owner) -> std::result::Result<(), redb::Error> {
    let json = serde_json::to_vec(owner).map_err(std::io::Error::from)?;
    let mut write = database.begin_write()?;
    write.set_quick_repair(true);
    write.open_table(META)?.insert(OWNER, json.as_slice())?;
    write.commit()?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS: TableDefinition<u64, &[u8]> = TableDefinition::new("rows");
    const COUNT: u64 = 300;

    /// Creates a database with all rows.
    fn create_filled(dir: &Path) -> PathBuf {
        let path = dir.join("a.redb");
        let database = open(&path, 1 << 20).unwrap();
        for half in [0..COUNT / 2, COUNT / 2..COUNT] {
            let write = database.begin_write().unwrap();
            let mut table = write.open_table(ROWS).unwrap();
            for row in half {
                table.insert(row, [7; 100].as_slice()).unwrap();
            }
            drop(table);
            write.commit().unwrap();
        }
        path
    }

    /// Counts the correct rows.
    fn count_rows(path: &Path) -> std::result::Result<u64, String> {
        let database = open(path, 1 << 20).map_err(|e| e.to_string())?;
        let read = database.begin_read().map_err(|e| e.to_string())?;
        let table = read.open_table(ROWS).map_err(|e| e.to_string())?;
        Ok((0..COUNT)
            .filter(|row| table.get(row).unwrap().is_some_and(|value| value.value() == [7; 100]))
            .count() as u64)
    }

    #[test]
    fn flipped_bit_is_detected_or_harmless() {
        let dir = tempfile::tempdir().unwrap();
        let good = std::fs::read(create_filled(dir.path())).unwrap();
        let flipped = dir.path().join("b.redb");
        let mut refused = 0;
        let positions = (0..512).step_by(3).chain((512..good.len()).step_by(4_099));
        for position in positions {
            let mut bytes = good.clone();
            bytes[position] ^= 1 << (position % 8);
            std::fs::write(&flipped, bytes).unwrap();
            match count_rows(&flipped) {
                Ok(rows) => assert_eq!(rows, COUNT, "byte {position}: rows are lost"),
                Err(cause) => {
                    refused += 1;
                    assert!(cause.contains("b.redb"), "{cause}");
                }
            }
        }
        assert!(refused > 20, "{refused} were refused");
    }

    #[test]
    fn only_panics_of_the_opening_thread_are_reported_as_damage() {
        let message = || damage_error(&"panic").map(|error| error.to_string());
        let open_result = catch_panic(Path::new("a.redb"), || {
            let of_other_thread = std::thread::spawn(message).join().unwrap();
            Ok((message(), of_other_thread))
        });
        let (of_this_thread, of_other_thread) = open_result.unwrap();
        let of_this_thread = of_this_thread.unwrap();
        assert!(of_this_thread.contains("a.redb"), "{of_this_thread}");
        assert_eq!((of_other_thread, message()), (None, None));
    }

    #[test]
    fn truncated_file_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let good = std::fs::read(create_filled(dir.path())).unwrap();
        let truncated = dir.path().join("b.redb");
        for length in [1, 100, 4096, good.len() / 2, good.len() - 4096, good.len() - 1] {
            std::fs::write(&truncated, &good[..length]).unwrap();
            assert!(count_rows(&truncated).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn a_database_has_one_owner() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.redb");
        let database = open(&path, 1 << 20).unwrap();
        let owner = Owner { cluster: "c".to_owned(), node_id: 7 };
        set_or_check_owner(&database, &path, &owner).unwrap();
        set_or_check_owner(&database, &path, &owner).unwrap();
        let other = Owner { node_id: 8, ..owner.clone() };
        let error = set_or_check_owner(&database, &path, &other).unwrap_err();
        assert!(matches!(error, QuorumError::OtherOwner { found: 7, wanted: 8, .. }), "{error}");
        let other = Owner { cluster: "d".to_owned(), ..owner };
        let error = set_or_check_owner(&database, &path, &other).unwrap_err();
        assert!(matches!(error, QuorumError::OtherCluster { .. }), "{error}");
    }

    #[test]
    fn mostly_unused_file_is_compacted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.redb");
        let database = open(&path, 1 << 20).unwrap();
        let write = database.begin_write().unwrap();
        for row in 0..100 {
            write.open_table(ROWS).unwrap().insert(row, vec![7; 1 << 20].as_slice()).unwrap();
        }
        write.commit().unwrap();
        let write = database.begin_write().unwrap();
        write.open_table(ROWS).unwrap().retain(|_, _| false).unwrap();
        write.open_table(ROWS).unwrap().insert(1, [7; 100].as_slice()).unwrap();
        write.commit().unwrap();
        drop(database);
        drop(open(&path, 1 << 20).unwrap());
        let size = std::fs::metadata(&path).unwrap().len();
        assert!(size < MIN_BYTES_TO_COMPACT / 2, "{size} bytes");
        assert_eq!(count_rows(&path).unwrap(), 1);
    }
}
