use super::event_buffer::EventBuffer;
use super::read_events::{RevisionCache, WatchUpdate, read_memory};
use super::watcher::Watcher;
use super::{ResponseStream, WatchStream};
use crate::headers::Headers;
use crate::mvcc::Interval;
use crate::run::RaftNode;
use crate::simulation::single_node;
use bytes::Bytes;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{Event, EventType, FilterType, KeyValue, WatchCreateRequest, WatchRequest};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tonic::{Code, Status};

fn event(key: &str, revision: i64, kind: EventType) -> Event {
    let kv = KeyValue {
        key: Bytes::copy_from_slice(key.as_bytes()),
        mod_revision: revision,
        ..Default::default()
    };
    Event { r#type: kind as i32, kv: Some(kv.clone()), prev_kv: Some(kv) }
}

fn event_buffer(events: &[(i64, &str)]) -> EventBuffer {
    let event_buffer = EventBuffer::new(1);
    for (revision, keys) in events {
        let put_events = keys.split(' ').map(|key| event(key, *revision, EventType::Put)).collect();
        event_buffer.publish(vec![(*revision, put_events)]);
    }
    event_buffer
}

fn watcher(key: &str, end: &str, next: i64, request: WatchCreateRequest) -> Watcher {
    let bytes = |text: &str| Bytes::copy_from_slice(text.as_bytes());
    Watcher::new(0, Interval::new(&bytes(key), &bytes(end)), next, &request)
}

/// The events for a watcher from memory, and the last revision that was read.
fn read(event_buffer: &EventBuffer, watcher: &Watcher) -> Option<(Vec<String>, i64)> {
    read_memory(&mut RevisionCache::new(event_buffer), watcher).map(|update| match update {
        WatchUpdate::Compacted(at) => panic!("compacted at {at}"),
        WatchUpdate::Events(events, upto) => {
            let show = |event: Event| {
                let kv = event.kv.unwrap();
                format!("{}@{}", String::from_utf8_lossy(&kv.key), kv.mod_revision)
            };
            (events.into_iter().map(show).collect(), upto)
        }
    })
}

#[test]
fn watcher_gets_matching_events_once_in_order() {
    let event_buffer = event_buffer(&[(2, "a b"), (3, "x"), (4, "b c")]);
    let all = |watcher| read(&event_buffer, &watcher).unwrap();
    let default = WatchCreateRequest::default;
    assert_eq!(all(watcher("b", "", 2, default())), (vec!["b@2".into(), "b@4".into()], 4));
    assert_eq!(all(watcher("b", "", 3, default())), (vec!["b@4".into()], 4));
    assert_eq!(all(watcher("q", "", 2, default())), (vec![], 4));
    let (events, _) = all(watcher("a", "c", 2, default()));
    assert_eq!(events, ["a@2", "b@2", "b@4"]);
}

#[test]
fn filters_and_prev_kv_are_applied_to_events() {
    let event_buffer = event_buffer(&[(2, "a")]);
    event_buffer.publish(vec![(3, vec![event("a", 3, EventType::Delete)].into())]);
    let with_filter = |filter: FilterType| WatchCreateRequest {
        filters: vec![filter as i32],
        ..Default::default()
    };
    let all = |watcher: &Watcher| read(&event_buffer, watcher).unwrap().0;
    assert_eq!(all(&watcher("a", "", 2, with_filter(FilterType::Noput))), ["a@3"]);
    assert_eq!(all(&watcher("a", "", 2, with_filter(FilterType::Nodelete))), ["a@2"]);
    let deletion = event("a", 3, EventType::Delete);
    let plain = watcher("a", "", 2, WatchCreateRequest::default());
    assert_eq!(plain.event_for_client(&deletion).prev_kv, None);
    let previous = watcher("a", "", 2, WatchCreateRequest { prev_kv: true, ..Default::default() });
    assert!(previous.event_for_client(&deletion).prev_kv.is_some());
}

#[test]
fn old_events_are_not_served_from_memory() {
    let event_buffer = event_buffer(&[(2, "a"), (3, "a")]);
    assert!(read(&event_buffer, &watcher("a", "", 1, WatchCreateRequest::default())).is_none());
    event_buffer.reset(9);
    assert!(read(&event_buffer, &watcher("a", "", 3, WatchCreateRequest::default())).is_none());
    let next = watcher("a", "", 10, WatchCreateRequest::default());
    assert_eq!(read(&event_buffer, &next), Some((vec![], 9)));
}

#[test]
fn memory_is_bounded() {
    let event_buffer = EventBuffer::new(1);
    for revision in 2..40_000 {
        event_buffer.publish(vec![(revision, vec![event("a", revision, EventType::Put)].into())]);
    }
    assert!(event_buffer.since(2, 1).is_none());
    assert_eq!(event_buffer.since(39_999, 10).unwrap().len(), 1);
    let oldest = (2..40_000).find(|from| event_buffer.since(*from, 1).is_some()).unwrap();
    assert_eq!(event_buffer.since(oldest, usize::MAX).unwrap().len() as i64, 40_000 - oldest);
}

#[test]
fn compacted_events_stay_unavailable_when_older_ones_are_evicted() {
    let event_buffer = EventBuffer::new(1);
    for revision in 2..20_000 {
        event_buffer.publish(vec![(revision, vec![event("a", revision, EventType::Put)].into())]);
        if revision == 15_000 {
            event_buffer.record_compaction(revision);
        }
    }
    assert!(event_buffer.since(14_999, 1).is_none());
    assert!(event_buffer.since(15_000, 1).is_some());
}

fn watch_stream(node: &RaftNode) -> WatchStream {
    let headers = Headers {
        member_id: node.peers.own_id,
        directory: node.peers.directory.clone(),
        leadership: node.peers.leadership.clone(),
    };
    let (state, event_buffer) = (node.state.clone(), node.event_buffer.clone());
    WatchStream::new(state, event_buffer, headers, Duration::from_secs(600))
}

#[tokio::test(start_paused = true)]
async fn watches_continue_after_the_client_has_sent_its_last_request() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let create = WatchCreateRequest { key: Bytes::from_static(b"a"), ..Default::default() };
    let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let (out, responses) = mpsc::channel(3);
    let requests = tokio_stream::once(Ok(request));
    let running = tokio::spawn(watch_stream(&node).run(requests, out, std::future::pending()));
    let mut responses = ResponseStream::new(responses);
    let created = responses.next().await.unwrap().unwrap();
    let revision = created.header.unwrap().revision + 1;
    let put = event("a", revision, EventType::Put);
    node.event_buffer.publish(vec![(revision, vec![put].into())]);
    assert_eq!(responses.next().await.unwrap().unwrap().events.len(), 1);
    drop(responses);
    running.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn client_with_a_full_queue_gets_the_final_status() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let stream = watch_stream(&node);
    let (out, responses) = mpsc::channel(3);
    let queue = out.clone();
    let end = async move {
        while queue.try_send(Vec::new()).is_ok() {}
        Status::unavailable("stopped")
    };
    stream.run(tokio_stream::pending(), out, end).await;
    let received: Vec<_> = ResponseStream::new(responses).collect().await;
    let statuses = received.into_iter().filter_map(Result::err);
    assert_eq!(statuses.map(|status| status.code()).collect::<Vec<_>>(), [Code::Unavailable]);
}
