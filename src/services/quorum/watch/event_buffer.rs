use mesoform_etcd::pb::Event;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// Limits for the events in memory.
const MAX_REVISIONS: usize = 16_384;
const MAX_BYTES: usize = 32 * 1024 * 1024;

/// The events of one revision.
pub type Revision = (i64, Arc<[Event]>);

/// The newest events in memory. Watchers read older ones from the database.
pub struct EventBuffer {
    ring: Mutex<Ring>,
    newest: watch::Sender<i64>,
}

struct Ring {
    revisions: VecDeque<Revision>,
    bytes: usize,
    /// All events from this revision on are in the buffer, and none of them is compacted.
    complete_from: i64,
}

impl EventBuffer {
    /// Creates an empty buffer for a state machine whose newest revision is `revision`.
    pub fn new(revision: i64) -> Self {
        let (newest, _) = watch::channel(revision);
        Self { ring: Mutex::new(Ring::empty(revision)), newest }
    }

    /// Adds new revisions, in order.
    pub fn publish(&self, revisions: Vec<Revision>) {
        let Some(newest) = revisions.last().map(|(revision, _)| *revision) else { return };
        let mut ring = self.ring();
        for revision in revisions {
            ring.push(revision);
        }
        drop(ring);
        self.newest.send_replace(newest);
    }

    /// Must be called when a snapshot has replaced the state machine, which is now at `revision`.
    pub fn reset(&self, revision: i64) {
        *self.ring() = Ring::empty(revision);
        self.newest.send_replace(revision);
    }

    /// Must be called after a compaction at `revision`. Earlier events are not served any more even
    /// if they are in the buffer, so that all voters give the same response.
    pub fn record_compaction(&self, revision: i64) {
        let mut ring = self.ring();
        ring.complete_from = ring.complete_from.max(revision);
    }

    /// Subscribes to the number of the newest revision.
    pub fn newest_revision(&self) -> watch::Receiver<i64> {
        self.newest.subscribe()
    }

    /// Returns at most `limit` revisions, starting at `from`. Returns `None` if some of them are
    /// not in the buffer.
    pub fn since(&self, from: i64, limit: usize) -> Option<Vec<Revision>> {
        let ring = self.ring();
        if from < ring.complete_from {
            return None;
        }
        let start = ring.revisions.partition_point(|(revision, _)| *revision < from);
        Some(ring.revisions.range(start..).take(limit).cloned().collect())
    }

    fn ring(&self) -> MutexGuard<'_, Ring> {
        self.ring.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ring {
    fn empty(revision: i64) -> Self {
        Self { revisions: VecDeque::new(), bytes: 0, complete_from: revision + 1 }
    }

    fn push(&mut self, revision: Revision) {
        self.bytes += byte_size(&revision.1);
        self.revisions.push_back(revision);
        while self.revisions.len() > MAX_REVISIONS || self.bytes > MAX_BYTES {
            let Some((revision, events)) = self.revisions.pop_front() else { return };
            self.bytes -= byte_size(&events);
            self.complete_from = self.complete_from.max(revision + 1);
        }
    }
}

fn byte_size(events: &[Event]) -> usize {
    let size = |event: &Event| {
        let kvs = event.kv.iter().chain(&event.prev_kv);
        size_of::<Event>() + kvs.map(|kv| kv.key.len() + kv.value.len()).sum::<usize>()
    };
    events.iter().map(size).sum()
}
