//! The table `meta`: named values, most of them as JSON.

use super::tables::ByteSlice;
use super::{MvccError, Result};
use redb::{ReadableTable, Table};
use serde::Serialize;
use serde::de::DeserializeOwned;

const REVISION: &str = "revision";
const COMPACTED: &str = "compacted";
/// The id of the last applied log entry.
pub const APPLIED: &str = "applied";
/// The last applied membership.
pub const MEMBERSHIP: &str = "membership";
/// Set once a snapshot was created, since the log may then be purged.
pub const SNAPSHOT: &str = "snapshot";

/// The revision of an empty store, like in etcd.
const FIRST_REVISION: i64 = 1;
/// The compacted revision before the first compaction. It is below 0, since etcd allows a
/// compaction at revision 0.
const NEVER_COMPACTED: i64 = -1;

type MetaTable<'t> = Table<'t, &'static str, ByteSlice>;

pub(super) fn revision(meta: &impl ReadableTable<&'static str, ByteSlice>) -> Result<i64> {
    Ok(number(meta, REVISION)?.unwrap_or(FIRST_REVISION))
}

pub(super) fn compacted(meta: &impl ReadableTable<&'static str, ByteSlice>) -> Result<i64> {
    Ok(number(meta, COMPACTED)?.unwrap_or(NEVER_COMPACTED))
}

pub(super) fn set_revision(meta: &mut MetaTable<'_>, revision: i64) -> Result<()> {
    meta.insert(REVISION, revision.to_le_bytes().as_slice())?;
    Ok(())
}

pub(super) fn set_compacted(meta: &mut MetaTable<'_>, revision: i64) -> Result<()> {
    meta.insert(COMPACTED, revision.to_le_bytes().as_slice())?;
    Ok(())
}

/// Reads the JSON value `name`.
pub fn get<T: DeserializeOwned>(
    meta: &impl ReadableTable<&'static str, ByteSlice>,
    name: &str,
) -> Result<Option<T>> {
    let Some(value) = meta.get(name)? else { return Ok(None) };
    let value = serde_json::from_slice(value.value());
    value.map(Some).map_err(|e| MvccError::Damaged(format!("{name}: {e}")))
}

/// Writes the JSON value `name`.
pub fn set<T: Serialize>(meta: &mut MetaTable<'_>, name: &'static str, value: &T) -> Result<()> {
    let json = serde_json::to_vec(value).map_err(|e| MvccError::Damaged(format!("{name}: {e}")))?;
    meta.insert(name, json.as_slice())?;
    Ok(())
}

fn number(meta: &impl ReadableTable<&'static str, ByteSlice>, name: &str) -> Result<Option<i64>> {
    let Some(value) = meta.get(name)? else { return Ok(None) };
    let bytes = value.value().try_into();
    let bytes = bytes.map_err(|_| MvccError::Damaged(format!("{name} is not a number")))?;
    Ok(Some(i64::from_le_bytes(bytes)))
}
