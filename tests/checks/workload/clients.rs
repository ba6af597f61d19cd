use super::channel::GrpcChannel;
use super::requests::send_and_classify;
use super::test_run::{CLIENT_KEY_PREFIX, TestRun};
use crate::{Call, Change, ClientRequest, ClientResponse, Keys, Outcome, SeededRng};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

/// Longer than the time for which members are paused or disconnected, so that late responses are checked too.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);
/// The number of keys that are used at the same time.
const KEY_COUNT: u64 = 4;
/// After this number of calls, the clients use other keys. The time for checking a key increases exponentially with its
/// number of calls.
const CALLS_PER_KEY_SET: u64 = 600;

/// Sends random requests until the test stops, mostly to the same member. `pause` is the minimum and maximum pause
/// after a response, in milliseconds.
pub async fn client(
    test_run: Arc<TestRun>,
    grpc_channels: Vec<GrpcChannel>,
    mut rng: SeededRng,
    pause: (u64, u64),
) {
    let mut id = test_run.unique_number();
    let mut member = rng.index(grpc_channels.len());
    let mut revisions = HashMap::new();
    while !test_run.stop.is_cancelled() {
        if rng.percent(20) {
            member = rng.index(grpc_channels.len());
        }
        let request = random_request(&test_run, &mut rng, &revisions);
        let sent_at = test_run.clock.tick();
        let outcome =
            send_and_classify(&grpc_channels[member], &request, &test_run.clock, REQUEST_TIMEOUT)
                .await;
        let pause = match &outcome {
            Outcome::Done { response, .. } => {
                record_revisions(&mut revisions, &request, response);
                test_run.done.fetch_add(1, Ordering::Relaxed);
                rng.millis(pause.0, pause.1)
            }
            Outcome::Failed | Outcome::Unknown => {
                member = rng.index(grpc_channels.len());
                rng.millis(20, 80)
            }
        };
        let is_unknown = outcome == Outcome::Unknown;
        test_run.calls.lock().unwrap().push(Call { client: id, sent_at, request, outcome });
        if is_unknown {
            // The request may still be executed, concurrently with later requests. So the later
            // requests need another client id.
            id = test_run.unique_number();
        }
        sleep(pause).await;
    }
}

/// The entry of `revisions` that holds the latest revision. No key of the service has this name.
const NEWEST: &str = "";

/// Records the revisions of the keys' last changes, which later transactions compare.
fn record_revisions(
    revisions: &mut HashMap<String, i64>,
    request: &ClientRequest,
    response: &ClientResponse,
) {
    revisions.insert(NEWEST.to_owned(), response.revision());
    for found in response.found() {
        revisions.insert(found.key.clone(), found.modified);
    }
    if let (ClientRequest::Write { changes, .. }, ClientResponse::Written { revision, .. }) =
        (request, response)
    {
        for change in changes {
            let modified = if matches!(change, Change::Put { .. }) { *revision } else { 0 };
            revisions.insert(change.key().to_owned(), modified);
        }
    }
}

fn random_request(
    test_run: &TestRun,
    rng: &mut SeededRng,
    revisions: &HashMap<String, i64>,
) -> ClientRequest {
    let generation = test_run.done() / CALLS_PER_KEY_SET;
    let key = |index: u64| format!("{CLIENT_KEY_PREFIX}{generation}/{index}");
    let index = rng.between(0, KEY_COUNT);
    let put = |key: String| Change::Put {
        key,
        value: format!("v{}", test_run.unique_number()),
        lease: 0,
    };
    let write = |changes: Vec<Change>| ClientRequest::Write { guard: None, changes };
    match rng.between(0, 100) {
        0..35 => read(Keys::One(key(index)), LINEARIZABLE),
        35..40 => read(Keys::Prefix(format!("{CLIENT_KEY_PREFIX}{generation}/")), LINEARIZABLE),
        40..43 => read(Keys::Prefix(format!("{CLIENT_KEY_PREFIX}{generation}/")), SERIALIZABLE),
        43..45 => {
            let newest = revisions.get(NEWEST).copied().unwrap_or(1).max(1);
            let revision = newest - i64::try_from(rng.between(0, 50)).unwrap().min(newest - 1);
            ClientRequest::Read {
                keys: Keys::Prefix(CLIENT_KEY_PREFIX.into()),
                serializable: false,
                revision,
            }
        }
        45..70 => write(vec![put(key(index))]),
        70..78 => write(vec![Change::Delete { key: key(index) }]),
        78..85 => {
            let other = key((index + 1) % KEY_COUNT);
            write(vec![put(key(index)), Change::Delete { key: other }])
        }
        _ => {
            let guarded = key(index);
            let modified = revisions.get(&guarded).copied().unwrap_or(0);
            let second_put = put(key((index + 1) % KEY_COUNT));
            let changes = vec![put(guarded.clone()), second_put];
            ClientRequest::Write { guard: Some((guarded, modified)), changes }
        }
    }
}

/// Values of `serializable`.
const SERIALIZABLE: bool = true;
const LINEARIZABLE: bool = false;

fn read(keys: Keys, serializable: bool) -> ClientRequest {
    ClientRequest::Read { keys, serializable, revision: 0 }
}
