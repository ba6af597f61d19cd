//! Atomic changes that are too large for a transaction of the quorum (the key-value store).
//!
//! All operations are first written to the journal, and then committed by writing a marker in one
//! transaction. After that they are applied, and the journal is deleted. A newly elected scheduler
//! replays a committed journal before it reads the records, and deletes an uncommitted one. The
//! marker is stored under the deployments' key prefix, but is not a deployment. Schedulers of
//! versions without a journal cannot decode it, so they refuse to lead while a change is
//! incomplete.

use super::Store;
use super::batch::split;
use crate::core::Op;
use crate::records::{self, DEPLOYMENTS, JOURNAL, Record};
use mesoform_coordination::WriteError;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Maximum size of the operations in an entry, in bytes. The values are JSON themselves, so their
/// quotes are escaped in the entry, which may double the size.
const ENTRY_BYTES: usize = 256 * 1024;

/// The key of the marker. No deployment can have this key.
fn marker_key() -> String {
    format!("{DEPLOYMENTS}~journal")
}

/// The key of a journal entry. The number is zero-padded, so that keys sort numerically.
fn entry_key(number: usize) -> String {
    format!("{JOURNAL}{number:06}")
}

/// A part of the operations of a change.
#[derive(Debug, Serialize, Deserialize)]
struct Entry(Vec<Op>);

impl Record for Entry {}

/// The commit marker of the journal.
#[derive(Debug, Serialize, Deserialize)]
struct Marker {
    /// The number of entries in the journal.
    entries: usize,
}

impl Record for Marker {
    /// Versions of mesoform without journals cannot read this format, and refuse to lead.
    fn format(&self) -> u32 {
        2
    }
}

/// Why the journal of an earlier leader cannot be completed.
#[derive(Debug, Error)]
pub enum JournalError {
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("the record {key} in the quorum {cause}")]
    Unreadable { key: String, cause: String },
    #[error("{missing} entries of {JOURNAL} are missing in the quorum; restore a backup")]
    Incomplete { missing: usize },
}

/// Applies all of `ops` or none.
/// # Errors
/// As for [`Store::write`]. Errors after the marker is written become [`WriteError::Unknown`], since
/// the next leader completes the change.
pub async fn write<S: Store>(store: &S, ops: Vec<Op>) -> Result<(), WriteError> {
    let mut entries = Vec::new();
    let (mut entry, mut bytes) = (Vec::new(), 0);
    for op in &ops {
        if bytes + op.size() > ENTRY_BYTES && !entry.is_empty() {
            entries.push(Entry(std::mem::take(&mut entry)));
            bytes = 0;
        }
        bytes += op.size();
        entry.push(op.clone());
    }
    entries.push(Entry(entry));
    for (number, entry) in entries.iter().enumerate() {
        let put = Op::Put { key: entry_key(number), value: records::encode(entry) };
        let result = store.write(vec![put]).await;
        // Without the marker, the entries have no effect: even if the write may have succeeded,
        // nothing was changed.
        result.map_err(|error| match error {
            WriteError::Unknown { cause } => WriteError::Unavailable { cause },
            other => other,
        })?;
    }
    let marker = Marker { entries: entries.len() };
    store.write(vec![Op::Put { key: marker_key(), value: records::encode(&marker) }]).await?;
    finish(store, ops).await.map_err(|error| WriteError::Unknown { cause: error.to_string() })
}

/// Applies the operations of a committed journal, and deletes the journal.
async fn finish<S: Store>(store: &S, ops: Vec<Op>) -> Result<(), WriteError> {
    for part in split(ops) {
        store.write(part).await?;
    }
    let journal = Op::DeletePrefix { prefix: JOURNAL.to_owned() };
    store.write(vec![Op::Delete { key: marker_key() }, journal]).await
}

/// Completes the change of an earlier leader. `records` are all keys and values. Returns whether
/// the records have changed and must be read again.
/// # Errors
/// The journal cannot be read, or a write fails.
pub async fn recover<S: Store>(store: &S, records: &[(&str, &[u8])]) -> Result<bool, JournalError> {
    let unreadable = |key: &str| {
        let key = key.to_owned();
        move |cause| JournalError::Unreadable { key, cause }
    };
    let mut entries: Vec<_> = records.iter().filter(|(key, _)| key.starts_with(JOURNAL)).collect();
    let marker = marker_key();
    let Some((_, value)) = records.iter().find(|(key, _)| *key == marker) else {
        if !entries.is_empty() {
            let journal = Op::DeletePrefix { prefix: JOURNAL.to_owned() };
            store.write(vec![journal]).await?;
        }
        return Ok(false);
    };
    let Marker { entries: count } = records::decode(value).map_err(unreadable(&marker))?;
    // Entries with higher numbers are left over from a larger change that failed before its marker
    // was written.
    let end = entry_key(count);
    entries.retain(|(key, _)| *key < end.as_str());
    if entries.len() < count {
        return Err(JournalError::Incomplete { missing: count - entries.len() });
    }
    let mut ops = Vec::new();
    for (key, value) in entries {
        let Entry(part) = records::decode(value).map_err(unreadable(key))?;
        ops.extend(part);
    }
    finish(store, ops).await?;
    Ok(true)
}
