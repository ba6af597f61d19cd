use super::range::event_at;
use super::tables::Tables;
use super::{Interval, Result};
use bytes::Bytes;
use mesoform_etcd::pb::{Event, EventType, KeyValue};
use prost::Message;
use redb::ReadableTable;

/// Reads the events from the revision `from` on whose keys match `wanted`. Stops at the end of a
/// revision once about `budget` bytes were read. Also returns the last revision that was read.
///
/// The caller must check that `from` is not compacted.
pub fn events_since(
    tables: &impl Tables,
    from: i64,
    budget: usize,
    wanted: impl Fn(&[u8]) -> bool,
) -> Result<(Vec<(i64, Event)>, i64)> {
    let mut events = Vec::new();
    let mut bytes_read = 0;
    let mut last = from - 1;
    for row in tables.revisions().range((from.max(0).unsigned_abs(), 0)..)? {
        let (position, event) = row?;
        let revision = position.value().0.cast_signed();
        if bytes_read >= budget && revision != last {
            return Ok((events, last));
        }
        last = revision;
        let size = event.value().len();
        let event = Event::decode(event.value())?;
        // Reading a skipped event takes time too, so it counts with a sixteenth of its size.
        bytes_read += if event.kv.as_ref().is_some_and(|kv| wanted(&kv.key)) {
            events.push((revision, event));
            size
        } else {
            size / 16
        };
    }
    Ok((events, tables.revision()))
}

/// Adds the previous version of the key to an event, unless a compaction has removed it.
pub fn with_previous(tables: &impl Tables, revision: i64, event: Event) -> Result<Event> {
    let key = event.kv.as_ref().map(|kv| kv.key.clone()).unwrap_or_default();
    Ok(Event { prev_kv: version_before(tables, &key, revision)?, ..event })
}

fn version_before(tables: &impl Tables, key: &Bytes, revision: i64) -> Result<Option<KeyValue>> {
    let range = (key.as_ref(), 0)..(key.as_ref(), revision.unsigned_abs());
    let Some(row) = tables.history().range(range)?.next_back() else {
        return Ok(None);
    };
    let (position, event_index) = row?;
    let event = event_at(tables, position.value().1, event_index.value())?;
    Ok(event.kv.filter(|_| event.r#type == EventType::Put as i32))
}

impl Interval {
    /// Whether the event's key is in this interval.
    pub fn matches(&self, event: &Event) -> bool {
        event.kv.as_ref().is_some_and(|kv| self.contains(&kv.key))
    }
}
