use crate::mvcc::Interval;
use mesoform_etcd::pb::{Event, EventType, FilterType, WatchCreateRequest};
use tokio::time::Instant;

/// One watch of a client.
#[derive(Debug, Clone)]
pub struct Watcher {
    pub id: i64,
    pub interval: Interval,
    /// The next revision to send.
    pub next_revision: i64,
    pub prev_kv: bool,
    pub fragment: bool,
    /// Whether the client wants progress notifications (periodic responses without events).
    pub progress_notify: bool,
    pub last_sent: Instant,
    no_puts: bool,
    no_deletes: bool,
}

impl Watcher {
    pub fn new(
        id: i64,
        interval: Interval,
        next_revision: i64,
        request: &WatchCreateRequest,
    ) -> Self {
        let has_filter = |filter| request.filters.contains(&(filter as i32));
        Self {
            id,
            interval,
            next_revision,
            prev_kv: request.prev_kv,
            fragment: request.fragment,
            progress_notify: request.progress_notify,
            last_sent: Instant::now(),
            no_puts: has_filter(FilterType::Noput),
            no_deletes: has_filter(FilterType::Nodelete),
        }
    }

    pub fn matches(&self, event: &Event) -> bool {
        let filtered = match event.r#type() {
            EventType::Put => self.no_puts,
            EventType::Delete => self.no_deletes,
        };
        !filtered && self.interval.matches(event)
    }

    /// A copy of the event, with the previous value only if the client has requested `prev_kv`.
    pub fn event_for_client(&self, event: &Event) -> Event {
        let prev_kv = event.prev_kv.clone().filter(|_| self.prev_kv);
        Event { r#type: event.r#type, kv: event.kv.clone(), prev_kv }
    }
}
