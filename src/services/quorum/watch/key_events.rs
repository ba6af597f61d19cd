use super::EventBuffer;
use super::read_events::{RevisionCache, WatchUpdate, read_database, read_memory};
use super::watcher::Watcher;
use super::watchers::NO_WATCH_ID;
use crate::etcd_errors::STOPPED;
use crate::mvcc::Interval;
use crate::state_machine::State;
use mesoform_etcd::pb::{Event, WatchCreateRequest};
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::watch;
use tonic::Status;

/// The events of the keys in an interval, one by one. Used by the Election service.
pub struct KeyEvents {
    state: Arc<State>,
    event_buffer: Arc<EventBuffer>,
    watcher: Watcher,
    newest: watch::Receiver<i64>,
    /// Events that were read, but not returned yet.
    pending_events: VecDeque<Event>,
}

impl KeyEvents {
    /// The events after `revision`.
    pub fn after(
        revision: i64,
        interval: Interval,
        state: &Arc<State>,
        event_buffer: &Arc<EventBuffer>,
    ) -> Self {
        let watcher =
            Watcher::new(NO_WATCH_ID, interval, revision + 1, &WatchCreateRequest::default());
        let (state, event_buffer, newest) =
            (state.clone(), event_buffer.clone(), event_buffer.newest_revision());
        Self { state, event_buffer, watcher, newest, pending_events: VecDeque::new() }
    }

    /// Waits for the next event. Returns `None` if a compaction has removed that event.
    ///
    /// # Errors
    /// The storage failed, or the voter is shutting down.
    pub async fn next(&mut self) -> Result<Option<Event>, Status> {
        loop {
            if let Some(event) = self.pending_events.pop_front() {
                return Ok(Some(event));
            }
            let newest = *self.newest.borrow_and_update();
            if self.watcher.next_revision > newest {
                self.newest.changed().await.map_err(|_| Status::unavailable(STOPPED))?;
                continue;
            }
            let mut cache = RevisionCache::new(&self.event_buffer);
            let update = match read_memory(&mut cache, &self.watcher) {
                Some(update) => update,
                None => read_database(&self.state, &self.watcher).await?,
            };
            let WatchUpdate::Events(events, upto) = update else { return Ok(None) };
            self.watcher.next_revision = self.watcher.next_revision.max(upto + 1);
            self.pending_events = events.into();
        }
    }
}
