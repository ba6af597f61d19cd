use super::tables::{Tables, WriteTables};
use super::{Result, Writer, keys_of_lease, leases, meta};
use crate::commands::command::Kind;
use crate::commands::{Command, Refusal};
use bytes::Bytes;
use mesoform_etcd::pb::{
    CompactionRequest, CompactionResponse, Event, EventType, LeaseRevokeRequest,
};
use prost::Message;
use redb::ReadableTable;

/// Removes the events that are needed only to read revisions before `request.revision`: versions of
/// a key that a later event up to that revision has replaced, and deletions before that revision.
///
/// Reads only the revisions since the last compaction. So the cost depends on their number, not on the size
/// of the store.
pub(super) fn compact(
    writer: &mut Writer<'_>,
    request: CompactionRequest,
) -> Result<CompactionResponse> {
    let tables = &mut writer.tables;
    if request.revision <= tables.compacted {
        return Err(Refusal::Compacted.into());
    }
    if request.revision > tables.revision {
        return Err(Refusal::FutureRevision.into());
    }
    for obsolete in find_obsolete(tables, request.revision)? {
        tables.revisions.remove((obsolete.revision, obsolete.event_index))?;
        if !obsolete.superseded_in_revision {
            tables.history.remove((obsolete.key.as_ref(), obsolete.revision))?;
        }
    }
    meta::set_compacted(&mut tables.meta, request.revision)?;
    tables.compacted = request.revision;
    Ok(CompactionResponse { header: writer.header() })
}

impl Writer<'_> {
    /// Adds `by` to the revision, revokes all leases, and compacts all earlier revisions. Returns
    /// the new revision, and the keys that were deleted with their leases.
    ///
    /// The leases must end, since a service that became the leader with a lease from before the restore must
    /// not remain the leader.
    ///
    /// # Errors
    /// The storage failed.
    pub fn bump_revisions(&mut self, by: i64) -> Result<(i64, Vec<Bytes>)> {
        self.tables.revision = self.tables.revision.saturating_add(by);
        meta::set_revision(&mut self.tables.meta, self.tables.revision)?;
        let mut leased_keys = Vec::new();
        for (id, _) in leases(&self.tables)? {
            leased_keys.extend(keys_of_lease(&self.tables, id)?);
            self.apply(&Command::from(Kind::LeaseRevoke(LeaseRevokeRequest { id })))?;
        }
        let revision = self.tables.revision;
        compact(self, CompactionRequest { revision, physical: true })?;
        Ok((revision, leased_keys))
    }
}

/// An event to remove.
struct ObsoleteEvent {
    key: Bytes,
    revision: u64,
    event_index: u32,
    /// The same revision contains a later event of the key, so the key's row in `history` stays.
    superseded_in_revision: bool,
}

fn find_obsolete(tables: &WriteTables<'_>, upto: i64) -> Result<Vec<ObsoleteEvent>> {
    let since = tables.compacted.max(0).unsigned_abs();
    let upto = upto.unsigned_abs();
    let mut obsolete = Vec::new();
    for row in tables.revisions.range((since, 0)..=(upto, u32::MAX))? {
        let (position, event) = row?;
        let (revision, event_index) = position.value();
        let event = Event::decode(event.value())?;
        let is_deletion = event.r#type() == EventType::Delete;
        let key = event.kv.map(|kv| kv.key).unwrap_or_default();
        let last_index_in_revision =
            tables.history.get((key.as_ref(), revision))?.map(|event_index| event_index.value());
        if last_index_in_revision != Some(event_index) {
            obsolete.push(ObsoleteEvent {
                key,
                revision,
                event_index,
                superseded_in_revision: true,
            });
            continue;
        }
        // For events at the revision `since`, the last compaction has already removed the
        // predecessors.
        if revision > since {
            obsolete.extend(predecessor(tables, &key, revision)?);
        }
        if is_deletion && revision < upto {
            obsolete.push(ObsoleteEvent {
                key,
                revision,
                event_index,
                superseded_in_revision: false,
            });
        }
    }
    Ok(obsolete)
}

/// The event of `key` before `revision`.
fn predecessor(
    tables: &WriteTables<'_>,
    key: &Bytes,
    revision: u64,
) -> Result<Option<ObsoleteEvent>> {
    let range = (key.as_ref(), 0)..(key.as_ref(), revision);
    let Some(row) = tables.history().range(range)?.next_back() else {
        return Ok(None);
    };
    let (position, event_index) = row?;
    let (_, revision) = position.value();
    let event_index = event_index.value();
    Ok(Some(ObsoleteEvent {
        key: key.clone(),
        revision,
        event_index,
        superseded_in_revision: false,
    }))
}
