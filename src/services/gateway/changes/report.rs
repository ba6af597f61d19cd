use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use mesoform_api::cluster::{Change, Topic};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};

/// The minimum time between two comparisons. A change passes two streams, so it arrives within twice this time.
const MIN_INTERVAL: Duration = Duration::from_millis(150);
/// A heartbeat is sent after this time without events.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// An event rather than a comment, which scripts in a browser cannot see.
const HEARTBEAT: &str = "event: heartbeat\ndata: {}\n\n";

const HEADERS: [(&str, &str); 3] = [
    ("content-type", "text/event-stream"),
    ("cache-control", "no-store"),
    // Keeps nginx from buffering the events.
    ("x-accel-buffering", "no"),
];

/// A response that reports which of `topics` differ between successive `states`, and ends with them. The first event
/// names all topics. `states` should skip to the latest state, as a watch channel does.
pub fn report_changes<S: Send + 'static>(
    states: impl Stream<Item = S> + Send + 'static,
    topics: &'static [Topic],
    differs: fn(Topic, &S, &S) -> bool,
) -> Response {
    let reporter = Reporter {
        states: states.boxed(),
        topics,
        differs,
        last: None,
        next_check: Instant::now(),
    };
    let events = stream::unfold(reporter, |mut reporter| async move {
        let event = reporter.next_event().await?;
        Some((Ok::<_, Infallible>(event), reporter))
    });
    (HEADERS, Body::from_stream(events)).into_response()
}

struct Reporter<S> {
    states: BoxStream<'static, S>,
    topics: &'static [Topic],
    differs: fn(Topic, &S, &S) -> bool,
    last: Option<S>,
    next_check: Instant,
}

impl<S> Reporter<S> {
    async fn next_event(&mut self) -> Option<String> {
        let heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
        while self.next_check < heartbeat_at {
            sleep_until(self.next_check).await;
            let Ok(state) = timeout_at(heartbeat_at, self.states.next()).await else { break };
            let state = state?;
            self.next_check = Instant::now() + MIN_INTERVAL;
            let has_changed = |topic: &Topic| {
                self.last.as_ref().is_none_or(|last| (self.differs)(*topic, last, &state))
            };
            let topics: Vec<Topic> = self.topics.iter().copied().filter(has_changed).collect();
            self.last = Some(state);
            if !topics.is_empty() {
                let data = serde_json::to_string(&Change { topics }).ok()?;
                return Some(format!("event: change\ndata: {data}\n\n"));
            }
        }
        Some(HEARTBEAT.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::watch;
    use tokio_stream::wrappers::WatchStream;

    #[tokio::test(start_paused = true)]
    async fn changes_are_coalesced_and_silence_gives_heartbeats() {
        let (sender, states) = watch::channel([0, 0]);
        let differs = |topic, one: &[u8; 2], other: &[u8; 2]| {
            let index = usize::from(topic == Topic::Tasks);
            one[index] != other[index]
        };
        let response =
            report_changes(WatchStream::new(states), &[Topic::Apps, Topic::Tasks], differs);
        let mut events = response.into_body().into_data_stream();
        let mut next = async || {
            let start = Instant::now();
            let event = events.next().await?.unwrap();
            Some((String::from_utf8(event.to_vec()).unwrap(), start.elapsed()))
        };
        let change = |topics| format!("event: change\ndata: {{\"topics\":[{topics}]}}\n\n");
        assert_eq!(next().await, Some((change(r#""apps","tasks""#), Duration::ZERO)));
        for tasks in 1..100 {
            sender.send_replace([0, tasks]);
        }
        assert_eq!(next().await, Some((change(r#""tasks""#), MIN_INTERVAL)));
        sender.send_replace([0, 99]);
        assert_eq!(next().await, Some((HEARTBEAT.to_owned(), HEARTBEAT_INTERVAL)));
        sender.send_replace([1, 99]);
        assert_eq!(next().await, Some((change(r#""apps""#), Duration::ZERO)));
        drop(sender);
        assert_eq!(next().await, None);
    }
}
