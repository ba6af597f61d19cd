use super::event_buffer::EventBuffer;
use super::read_events::{RevisionCache, WatchUpdate, read_database, read_memory};
use super::response_stream::Batch;
use super::watchers::{NO_WATCH_ID, Watchers};
use crate::etcd_errors::reword_decode_error;
use crate::headers::Headers;
use crate::mvcc::Tables;
use crate::state_machine::State;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{
    Event, WatchCancelRequest, WatchCreateRequest, WatchRequest, WatchResponse,
};
use prost::Message;
use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_stream::{Stream, StreamExt};
use tonic::Status;

/// The stream stops reading requests while this many responses are queued.
const MAX_QUEUED_RESPONSES: usize = 1024;
/// Larger responses are split if the client allows that.
const MAX_FRAGMENT_BYTES: usize = 1024 * 1024;
/// Limits for the responses that are sent together.
const MAX_BATCH_RESPONSES: usize = 128;
const MAX_BATCH_BYTES: usize = 64 * 1024;
/// Shortest interval of progress notifications. A timer with an interval of zero would panic.
const MIN_PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// The compacted revision of a store that was never compacted.
const NEVER_COMPACTED: i64 = -1;

/// All watches of one gRPC stream.
pub struct WatchStream {
    pub state: Arc<State>,
    pub event_buffer: Arc<EventBuffer>,
    pub headers: Headers,
    /// Interval of the notifications for watchers with `progress_notify`.
    progress_interval: Duration,
    watchers: Watchers,
    queued_responses: VecDeque<WatchResponse>,
    /// Whether the client waits for the response to a progress request.
    progress_requested: bool,
    newest: watch::Receiver<i64>,
}

type BatchSender = mpsc::Sender<Batch>;

impl WatchStream {
    pub fn new(
        state: Arc<State>,
        event_buffer: Arc<EventBuffer>,
        headers: Headers,
        progress_interval: Duration,
    ) -> Self {
        let newest = event_buffer.newest_revision();
        Self {
            state,
            event_buffer,
            headers,
            progress_interval: progress_interval.max(MIN_PROGRESS_INTERVAL),
            watchers: Watchers::default(),
            queued_responses: VecDeque::new(),
            progress_requested: false,
            newest,
        }
    }

    /// Serves the stream until the client disconnects, an error occurs, or `end` returns a status for the
    /// client. One slot in the queue `out` is reserved for that status.
    pub async fn run(
        mut self,
        mut requests: impl Stream<Item = Result<WatchRequest, Status>> + Unpin,
        out: BatchSender,
        end: impl Future<Output = Status>,
    ) {
        // Reserve a slot, so that the final status also reaches a slow client. A client needs the
        // status, since its code decides whether the client resumes its watches.
        let Ok(last_slot) = out.clone().try_reserve_owned() else { return };
        let mut tick = tokio::time::interval(self.progress_interval / 4);
        let mut end = pin!(end);
        // As in etcd, watches continue after the client has closed its side of the stream.
        let mut is_client_sending = true;
        loop {
            if self.queued_responses.is_empty()
                && let Err(status) = self.queue_next_events().await
            {
                last_slot.send(vec![Err(status)]);
                return;
            }
            let is_idle = self.queued_responses.is_empty();
            let may_read = is_client_sending && self.queued_responses.len() < MAX_QUEUED_RESPONSES;
            tokio::select! {
                permit = out.reserve(), if !is_idle => match permit {
                    Ok(permit) => permit.send(self.next_batch()),
                    Err(_) => return,
                },
                request = requests.next(), if may_read => match request {
                    Some(Ok(request)) => self.handle_request(request),
                    Some(Err(status)) => {
                        last_slot.send(vec![Err(reword_decode_error(status))]);
                        return;
                    }
                    None => is_client_sending = false,
                },
                changed = self.newest.changed(), if is_idle => {
                    if changed.is_err() {
                        return;
                    }
                }
                _ = tick.tick(), if is_idle => self.queue_progress_notifications(),
                status = &mut end => {
                    last_slot.send(vec![Err(status)]);
                    return;
                }
                () = out.closed() => return,
            }
        }
    }

    fn next_batch(&mut self) -> Batch {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while batch.len() < MAX_BATCH_RESPONSES && bytes < MAX_BATCH_BYTES {
            let Some(response) = self.queued_responses.pop_front() else { break };
            bytes += response.encoded_len();
            batch.push(Ok(response));
        }
        batch
    }

    fn handle_request(&mut self, request: WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => self.create(&request),
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request),
            Some(RequestUnion::ProgressRequest(_)) => self.progress_requested = true,
            None => {}
        }
    }

    fn cancel(&mut self, WatchCancelRequest { watch_id }: WatchCancelRequest) {
        if self.watchers.by_id.remove(&watch_id).is_some() {
            let response = self.response(watch_id, self.state.current().revision);
            self.queued_responses.push_back(WatchResponse { canceled: true, ..response });
        }
    }

    fn create(&mut self, request: &WatchCreateRequest) {
        // Use the newest revision of the event buffer, from which the stream sends its events. It
        // may be older than the store's revision.
        let revision = *self.newest.borrow();
        let next_revision = self.first_revision(request.start_revision, revision);
        let create_result = self.watchers.create(request, next_revision);
        let response = self.response(create_result.unwrap_or(NO_WATCH_ID), revision);
        self.queued_responses.push_back(match create_result {
            Ok(_) => WatchResponse { created: true, ..response },
            Err(reason) => WatchResponse {
                created: true,
                canceled: true,
                cancel_reason: reason.to_owned(),
                ..response
            },
        });
    }

    /// The first revision to send. Like in etcd, a requested revision of -1 means new events only,
    /// but counts as compacted if there was a compaction.
    fn first_revision(&self, requested: i64, newest: i64) -> i64 {
        let never_compacted =
            || self.state.read().is_ok_and(|tables| tables.compacted() == NEVER_COMPACTED);
        let only_new = requested == 0 || (requested == -1 && never_compacted());
        if only_new { newest + 1 } else { requested }
    }

    /// Reads the next events of all watchers into `queued_responses`, which must be empty.
    async fn queue_next_events(&mut self) -> Result<(), Status> {
        let newest = *self.newest.borrow_and_update();
        let behind = self.watchers.by_id.values().filter(|watcher| watcher.next_revision <= newest);
        let lagging_ids: Vec<i64> = behind.map(|watcher| watcher.id).collect();
        let event_buffer = self.event_buffer.clone();
        let mut cache = RevisionCache::new(&event_buffer);
        for id in lagging_ids {
            let Some(watcher) = self.watchers.by_id.get(&id) else { continue };
            let update = match read_memory(&mut cache, watcher) {
                Some(update) => update,
                None => read_database(&self.state, watcher).await?,
            };
            self.queue_update(id, update);
        }
        self.queue_requested_progress(newest);
        let is_behind = self.watchers.by_id.values().any(|w| w.next_revision <= newest);
        if self.queued_responses.is_empty() && is_behind {
            // No event matched, but there are more to read: continue at once.
            self.newest.mark_changed();
        }
        Ok(())
    }

    fn queue_update(&mut self, id: i64, update: WatchUpdate) {
        match update {
            WatchUpdate::Compacted(at) => {
                self.watchers.by_id.remove(&id);
                // Like in etcd, this response has no revision.
                let response = self.response(id, 0);
                let compacted = WatchResponse { canceled: true, compact_revision: at, ..response };
                self.queued_responses.push_back(compacted);
            }
            WatchUpdate::Events(events, upto) => {
                let Some(watcher) = self.watchers.by_id.get_mut(&id) else { return };
                watcher.next_revision = watcher.next_revision.max(upto + 1);
                if !events.is_empty() {
                    watcher.last_sent = Instant::now();
                    let fragment = watcher.fragment;
                    self.push_events(id, fragment, events, upto);
                }
            }
        }
    }

    fn push_events(&mut self, id: i64, fragment: bool, events: Vec<Event>, upto: i64) {
        let response = self.response(id, upto);
        if !fragment {
            self.queued_responses.push_back(WatchResponse { events, ..response });
            return;
        }
        let mut parts = fragments(events).into_iter().peekable();
        while let Some(events) = parts.next() {
            let fragment = parts.peek().is_some();
            self.queued_responses.push_back(WatchResponse { events, fragment, ..response.clone() });
        }
    }

    /// Responds to a progress request once all events up to `newest` are sent.
    fn queue_requested_progress(&mut self, newest: i64) {
        let all_sent = self.watchers.by_id.values().all(|watcher| watcher.next_revision > newest);
        if self.progress_requested && all_sent && self.queued_responses.is_empty() {
            self.progress_requested = false;
            let response = self.response(NO_WATCH_ID, newest);
            self.queued_responses.push_back(response);
        }
    }

    /// Queues a progress notification (a response without events) for each watcher that has set
    /// `progress_notify`, has received all events, and has got no response for `progress_interval`.
    fn queue_progress_notifications(&mut self) {
        let newest = *self.newest.borrow();
        let now = Instant::now();
        let mut due = Vec::new();
        for watcher in self.watchers.by_id.values_mut() {
            let is_due = now - watcher.last_sent >= self.progress_interval;
            if watcher.progress_notify && watcher.next_revision > newest && is_due {
                watcher.last_sent = now;
                due.push(watcher.id);
            }
        }
        for id in due {
            let response = self.response(id, newest);
            self.queued_responses.push_back(response);
        }
    }

    fn response(&self, watch_id: i64, revision: i64) -> WatchResponse {
        let header = Some(self.headers.at(revision));
        WatchResponse { header, watch_id, ..Default::default() }
    }
}

/// Splits events into parts of about [`MAX_FRAGMENT_BYTES`].
fn fragments(events: Vec<Event>) -> Vec<Vec<Event>> {
    let mut parts = vec![Vec::new()];
    let mut bytes = 0;
    for event in events {
        let size = event.encoded_len();
        if bytes > 0 && bytes + size > MAX_FRAGMENT_BYTES {
            parts.push(Vec::new());
            bytes = 0;
        }
        bytes += size;
        if let Some(part) = parts.last_mut() {
            part.push(event);
        }
    }
    parts
}
