//! Recognises the files of databases.

use super::inode::Kind;
use super::walk::{Entry, read_at, walk};
use mesoform_api::Timestamp;
use mesoform_streams::transfer::{MYSQL_FILES, POSTGRES_FILES};
use std::io;
use std::path::{Path, PathBuf};

/// The kernel's clock for files is behind by up to one tick.
const TICK_MILLIS: i64 = 20;
/// Of PostgreSQL, InnoDB, LMDB, LevelDB, RocksDB and MongoDB. Each commit changes one of these files, or a file in these folders.
const NAME_PREFIXES: [&str; 7] =
    ["pg_wal", "pg_xlog", "ib_logfile", "#ib_redo", "data.mdb", "MANIFEST-", "WiredTiger"];
/// With their offsets: of SQLite, of its log in both byte orders, and of bbolt.
const SIGNATURES: [(usize, &[u8]); 4] = [
    (0, b"SQLite format 3\0"),
    (0, &[0x37, 0x7f, 0x06, 0x82]),
    (0, &[0x37, 0x7f, 0x06, 0x83]),
    (16, &[0xed, 0xda, 0x0c, 0xed]),
];

/// The name of a database's file that has changed since `time`.
pub fn changed_since(volume: &Path, time: Timestamp) -> io::Result<Option<PathBuf>> {
    let mut found = None;
    walk(volume, &mut |entry| {
        let (seconds, nanos) = entry.status.changed;
        let millis = seconds.saturating_mul(1000).saturating_add(i64::from(nanos / 1_000_000));
        let has_changed = entry.status.kind == Kind::File && millis >= time.millis() - TICK_MILLIS;
        if found.is_none() && has_changed && is_of_database(entry)? {
            found = Some(entry.name.components().skip(1).collect());
        }
        Ok(())
    })?;
    Ok(found)
}

/// [`POSTGRES_FILES`] or [`MYSQL_FILES`], if the volume has the data of such a server.
pub fn server_in(volume: &Path) -> io::Result<Option<&'static str>> {
    let mut found = None;
    walk(volume, &mut |entry| {
        if entry.name.ends_with("global/pg_control") {
            found = Some(POSTGRES_FILES);
        } else if entry.name.ends_with("ibdata1") {
            found = Some(MYSQL_FILES);
        }
        Ok(())
    })?;
    Ok(found)
}

fn is_of_database(entry: &Entry<'_>) -> io::Result<bool> {
    let has_prefix = |part: &str| NAME_PREFIXES.iter().any(|prefix| part.starts_with(prefix));
    if entry.name.iter().filter_map(|part| part.to_str()).any(has_prefix) {
        return Ok(true);
    }
    let Some((_, Some(file))) = entry.read()? else { return Ok(false) };
    let mut start = [0; 32];
    read_at(&file, &mut start, 0)?;
    Ok(SIGNATURES.iter().any(|(offset, signature)| start[*offset..].starts_with(signature)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_changed_file_of_a_database_is_reported() {
        let volume = tempfile::tempdir().unwrap();
        let (before, write) = (Timestamp::now(), |name, content| {
            std::fs::write(volume.path().join(name), content).unwrap()
        });
        write("photo.db", "JFIF");
        assert_eq!(changed_since(volume.path(), before).unwrap(), None);
        write("state", "SQLite format 3\0 and pages");
        assert_eq!(changed_since(volume.path(), before).unwrap(), Some("state".into()));
        assert_eq!(changed_since(volume.path(), before.plus_millis(60_000)).unwrap(), None);
    }
}
