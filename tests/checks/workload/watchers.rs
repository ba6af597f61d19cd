use super::channel::GrpcChannel;
use super::requests::{key_event, range_of};
use super::test_run::{LAST_KEY, LEASED_KEY_PREFIX, TestRun};
use crate::{ReceivedResponse, SeededRng, Session, Watch};
use mesoform_etcd::client::WatchClient;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

/// Timeout for creating a watch.
const CREATION_TIMEOUT: Duration = Duration::from_secs(3);

/// Watches until it receives the key [`LAST_KEY`]. It resumes the watch on another member when the connection fails,
/// and also after a random time.
pub async fn watcher(
    test_run: Arc<TestRun>,
    grpc_channels: Vec<GrpcChannel>,
    mut rng: SeededRng,
    mut watch: Watch,
    requests_progress: bool,
) -> Watch {
    let mut from = 1;
    loop {
        let grpc_channel = &grpc_channels[rng.index(grpc_channels.len())];
        let mut session = Session { from, created: None, received: Vec::new() };
        let until = Instant::now() + rng.millis(150, 3000);
        let requests_progress = requests_progress && rng.percent(40);
        let has_last_key =
            watch_once(&test_run, grpc_channel, &watch, &mut session, until, requests_progress)
                .await;
        from = next_revision(&session);
        watch.sessions.push(session);
        if has_last_key {
            return watch;
        }
        sleep(rng.millis(1, 50)).await;
    }
}

/// The first revision that was not completely received.
fn next_revision(session: &Session) -> i64 {
    let complete = session.received.iter().rev().find(|received| !received.fragment);
    // Prefer the revision of the last event. The header can have a newer revision, although the
    // events up to that revision have not been sent yet.
    let received = complete
        .map(|received| received.events.last().map_or(received.revision, |(e, _)| e.revision));
    received.map_or(session.from, |received| session.from.max(received + 1))
}

/// Watches over one connection. Returns true when it has received [`LAST_KEY`].
async fn watch_once(
    test_run: &TestRun,
    grpc_channel: &GrpcChannel,
    watch: &Watch,
    session: &mut Session,
    until: Instant,
    requests_progress: bool,
) -> bool {
    let (requests, stream) = mpsc::channel(4);
    let (key, range_end) = range_of(&watch.keys);
    let create = WatchCreateRequest {
        key,
        range_end,
        start_revision: session.from,
        prev_kv: watch.previous,
        fragment: true,
        ..Default::default()
    };
    let send = |union| requests.try_send(WatchRequest { request_union: Some(union) });
    let _ = send(RequestUnion::CreateRequest(create));
    let mut client = WatchClient::new(grpc_channel.clone());
    let watch_call = timeout(CREATION_TIMEOUT, client.watch(ReceiverStream::new(stream))).await;
    let Ok(Ok(responses)) = watch_call else { return false };
    let mut responses = responses.into_inner();
    let Ok(Ok(Some(created))) = timeout(CREATION_TIMEOUT, responses.message()).await else {
        return false;
    };
    assert!(created.created && !created.canceled, "{created:?}");
    session.created = created.header.map(|header| header.revision);
    if requests_progress {
        let _ = send(RequestUnion::ProgressRequest(WatchProgressRequest {}));
    }
    receive(test_run, responses, session, until).await
}

async fn receive(
    test_run: &TestRun,
    mut responses: Streaming<WatchResponse>,
    session: &mut Session,
    until: Instant,
) -> bool {
    loop {
        let response = tokio::select! {
            response = responses.message() => response,
            () = sleep_until(until) => return false,
        };
        let Ok(Some(response)) = response else { return false };
        assert!(!response.canceled, "the watch was cancelled without a compaction: {response:?}");
        let revision = response.header.map_or(0, |header| header.revision);
        let events = response.events.into_iter().map(key_event).collect();
        let received = ReceivedResponse { revision, events, fragment: response.fragment };
        let last = received.events.iter().any(|(event, _)| event.key == LAST_KEY);
        record_lease_ends(test_run, &received);
        session.received.push(received);
        if last {
            return true;
        }
    }
}

/// Records the time of deletions of leased keys.
fn record_lease_ends(test_run: &TestRun, received: &ReceivedResponse) {
    let deletions = received.events.iter().filter(|(event, _)| event.state.is_none());
    for (event, _) in deletions.filter(|(event, _)| event.key.starts_with(LEASED_KEY_PREFIX)) {
        let elapsed = test_run.elapsed();
        test_run.lease_ends.lock().unwrap().entry(event.key.clone()).or_insert(elapsed);
    }
}
