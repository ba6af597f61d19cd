use crate::data_source::DataSource;
use crate::response::error_response;
use axum::body::{Body, Bytes, to_bytes};
use axum::response::Response;
use http::{HeaderMap, StatusCode};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// How long an unchanged response stays in memory for later requests.
const MAX_AGE: Duration = Duration::from_secs(1);

/// Builds large responses on blocking threads, so that the threads that serve connections stay
/// free. Requests share a response only while the data does not change, so clients always see their
/// own changes.
/// Builds use at most half of the processors, but at least one. Cheap to clone.
#[derive(Debug, Clone)]
pub struct SharedResponses {
    /// The latest response of each key, until its data changes.
    responses: Arc<Mutex<HashMap<String, SharedResponse>>>,
    /// A permit is held from the request for a snapshot to the end of its build, so that few
    /// snapshots are in memory.
    snapshots: Arc<Semaphore>,
    /// A permit is held only during a build, so that a slow snapshot does not delay builds that
    /// need no snapshot.
    builds: Arc<Semaphore>,
}

/// A response for all requests with the same key.
#[derive(Debug)]
struct SharedResponse {
    response: watch::Receiver<Option<BuiltResponse>>,
    /// When the build started, and its data source. `None` until then.
    started: Option<(Instant, Box<dyn DataSource>)>,
}

/// A response in memory; clones share the body.
#[derive(Debug, Clone)]
struct BuiltResponse {
    status: StatusCode,
    headers: HeaderMap,
    body: Bytes,
}

impl Default for SharedResponses {
    fn default() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self::with_max_builds((processors / 2).max(1))
    }
}

impl SharedResponses {
    fn with_max_builds(max: usize) -> Self {
        let semaphore = || Arc::new(Semaphore::new(max));
        Self { responses: Arc::default(), snapshots: semaphore(), builds: semaphore() }
    }

    /// Returns the response that `build` makes from `snapshot`. Reuses the response to an earlier
    /// request with the same `key` if that response contains all changes so far.
    /// `key` must contain everything in the request that the response depends on, and `source`
    /// reports the changes of all other data.
    /// Use only a few different keys with a source other than `()`, since their responses stay in
    /// memory for `MAX_AGE`. `build` may block; the body must be in memory.
    pub async fn get<S, F>(
        &self,
        key: String,
        source: impl DataSource,
        snapshot: F,
        build: impl FnOnce(S) -> Response + Send + 'static,
    ) -> Response
    where
        S: Send + 'static,
        F: Future<Output = S> + Send + 'static,
    {
        let mut response = self.join(key, source, snapshot, build);
        let built = response.wait_for(Option::is_some).await.ok().and_then(|built| built.clone());
        // The response is missing only if the build has panicked or the runtime is shutting down.
        built.map_or_else(build_failed, BuiltResponse::into_response)
    }

    /// Builds a response that is not shared. The build counts towards the limit on concurrent
    /// builds.
    pub async fn build(&self, build: impl FnOnce() -> Response + Send + 'static) -> Response {
        let permit = self.builds.clone().acquire_owned().await;
        let built = spawn_blocking(move || {
            // The build holds the permit until it ends, even if the client disconnects.
            let _permit = permit;
            build()
        });
        built.await.unwrap_or_else(|_| build_failed())
    }

    /// Subscribes to the current response with this `key`, or schedules a new build.
    fn join<S, F>(
        &self,
        key: String,
        source: impl DataSource,
        snapshot: F,
        build: impl FnOnce(S) -> Response + Send + 'static,
    ) -> watch::Receiver<Option<BuiltResponse>>
    where
        S: Send + 'static,
        F: Future<Output = S> + Send + 'static,
    {
        let mut responses = self.responses();
        if let Some(shared) = responses.get(&key).filter(|shared| shared.is_current()) {
            return shared.response.clone();
        }
        let (sender, response) = watch::channel(None);
        responses.insert(key.clone(), SharedResponse { response: response.clone(), started: None });
        drop(responses);
        let shared = self.clone();
        tokio::spawn(async move {
            // Fails only for a closed semaphore; this one is never closed.
            let Ok(snapshot_permit) = shared.snapshots.acquire().await else { return };
            if !shared.begin(&key, source, &sender) {
                return;
            }
            let snapshot = snapshot.await;
            let build_permit = shared.builds.acquire().await;
            let built = spawn_blocking(move || BuiltResponse::of(build(snapshot))).await;
            drop((snapshot_permit, build_permit));
            let Ok(built) = built else { return };
            sender.send_replace(Some(built));
            // The sender would keep the response in memory.
            drop(sender);
            sleep(MAX_AGE).await;
            shared.remove_old();
        });
        response
    }

    /// Records that a build begins. From then on, its response is current only while `source` does
    /// not change. Returns false if no request waits for the response any more.
    fn begin(
        &self,
        key: &str,
        mut source: impl DataSource,
        sender: &watch::Sender<Option<BuiltResponse>>,
    ) -> bool {
        let mut responses = self.responses();
        // One receiver is in `responses`.
        let has_waiters = sender.receiver_count() > 1;
        source.ignore_changes();
        // A source that cannot report changes, such as `()`, is never unchanged. Its response is only
        // for the requests that wait already.
        let reports_changes = source.is_unchanged();
        if has_waiters
            && reports_changes
            && let Some(shared) = responses.get_mut(key)
        {
            shared.started = Some((Instant::now(), Box::new(source)));
        } else {
            responses.remove(key);
        }
        has_waiters
    }

    fn remove_old(&self) {
        self.responses().retain(|_, shared| {
            shared.started.as_ref().is_none_or(|(started, _)| started.elapsed() < MAX_AGE)
        });
    }

    fn responses(&self) -> MutexGuard<'_, HashMap<String, SharedResponse>> {
        // No code panics while it holds the lock.
        self.responses.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SharedResponse {
    /// Whether the response reflects, or will reflect, all changes so far. Error responses are not reused, since
    /// their cause may go away while the data stays the same.
    fn is_current(&self) -> bool {
        let is_usable = match &*self.response.borrow() {
            Some(built) => built.status.is_success(),
            // The sender is dropped when a build fails.
            None => self.response.has_changed().is_ok(),
        };
        is_usable && self.started.as_ref().is_none_or(|(_, source)| source.is_unchanged())
    }
}

fn build_failed() -> Response {
    error_response(StatusCode::INTERNAL_SERVER_ERROR, "the response could not be built")
}

impl BuiltResponse {
    fn of(response: Response) -> Self {
        let (parts, body) = response.into_parts();
        let read = tokio::runtime::Handle::current().block_on(to_bytes(body, usize::MAX));
        Self { status: parts.status, headers: parts.headers, body: read.unwrap_or_default() }
    }

    fn into_response(self) -> Response {
        let mut response = Response::new(Body::from(self.body));
        *response.status_mut() = self.status;
        *response.headers_mut() = self.headers;
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::response::IntoResponse;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::Notify;

    fn responses_built_one_at_a_time() -> SharedResponses {
        SharedResponses::with_max_builds(1)
    }

    async fn body(response: Response) -> Bytes {
        to_bytes(response.into_body(), usize::MAX).await.unwrap()
    }

    /// The first request occupies the only build slot until all others are waiting.
    #[tokio::test]
    async fn concurrent_requests_share_one_response() {
        let responses = responses_built_one_at_a_time();
        let (builds, state) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(1)));
        let (started, resume) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let request = |gate: Option<(Arc<Notify>, Arc<Notify>)>| {
            let (responses, builds, state) = (responses.clone(), builds.clone(), state.clone());
            async move {
                let snapshot = async move {
                    let value = state.load(Ordering::SeqCst);
                    if let Some((started, resume)) = gate {
                        started.notify_one();
                        resume.notified().await;
                    }
                    value
                };
                let build = move |value: usize| {
                    builds.fetch_add(1, Ordering::SeqCst);
                    (StatusCode::ACCEPTED, value.to_string()).into_response()
                };
                responses.get("list".to_owned(), (), snapshot, build).await
            }
        };
        let first = tokio::spawn(request(Some((started.clone(), resume.clone()))));
        started.notified().await;
        state.store(2, Ordering::SeqCst);
        let later = futures::future::join_all((0..50).map(|_| request(None)));
        let (later, ()) = tokio::join!(later, async { resume.notify_one() });
        assert_eq!(body(first.await.unwrap()).await, "1");
        let mut addresses = Vec::new();
        for response in later {
            assert_eq!(response.status(), StatusCode::ACCEPTED);
            let body = body(response).await;
            assert_eq!(body, "2", "the response contains all changes before the request");
            addresses.push(body.as_ptr());
        }
        addresses.dedup();
        assert_eq!((addresses.len(), builds.load(Ordering::SeqCst)), (1, 2));
        assert!(responses.responses().is_empty());
    }

    /// The clock is paused, so that no response becomes too old during the test.
    #[tokio::test(start_paused = true)]
    async fn unchanged_data_is_serialised_once() {
        let responses = SharedResponses::default();
        let (data, source) = watch::channel(0);
        let builds = Arc::new(AtomicUsize::new(0));
        let read = || {
            let (source, reader, builds) = (source.clone(), source.clone(), builds.clone());
            let build = move |value: usize| {
                builds.fetch_add(1, Ordering::SeqCst);
                value.to_string().into_response()
            };
            responses.get("state".to_owned(), source, async move { *reader.borrow() }, build)
        };
        for revision in 1..=3 {
            data.send_replace(revision);
            for _ in 0..2 {
                for response in futures::future::join_all((0..50).map(|_| read())).await {
                    assert_eq!(body(response).await, revision.to_string());
                }
            }
            assert_eq!(builds.load(Ordering::SeqCst), revision);
        }
        sleep(2 * MAX_AGE).await;
        assert!(responses.responses().is_empty(), "the memory is freed");
    }

    #[tokio::test]
    async fn errors_are_not_used_again() {
        let responses = responses_built_one_at_a_time();
        let (_data, source) = watch::channel(());
        let get = |build: fn(()) -> Response| {
            responses.get("x".to_owned(), source.clone(), async {}, build)
        };
        let fails = get(|()| panic!("a bug")).await;
        assert_eq!(fails.status(), StatusCode::INTERNAL_SERVER_ERROR);
        let busy = get(|()| StatusCode::SERVICE_UNAVAILABLE.into_response()).await;
        assert_eq!(busy.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(get(|()| "x".into_response()).await.status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn unshared_responses_do_not_wait_for_a_snapshot() {
        let responses = responses_built_one_at_a_time();
        let (requested, is_requested) = tokio::sync::oneshot::channel();
        let snapshot = async move {
            requested.send(()).unwrap();
            std::future::pending::<()>().await;
        };
        let _waiting = responses.join("state".to_owned(), (), snapshot, |()| "x".into_response());
        is_requested.await.unwrap();
        let built =
            tokio::time::timeout(Duration::from_secs(60), responses.build(|| "y".into_response()));
        assert_eq!(body(built.await.unwrap()).await, "y");
    }

    #[tokio::test]
    async fn unshared_responses_count_towards_the_build_limit() {
        let responses = responses_built_one_at_a_time();
        let permit = responses.builds.clone().acquire_owned().await.unwrap();
        let mut building = Box::pin(responses.build(|| "x".into_response()));
        assert!(futures::poll!(building.as_mut()).is_pending());
        drop(permit);
        assert_eq!(building.await.status(), StatusCode::OK);
    }
}
