//! `/v2/events`: server-sent events about apps, tasks and deployments.

use super::event_json::Filter;
use super::jobs::events::{self as job_events, ProblemEvents};
use super::reply::{ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::View;
use crate::model::Timestamp;
use axum::body::Body;
use axum::response::IntoResponse;
use futures::{StreamExt, stream};
use http::header;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};

/// A keep-alive (an empty line) is sent after this time without events, since clients close idle connections.
const MAX_IDLE: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Subscription {
    view: watch::Receiver<Arc<View>>,
    /// The sequence number of the next event to send.
    next: usize,
    filter: Arc<Filter>,
    job_problems: Option<ProblemEvents>,
}

/// Sends events until this scheduler loses the leadership, or the client falls too far behind.
pub fn open(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    // A read-only scheduler produces no events, so the client must try again later.
    if let Some(cause) = &handle.read_only_reason {
        return Err(ErrorResponse::unavailable(cause));
    }
    let filter = Filter {
        types: request.params("event_type").map(str::to_owned).collect(),
        full_plans: request.param("plan-format") != Some("light"),
    };
    let attached = "event_stream_attached";
    let fields = json!({ "remoteAddress": request.remote });
    let first = filter.includes(attached).then(|| event_text(attached, Timestamp::now(), fields));
    let mut view = handle.view.clone();
    let next = view.borrow_and_update().events.next_number();
    let job_problems = ProblemEvents::if_requested(&filter.types);
    let subscription = Subscription { view, next, filter: Arc::new(filter), job_problems };
    let events = stream::unfold(subscription, |mut subscription| async move {
        let text = subscription.receive().await?;
        Some((text, subscription))
    });
    let events = stream::iter(first).chain(events).map(Ok::<_, Infallible>);
    let body = Body::from_stream(events);
    Ok(([(header::CONTENT_TYPE, "text/event-stream")], body).into_response())
}

impl Subscription {
    fn due_job_events(&mut self) -> Option<String> {
        let problems = self.job_problems.as_mut().filter(|it| it.next_check <= Instant::now())?;
        let (view, now) = (self.view.borrow().clone(), Timestamp::now());
        let events = problems.check(&view, now).into_iter();
        Some(events.map(|fields| event_text(job_events::EVENT_TYPE, now, fields)).collect())
    }

    /// Waits for the next events. `None`: the leadership has ended, or events are lost.
    async fn receive(&mut self) -> Option<String> {
        let deadline = Instant::now() + MAX_IDLE;
        loop {
            if let Some(text) = self.due_job_events().filter(|text| !text.is_empty()) {
                return Some(text);
            }
            let wake =
                self.job_problems.as_ref().map_or(deadline, |it| it.next_check.min(deadline));
            match timeout_at(wake, self.view.changed()).await {
                Ok(changed) => changed.ok()?,
                Err(_) if wake < deadline => continue,
                // Clients ignore empty lines between events.
                Err(_) => return Some("\n".to_owned()),
            }
            let view = self.view.borrow_and_update().clone();
            let first = std::mem::replace(&mut self.next, view.events.next_number());
            if first == self.next {
                continue;
            }
            if !view.events.has_all_since(first) {
                // Only the end of the stream tells a client to read the current state again.
                let unread = self.next - first;
                tracing::warn!(unread, "closing an event stream whose client reads too slowly");
                return None;
            }
            let filter = self.filter.clone();
            // Format the events on a blocking thread, since plans of deployments may contain
            // thousands of apps.
            let text = spawn_blocking(move || events_text(&filter, &view, first)).await.ok()?;
            if !text.is_empty() {
                return Some(text);
            }
        }
    }
}

/// Formats the wanted events from sequence number `first` on.
fn events_text(filter: &Filter, view: &View, first: usize) -> String {
    let converted = view.events.since(first).flat_map(|(at, event)| {
        filter.convert(view, event).into_iter().map(|(kind, fields)| event_text(kind, *at, fields))
    });
    converted.collect()
}

fn event_text(event_type: &str, at: Timestamp, mut fields: Value) -> String {
    fields["eventType"] = event_type.into();
    fields["timestamp"] = json!(at);
    format!("event: {event_type}\ndata: {fields}\n\n")
}
