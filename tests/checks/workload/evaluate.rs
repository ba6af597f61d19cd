use super::channel::GrpcChannel;
use super::lease_clients::lease_key;
use super::requests::{key_event, range_of, send_and_classify, send_request};
use super::test_run::{
    CLIENT_KEY_PREFIX, ELECTION_KEYS, FENCED_KEY, LAST_KEY, LEASED_KEY_PREFIX, TestRun,
};
use crate::{
    Call, Change, ClientRequest, ClientResponse, KeyEvent, Keys, LeaseHistory, Outcome,
    TEST_TIMEOUT, Timeline, Violation, Watch, check_fence, check_keys, check_lease,
    check_revisions, check_watch,
};
use mesoform_etcd::client::WatchClient;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{WatchCreateRequest, WatchRequest};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Status;

/// Maximum delay of a lease's expiry. Leases may expire late, since each new leader restarts the
/// TTLs of all leases.
const MAX_LATE_EXPIRY: Duration = Duration::from_secs(45);
/// Timeout for all leases to expire after the cluster was repaired. Their time to live is a few seconds.
const LEASE_EXPIRY_TIMEOUT: Duration = Duration::from_secs(45);

#[derive(Debug, Error)]
pub enum Failure {
    #[error("{0}")]
    Violation(#[from] Violation),
    #[error("members have different histories: {0}")]
    Divergent(String),
    #[error("abandoned leases do not expire")]
    LeasesNeverExpire,
    #[error("{0}")]
    NoResponse(String),
}

/// Counts of the calls, events and leases that the checkers examined.
#[derive(Debug, Default)]
pub struct RunSummary {
    /// Calls with a response.
    pub done: usize,
    /// Calls that were certainly not executed.
    pub failed: usize,
    /// Calls that may have been executed.
    pub unknown: usize,
    pub events: usize,
    /// Connections of watchers.
    pub sessions: usize,
    pub leases: usize,
    /// Writes of elected leaders.
    pub fenced: usize,
}

impl RunSummary {
    /// Fails if there were too few calls for a useful result.
    pub fn expect_enough(&self) {
        assert!(self.done > 100 && self.events > 50, "too few calls: {self}");
    }
}

impl fmt::Display for RunSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { done, failed, unknown, events, sessions, leases, fenced } = self;
        write!(
            f,
            "{done} calls ({failed} failed, {unknown} unknown), {events} events over {sessions} \
             connections, {leases} leases, {fenced} fenced writes"
        )
    }
}

/// Reads the complete history, and runs all checkers.
pub async fn check(
    test_run: &Arc<TestRun>,
    grpc_channels: &[GrpcChannel],
    watchers: JoinSet<Watch>,
    lease_histories: Vec<LeaseHistory>,
) -> Result<RunSummary, Failure> {
    // Watchers end when they receive `LAST_KEY`. Before that, they must receive the deletions of
    // all leased keys.
    wait_for_lease_expiry(&grpc_channels[0]).await?;
    let last = put_last(test_run, &grpc_channels[0]).await?;
    let watches = timeout(TEST_TIMEOUT, watchers.join_all()).await;
    let watches = watches
        .map_err(|_| Failure::NoResponse("a watcher did not receive the last key".into()))?;
    let all = common_history(grpc_channels, last).await?;
    let calls = std::mem::take(&mut *test_run.calls.lock().unwrap());
    let lease_histories: Vec<LeaseHistory> =
        lease_histories.into_iter().map(|lease| with_end_time(test_run, lease)).collect();
    check_keys(&calls)?;
    let timeline = Timeline::new(all)?;
    // `calls` contains only the requests for keys with `CLIENT_KEY_PREFIX`.
    check_revisions(&calls, &filter_by_prefix(&timeline, CLIENT_KEY_PREFIX)?)?;
    for watch in &watches {
        check_watch(watch, &timeline, last)?;
    }
    lease_histories.iter().try_for_each(|lease| check_lease(lease, MAX_LATE_EXPIRY))?;
    let fence = |value: &str| value.split(':').next()?.parse().ok();
    let fenced = check_fence(&timeline, ELECTION_KEYS, FENCED_KEY, fence)?;
    Ok(summarize(&calls, &watches, &timeline, lease_histories.len(), fenced))
}

fn summarize(
    calls: &[Call],
    watches: &[Watch],
    timeline: &Timeline,
    leases: usize,
    fenced: usize,
) -> RunSummary {
    let count_calls =
        |wanted: fn(&Outcome) -> bool| calls.iter().filter(|c| wanted(&c.outcome)).count();
    RunSummary {
        done: count_calls(|outcome| matches!(outcome, Outcome::Done { .. })),
        failed: count_calls(|outcome| *outcome == Outcome::Failed),
        unknown: count_calls(|outcome| *outcome == Outcome::Unknown),
        events: timeline.all().len(),
        sessions: watches.iter().map(|watch| watch.sessions.len()).sum(),
        leases,
        fenced,
    }
}

fn filter_by_prefix(timeline: &Timeline, prefix: &str) -> Result<Timeline, Violation> {
    let all = timeline.all().iter().filter(|key_event| key_event.key.starts_with(prefix));
    Timeline::new(all.cloned().collect())
}

/// Adds the time at which a watcher received the deletion of the lease's key.
fn with_end_time(test_run: &TestRun, lease: LeaseHistory) -> LeaseHistory {
    let ended_at = test_run.lease_ends.lock().unwrap().get(&lease_key(lease.id)).copied();
    LeaseHistory { ended_at, ..lease }
}

/// Waits until all leased keys are deleted.
async fn wait_for_lease_expiry(grpc_channel: &GrpcChannel) -> Result<(), Failure> {
    let read = ClientRequest::Read {
        keys: Keys::Prefix(LEASED_KEY_PREFIX.into()),
        serializable: false,
        revision: 0,
    };
    let all_deleted = async {
        while !send_request(grpc_channel, &read).await.is_ok_and(|found| found.found().is_empty()) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(LEASE_EXPIRY_TIMEOUT, all_deleted).await.map_err(|_| Failure::LeasesNeverExpire)
}

/// Writes [`LAST_KEY`]. Returns its revision.
async fn put_last(test_run: &TestRun, grpc_channel: &GrpcChannel) -> Result<i64, Failure> {
    for _ in 0..20 {
        let value = format!("v{}", test_run.unique_number());
        let change = Change::Put { key: LAST_KEY.to_owned(), value, lease: 0 };
        let request = ClientRequest::Write { guard: None, changes: vec![change] };
        let sent_at = test_run.clock.tick();
        let outcome =
            send_and_classify(grpc_channel, &request, &test_run.clock, TEST_TIMEOUT).await;
        let call =
            Call { client: test_run.unique_number(), sent_at, request, outcome: outcome.clone() };
        test_run.calls.lock().unwrap().push(call);
        if let Outcome::Done { response: ClientResponse::Written { revision, .. }, .. } = outcome {
            return Ok(revision);
        }
        sleep(Duration::from_millis(200)).await;
    }
    Err(Failure::NoResponse("the last write did not succeed".to_owned()))
}

/// The complete history of all keys up to a revision. All members must return the same one.
async fn common_history(
    grpc_channels: &[GrpcChannel],
    upto: i64,
) -> Result<Vec<KeyEvent>, Failure> {
    let mut received: Option<Vec<KeyEvent>> = None;
    for grpc_channel in grpc_channels {
        let all = timeout(TEST_TIMEOUT, history(grpc_channel, upto)).await;
        let all = all
            .map_err(|_| Failure::NoResponse("the history could not be read in time".to_owned()))?;
        let all = all.map_err(|status| Failure::NoResponse(status.to_string()))?;
        if let Some(first) = &received
            && *first != all
        {
            let differs = first.iter().zip(&all).find(|(one, other)| one != other);
            return Err(Failure::Divergent(format!("{differs:?}")));
        }
        received = Some(all);
    }
    Ok(received.unwrap_or_default())
}

async fn history(grpc_channel: &GrpcChannel, upto: i64) -> Result<Vec<KeyEvent>, Status> {
    let (key, range_end) = range_of(&Keys::Prefix(String::new()));
    let create = WatchCreateRequest { key, range_end, start_revision: 1, ..Default::default() };
    let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    // The server ends the watch when the request stream ends.
    let requests =
        tokio_stream::StreamExt::chain(tokio_stream::once(request), tokio_stream::pending());
    let mut responses = WatchClient::new(grpc_channel.clone()).watch(requests).await?.into_inner();
    let mut all: Vec<KeyEvent> = Vec::new();
    while all.last().is_none_or(|last| last.revision < upto) {
        let response = responses.message().await?;
        let response = response.ok_or_else(|| Status::unavailable("the watch ended"))?;
        all.extend(response.events.into_iter().map(|event| key_event(event).0));
    }
    all.retain(|key_event| key_event.revision <= upto);
    Ok(all)
}
