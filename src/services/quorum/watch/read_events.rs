//! Reads the next events for a watcher, from memory or from the database.

use super::event_buffer::{EventBuffer, Revision};
use super::watcher::Watcher;
use crate::blocking::blocking;
use crate::mvcc::{self, Tables, events_since, with_previous};
use crate::state_machine::State;
use mesoform_etcd::pb::Event;
use prost::Message;
use std::sync::Arc;
use tonic::Status;

/// Largest number of revisions that are read at once.
const MAX_REVISIONS_READ: usize = 1024;
/// Approximate limit for the events in one response.
const MAX_BYTES: usize = 512 * 1024;

/// The next update for a watcher.
#[derive(Debug, PartialEq)]
pub enum WatchUpdate {
    /// All matching events up to this revision, in order.
    Events(Vec<Event>, i64),
    /// The next events were removed by a compaction at this revision.
    Compacted(i64),
}

/// The last revisions that were read from the event buffer. Most watchers of a stream need the same ones.
pub struct RevisionCache<'b> {
    event_buffer: &'b EventBuffer,
    from: i64,
    revisions: Option<Vec<Revision>>,
}

impl<'b> RevisionCache<'b> {
    pub fn new(event_buffer: &'b EventBuffer) -> Self {
        Self { event_buffer, from: 0, revisions: None }
    }

    /// Returns at most [`MAX_REVISIONS_READ`] revisions, starting at `from`. Returns `None` if some
    /// of them are not in memory.
    fn since(&mut self, from: i64) -> Option<&[Revision]> {
        if self.revisions.is_none() || self.from != from {
            self.revisions = self.event_buffer.since(from, MAX_REVISIONS_READ);
            self.from = from;
        }
        self.revisions.as_deref()
    }
}

/// Reads the next complete revisions for `watcher` from memory. Returns `None` if they are only in
/// the database.
pub fn read_memory(cache: &mut RevisionCache<'_>, watcher: &Watcher) -> Option<WatchUpdate> {
    let revisions = cache.since(watcher.next_revision)?;
    let mut upto = watcher.next_revision - 1;
    let mut events = Vec::new();
    let mut bytes = 0;
    for (revision, all_events) in revisions {
        if bytes >= MAX_BYTES {
            return Some(WatchUpdate::Events(events, upto));
        }
        for event in all_events.iter().filter(|event| watcher.matches(event)) {
            let event = watcher.event_for_client(event);
            bytes += event.encoded_len();
            events.push(event);
        }
        upto = *revision;
    }
    Some(WatchUpdate::Events(events, upto))
}

/// Like [`read_memory`], but from the database.
///
/// # Errors
/// The storage failed.
pub async fn read_database(state: &Arc<State>, watcher: &Watcher) -> Result<WatchUpdate, Status> {
    let (state, watcher) = (state.clone(), watcher.clone());
    let read = blocking(move || from_database(&state, &watcher)).await;
    let read = read.map_err(|e| Status::internal(e.to_string()))?;
    read.map_err(|e| Status::internal(e.to_string()))
}

fn from_database(state: &State, watcher: &Watcher) -> mvcc::Result<WatchUpdate> {
    let tables = state.read()?;
    if watcher.next_revision < tables.compacted() {
        return Ok(WatchUpdate::Compacted(tables.compacted()));
    }
    let is_watched = |key: &[u8]| watcher.interval.contains(key);
    let (found, upto) = events_since(&tables, watcher.next_revision, MAX_BYTES, is_watched)?;
    let mut events = Vec::with_capacity(found.len());
    for (revision, event) in found.into_iter().filter(|(_, event)| watcher.matches(event)) {
        let with_prev = watcher.prev_kv;
        events.push(if with_prev { with_previous(&tables, revision, event)? } else { event });
    }
    Ok(WatchUpdate::Events(events, upto))
}
