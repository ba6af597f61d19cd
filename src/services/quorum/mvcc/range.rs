use super::tables::Tables;
use super::{Interval, MvccError, Result};
use crate::commands::Refusal;
use bytes::Bytes;
use mesoform_etcd::pb::{
    Event, EventType, KeyValue, RangeRequest, RangeResponse, ResponseHeader, SortOrder, SortTarget,
};
use prost::Message;
use redb::ReadableTable;
use std::cmp::Ordering;
use std::ops::Bound;

/// The `limit` argument of [`read`] that reads all keys.
const NO_LIMIT: usize = 0;

/// The result of a read at one revision.
struct RangeResult {
    kvs: Vec<KeyValue>,
    /// The number of keys in the interval, without the limit.
    count: i64,
}

/// Answers a range request like etcd. The header contains only the revision.
pub fn range(tables: &impl Tables, request: &RangeRequest) -> Result<RangeResponse> {
    let newest = tables.revision();
    check_revision(tables, request.revision)?;
    let at = if request.revision <= 0 { newest } else { request.revision };
    let interval = Interval::new(&request.key, &request.range_end);
    let mut found = read(tables, &interval, at, fetch_limit(request), request.count_only)?;
    filter(&mut found.kvs, request);
    sort(&mut found.kvs, request);
    let limit = usize::try_from(request.limit).unwrap_or(0);
    let more = limit > 0 && found.kvs.len() > limit;
    if more {
        found.kvs.truncate(limit);
    }
    if request.keys_only {
        found.kvs.iter_mut().for_each(|kv| kv.value = Bytes::new());
    }
    let header = Some(ResponseHeader { revision: newest, ..Default::default() });
    Ok(RangeResponse { header, kvs: found.kvs, more, count: found.count })
}

/// Checks that the state at `revision` can be read.
pub(super) fn check_revision(tables: &impl Tables, revision: i64) -> Result<()> {
    if revision > tables.revision() {
        return Err(Refusal::FutureRevision.into());
    }
    if revision > 0 && revision < tables.compacted() {
        return Err(Refusal::Compacted.into());
    }
    Ok(())
}

/// The current version of `key`.
pub(super) fn get(tables: &impl Tables, key: &[u8]) -> Result<Option<KeyValue>> {
    let value = tables.current().get(key)?;
    value.map(|value| KeyValue::decode(value.value())).transpose().map_err(Into::into)
}

/// The current keys in `interval`, in order.
pub(super) fn read_interval(tables: &impl Tables, interval: &Interval) -> Result<Vec<KeyValue>> {
    let count_only = false;
    Ok(read(tables, interval, tables.revision(), NO_LIMIT, count_only)?.kvs)
}

/// The number of keys to read for a request: one more than its limit, which shows whether there are
/// more. Returns [`NO_LIMIT`] if the keys must be filtered or sorted, or if the request has no
/// limit.
fn fetch_limit(request: &RangeRequest) -> usize {
    let filtered = request.min_mod_revision != 0
        || request.max_mod_revision != 0
        || request.min_create_revision != 0
        || request.max_create_revision != 0;
    // Like in etcd, a request with a sort target but no order is limited before it is sorted.
    if filtered || request.sort_order() != SortOrder::None {
        return NO_LIMIT;
    }
    usize::try_from(request.limit).unwrap_or(0).saturating_add(usize::from(request.limit > 0))
}

/// Reads the keys in `interval` as they were at the revision `at`.
fn read(
    tables: &impl Tables,
    interval: &Interval,
    at: i64,
    limit: usize,
    count_only: bool,
) -> Result<RangeResult> {
    let mut found = RangeResult { kvs: Vec::new(), count: 0 };
    if interval.is_empty() {
        return Ok(found);
    }
    let needs_more =
        |found: &RangeResult| !count_only && (limit == NO_LIMIT || found.kvs.len() < limit);
    if at == tables.revision() {
        read_newest(tables, interval, &mut found, needs_more)?;
    } else {
        read_past_revision(tables, interval, at, &mut found, needs_more)?;
    }
    Ok(found)
}

fn read_newest(
    tables: &impl Tables,
    interval: &Interval,
    found: &mut RangeResult,
    needs_more: impl Fn(&RangeResult) -> bool,
) -> Result<()> {
    if let Some(key) = interval.single_key() {
        if let Some(kv) = get(tables, key)? {
            found.count = 1;
            if needs_more(found) {
                found.kvs.push(kv);
            }
        }
        return Ok(());
    }
    let upper = interval.end().map_or(Bound::Unbounded, Bound::Excluded);
    for row in tables.current().range((Bound::Included(interval.start()), upper))? {
        let (_, value) = row?;
        found.count += 1;
        if needs_more(found) {
            found.kvs.push(KeyValue::decode(value.value())?);
        }
    }
    Ok(())
}

/// Reads the keys at the earlier revision `at`.
fn read_past_revision(
    tables: &impl Tables,
    interval: &Interval,
    at: i64,
    found: &mut RangeResult,
    needs_more: impl Fn(&RangeResult) -> bool,
) -> Result<()> {
    let at = at.unsigned_abs();
    let lower = Bound::Included((interval.start(), 0));
    let upper = match (interval.single_key(), interval.end()) {
        (Some(key), _) => Bound::Included((key.as_ref(), at)),
        (None, Some(end)) => Bound::Excluded((end, 0)),
        (None, None) => Bound::Unbounded,
    };
    // The current key's last event up to `at`, as (key, revision, event index). It is added to the result when the
    // loop reaches the next key.
    let mut last: Option<(Vec<u8>, u64, u32)> = None;
    let add_event = |last: Option<(Vec<u8>, u64, u32)>, found: &mut RangeResult| -> Result<()> {
        let Some((_, revision, event_index)) = last else { return Ok(()) };
        let event = event_at(tables, revision, event_index)?;
        if event.r#type() == EventType::Put {
            found.count += 1;
            if needs_more(found) {
                found.kvs.extend(event.kv);
            }
        }
        Ok(())
    };
    for row in tables.history().range((lower, upper))? {
        let (key, event_index) = row?;
        let (key, revision) = key.value();
        if last.as_ref().is_some_and(|(last, ..)| last != key) {
            add_event(last.take(), found)?;
        }
        if revision <= at {
            last = Some((key.to_vec(), revision, event_index.value()));
        }
    }
    add_event(last, found)
}

/// The event with this index in a revision.
pub(super) fn event_at(tables: &impl Tables, revision: u64, event_index: u32) -> Result<Event> {
    let event = tables.revisions().get((revision, event_index))?;
    let event = event.ok_or_else(|| {
        MvccError::Damaged(format!("revision {revision}/{event_index} is missing"))
    })?;
    Ok(Event::decode(event.value())?)
}

fn filter(kvs: &mut Vec<KeyValue>, request: &RangeRequest) {
    let keep =
        |value: i64, min: i64, max: i64| (min == 0 || value >= min) && (max == 0 || value <= max);
    kvs.retain(|kv| {
        keep(kv.mod_revision, request.min_mod_revision, request.max_mod_revision)
            && keep(kv.create_revision, request.min_create_revision, request.max_create_revision)
    });
}

fn sort(kvs: &mut [KeyValue], request: &RangeRequest) {
    let target = request.sort_target();
    let order = match request.sort_order() {
        // Like etcd, sorts in ascending order if the request names only a target. Keys are sorted already.
        SortOrder::None if target != SortTarget::Key => SortOrder::Ascend,
        order => order,
    };
    let compare = |a: &KeyValue, b: &KeyValue| -> Ordering {
        match target {
            SortTarget::Key => a.key.cmp(&b.key),
            SortTarget::Version => a.version.cmp(&b.version),
            SortTarget::Create => a.create_revision.cmp(&b.create_revision),
            SortTarget::Mod => a.mod_revision.cmp(&b.mod_revision),
            SortTarget::Value => a.value.cmp(&b.value),
        }
    };
    match order {
        SortOrder::None => {}
        SortOrder::Ascend => kvs.sort_by(compare),
        SortOrder::Descend => kvs.sort_by(|a, b| compare(b, a)),
    }
}
