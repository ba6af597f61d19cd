use super::tables::Tables;
use super::{Result, range};
use crate::commands::Refusal;
use redb::ReadableTable;
use sha2::{Digest, Sha256};

/// A hash of all events up to a revision (0: the newest). It is equal on voters with the same events and the
/// same last compaction. It differs from etcd's hash.
///
/// # Errors
/// The revision is compacted or in the future, or the storage failed.
pub fn hash_history(tables: &impl Tables, revision: i64) -> Result<u32> {
    range::check_revision(tables, revision)?;
    // Like etcd 3.4, refuse the revision of the last compaction, since its events are not complete.
    if revision > 0 && revision <= tables.compacted() {
        return Err(Refusal::Compacted.into());
    }
    let upto = if revision <= 0 { tables.revision() } else { revision };
    let mut hash = Sha256::new();
    for row in tables.revisions().range(..=(upto.unsigned_abs(), u32::MAX))? {
        let (position, event) = row?;
        let (revision, event_index) = position.value();
        hash.update(revision.to_be_bytes());
        hash.update(event_index.to_be_bytes());
        hash.update(length(event.value()));
        hash.update(event.value());
    }
    Ok(first_four_bytes(hash))
}

/// A hash of the whole state machine, including the leases.
///
/// # Errors
/// The storage failed.
pub fn hash_all(tables: &impl Tables) -> Result<u32> {
    let mut hash = Sha256::new();
    hash.update(hash_history(tables, 0)?.to_be_bytes());
    hash.update(tables.compacted().to_be_bytes());
    for (id, ttl) in super::leases(tables)? {
        hash.update(id.to_be_bytes());
        hash.update(ttl.to_be_bytes());
        for key in super::keys_of_lease(tables, id)? {
            hash.update(length(&key));
            hash.update(key.as_ref());
        }
    }
    Ok(first_four_bytes(hash))
}

fn length(bytes: &[u8]) -> [u8; 8] {
    (bytes.len() as u64).to_be_bytes()
}

fn first_four_bytes(hash: Sha256) -> u32 {
    hash.finalize().iter().take(4).fold(0, |short, byte| short << 8 | u32::from(*byte))
}
