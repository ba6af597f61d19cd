//! Waits for the end of a container, also while its engine restarts or hangs.

use super::streams::Sinks;
use crate::engine::{Engine, EngineError, REQUEST_TIMEOUT, RETRY_PAUSE};
use crate::executor::events::{Event, EventSender, Failure};
use crate::executor::oom::out_of_memory_message;
use crate::executor::{FailureReason, tree};
use bollard::errors::Error;
use bollard::models::{ContainerInspectResponse, ContainerState};
use bollard::query_parameters::{EventsOptionsBuilder, WaitContainerOptionsBuilder};
use futures::StreamExt as _;
use jiff::Timestamp;
use mesoform_backoff::Backoff;
use std::collections::HashMap;
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// How long the executor waits for an engine that may be restarting: before the start of a container, and for the exit
/// status after the container's processes have ended.
pub const ENGINE_RESTART_TIMEOUT: Duration = Duration::from_secs(30);
/// The first pause is short, since the engine's log is limited in size, and may lose output that is read too late.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), RETRY_PAUSE);
/// How long the executor waits for the rest of the output after the container has ended.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the executor waits for the output stream to close. A stopping engine closes its
/// connections one at a time.
const OUTPUT_END_DELAY: Duration = Duration::from_secs(1);
/// How long an engine may take to notice that a container ended because its memory ran out.
const OOM_REPORT_DELAY: Duration = Duration::from_millis(300);
/// Pause before the executor subscribes to the engine's events again.
const SUBSCRIBE_PAUSE: Duration = Duration::from_secs(5);
/// The exit status of a process that SIGKILL ended.
const SIGKILL_STATUS: i32 = 137;

/// How a container has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerExit {
    Exited {
        code: i32,
        out_of_memory: bool,
        /// The container ended while the engine did not answer. The engine's shutdown may have stopped it.
        during_outage: bool,
    },
    /// The container was removed, and its exit status is not known.
    Removed,
    /// The container's processes have ended, and the engine that knows the exit status stays down.
    EngineDown,
}

impl ContainerExit {
    /// Whether a status of 0 may only be the answer to a shutdown. systemd and Docker stop containers without their executor.
    pub async fn is_stop_by_host(self, engine: &Engine) -> bool {
        let Self::Exited { code: 0, during_outage, .. } = self else { return false };
        let asked =
            tokio::time::timeout(REQUEST_TIMEOUT, tokio::task::spawn_blocking(is_host_stopping))
                .await;
        let is_stopping = !matches!(asked, Ok(Ok(false)));
        during_outage || is_stopping || engine.is_podman().await.is_err()
    }
}

/// Whether systemd has a job for the shutdown, for the engine, or for all tasks.
fn is_host_stopping() -> bool {
    let mut list = Command::new("systemctl");
    list.args([
        "list-jobs",
        "--no-legend",
        "shutdown.target",
        "docker.service",
        "containerd.service",
        crate::container::SLICE,
    ]);
    let Ok(mut child) = list.stdout(Stdio::piped()).stderr(Stdio::null()).spawn() else {
        return false;
    };
    let jobs = child
        .stdout
        .take()
        .and_then(|output| std::io::read_to_string(output).ok())
        .unwrap_or_default();
    // The executor's main loop may have reaped it.
    let _ = child.wait();
    jobs.contains(|it: char| it.is_ascii_digit())
}

/// The first process of a container, if it runs on this host. An engine in a virtual machine reports pids that belong to
/// other processes here.
pub fn local_pid(details: &ContainerInspectResponse) -> Option<i32> {
    let pid = i32::try_from(details.state.as_ref()?.pid?).ok()?;
    let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    groups.contains(details.id.as_deref()?).then_some(pid)
}

/// Waits until the engine reports the end of the container, and then for the rest of the output. A stopping engine may
/// end its containers without a report; `pid`, from [`local_pid`], reveals this.
pub async fn wait_for_exit(
    engine: &Engine,
    name: &str,
    pid: Option<i32>,
    mut output: JoinHandle<Sinks>,
) -> ContainerExit {
    let mut exit_code = wait(engine, name, &output).await;
    let mut during_outage = false;
    let mut backoff = BACKOFF;
    let mut ended_at = None;
    while exit_code.is_none() {
        // The engine restarts or hangs. The container may still run, so ask until the engine answers.
        tokio::time::sleep(backoff.next_pause()).await;
        match engine.inspect(name).await.map(|inspected| inspected.state.unwrap_or_default()) {
            Ok(state) if state.running != Some(false) => {
                output = resume(engine, name, output).await;
                exit_code = wait(engine, name, &output).await;
                backoff.reset();
            }
            Ok(state) => {
                output = resume(engine, name, output).await;
                exit_code = Some(to_exit_code(state.exit_code.unwrap_or_default()));
                during_outage = true;
            }
            Err(EngineError::NotFound { .. }) => {
                output.abort();
                return ContainerExit::Removed;
            }
            Err(error) => {
                tracing::debug!(%error, "a request to the container engine failed; it is repeated");
                if pid.is_some_and(|pid| !tree::is_alive(pid))
                    && ended_at.get_or_insert_with(Instant::now).elapsed() >= ENGINE_RESTART_TIMEOUT
                {
                    output.abort();
                    return ContainerExit::EngineDown;
                }
            }
        }
    }
    if tokio::time::timeout(OUTPUT_TIMEOUT, &mut output).await.is_err() {
        output.abort();
    }
    let code = exit_code.unwrap_or_default();
    let out_of_memory = code != 0 && ran_out_of_memory(engine, name, code).await;
    ContainerExit::Exited { code, out_of_memory, during_outage }
}

/// Waits for the exit status. Returns `None` if the connection has ended, or if the engine has
/// returned an error, for example because it is stopping.
async fn wait(engine: &Engine, name: &str, output: &JoinHandle<Sinks>) -> Option<i32> {
    // If the version request fails, the engine may be a restarting Podman, so the caller retries.
    if engine.is_podman().await.ok()? && !poll_podman_exit(engine, name, output).await {
        return None;
    }
    let options = WaitContainerOptionsBuilder::default().condition("not-running").build();
    match engine.docker().wait_container(name, Some(options)).next().await? {
        Ok(ended) if ended.status_code >= 0 => {
            let error = ended.error.and_then(|error| error.message).unwrap_or_default();
            error.is_empty().then(|| to_exit_code(ended.status_code))
        }
        // bollard returns all exit statuses above 0 as this error.
        Err(Error::DockerContainerWaitError { code: status, error }) if error.is_empty() => {
            Some(to_exit_code(status))
        }
        _ => None,
    }
}

/// Waits for a Podman container to exit. Returns false if its output ended but it still runs, or if Podman is down.
///
/// The executor polls the container's state every 5 s, and more often after the end of its output. It does not call
/// Podman's `/wait`: Podman 4 then busy-polls the container, which takes a whole CPU.
async fn poll_podman_exit(engine: &Engine, name: &str, output: &JoinHandle<Sinks>) -> bool {
    const PAUSE: Duration = Duration::from_millis(100);
    /// Number of pauses between two requests while the output is open. EOF on the output is not a
    /// reliable signal: a process that outlives the container may keep the output open.
    const PAUSES_WITH_OUTPUT: usize = 50;
    /// Maximum number of requests after the end of the output. Podman notices the end of the
    /// container a moment later.
    const REQUESTS_AFTER_OUTPUT: usize = 20;
    let (mut pauses, mut requests) = (0_usize, 0);
    while requests < REQUESTS_AFTER_OUTPUT {
        let output_ended = output.is_finished();
        if output_ended || pauses % PAUSES_WITH_OUTPUT == PAUSES_WITH_OUTPUT - 1 {
            match engine.inspect(name).await.map(|inspected| inspected.state.unwrap_or_default()) {
                Ok(state) if state.running == Some(false) => return true,
                Ok(_) => requests += usize::from(output_ended),
                Err(_) => return false,
            }
        }
        tokio::time::sleep(PAUSE).await;
        pauses += 1;
    }
    false
}

/// Engines report exit statuses as 64-bit numbers.
fn to_exit_code(status: i64) -> i32 {
    i32::try_from(status).unwrap_or(i32::MAX)
}

/// Connects to the container's output again if the connection has ended.
async fn resume(engine: &Engine, name: &str, mut output: JoinHandle<Sinks>) -> JoinHandle<Sinks> {
    // A stopping engine closes its connections one at a time, and may close the output stream last.
    let Ok(ended) = tokio::time::timeout(OUTPUT_END_DELAY, &mut output).await else {
        return output;
    };
    // If the task that forwards the output has panicked, the rest of the output is lost. Return a
    // handle that never finishes, so that callers treat the output as still open.
    let Ok(sinks) = ended else { return tokio::spawn(std::future::pending()) };
    tokio::spawn(sinks.resume(engine.clone(), name.to_owned()))
}

/// Whether the container with the exit status `code` ended because its memory ran out.
async fn ran_out_of_memory(engine: &Engine, name: &str, code: i32) -> bool {
    let killed = |state: ContainerState| state.oom_killed == Some(true);
    let inspect = || async { engine.inspect(name).await.ok()?.state.map(killed) };
    match inspect().await {
        // The kernel may have killed the container, and the engine has not noticed yet.
        Some(false) if code == SIGKILL_STATUS => {
            tokio::time::sleep(OOM_REPORT_DELAY).await;
            inspect().await.unwrap_or(false)
        }
        result => result.unwrap_or(false),
    }
}

/// Ends the whole container when one of its processes runs out of memory, since the other processes
/// may not work without that process. `limit`: the container's memory limit in bytes.
pub async fn watch_memory(
    engine: Engine,
    name: String,
    limit: Option<u64>,
    is_spared: impl Fn() -> bool,
    events: EventSender,
) {
    let filters = HashMap::from([("container", vec![name.as_str()]), ("event", vec!["oom"])]);
    let mut options = EventsOptionsBuilder::default().filters(&filters);
    let start_time = Timestamp::now().as_second().to_string();
    loop {
        let mut stream = std::pin::pin!(engine.docker().events(Some(options.clone().build())));
        while let Some(Ok(_)) = stream.next().await {
            // On cgroup v1, each container gets the event when a group above it runs out. The kill follows the event.
            tokio::time::sleep(OOM_REPORT_DELAY).await;
            if is_spared() {
                continue;
            }
            let failure = Failure {
                reason: FailureReason::OutOfMemory,
                message: out_of_memory_message(limit),
            };
            events.send(Event::Fail { failure, grace: Duration::ZERO }).await;
            return;
        }
        tokio::time::sleep(SUBSCRIBE_PAUSE).await;
        // When resubscribing, also request the events that were missed while disconnected.
        options = options.since(&start_time);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::events;
    use axum::Router;
    use axum::extract::{Path, RawQuery};
    use axum::routing::{get, post};
    use axum::{Json, http::StatusCode};
    use serde_json::json;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn an_oom_event_between_two_subscriptions_ends_the_container() {
        // Closes each connection at once. Only a request for past events gets the event.
        let handler = |RawQuery(query): RawQuery| async move {
            let wants_past_events = query.unwrap_or_default().contains("since=");
            let count = if wants_past_events { 2 } else { 0 };
            "{\"Type\": \"container\", \"Action\": \"oom\"}\n".repeat(count)
        };
        let dir = tempfile::tempdir().unwrap();
        let engine = serve(dir.path(), Router::new().route("/events", get(handler))).await;
        let (sender, mut events) = events::channel().unwrap();
        // The first event is about the kill of another container's process.
        let received = AtomicUsize::new(0);
        let is_spared = || received.fetch_add(1, Ordering::Relaxed) == 0;
        let watch = watch_memory(engine, "c".into(), None, is_spared, sender);
        tokio::time::timeout(Duration::from_secs(90), watch).await.unwrap();
        let Some(Event::Fail { failure, .. }) = events.next() else { panic!("no failure") };
        assert_eq!((failure.reason, received.into_inner()), (FailureReason::OutOfMemory, 2));
    }

    #[tokio::test]
    async fn without_its_engine_a_container_ends_only_if_its_process_has_ended() {
        let dir = tempfile::tempdir().unwrap();
        let engine = serve(dir.path(), Router::new().fallback(StatusCode::BAD_GATEWAY)).await;
        let mut child = std::process::Command::new("true").spawn().unwrap();
        child.wait().unwrap();
        tokio::time::pause();
        let [ended, running] = [child.id(), std::process::id()].map(|pid| i32::try_from(pid).ok());
        let down = Some(ContainerExit::EngineDown);
        for (pid, expected) in [(ended, down), (running, None), (None, None)] {
            let exit = wait_for_exit(&engine, "c", pid, tokio::spawn(async { sinks() }));
            let exit = tokio::time::timeout(10 * ENGINE_RESTART_TIMEOUT, exit).await;
            assert_eq!(exit.ok(), expected, "{pid:?}");
        }
    }

    /// Podman would busy-poll the container if the executor mistook it for Docker and called
    /// `/wait`.
    #[tokio::test]
    async fn podman_is_recognized_if_the_first_version_request_fails() {
        static VERSION_REQUESTS: AtomicUsize = AtomicUsize::new(0);
        let version = || async {
            let is_first = VERSION_REQUESTS.fetch_add(1, Ordering::Relaxed) == 0;
            let status = if is_first { StatusCode::BAD_GATEWAY } else { StatusCode::OK };
            (
                status,
                Json(json!({ "Components": [{ "Name": "Podman Engine", "Version": "4.3.1" }] })),
            )
        };
        let inspect = || async { Json(json!({ "State": { "Running": true } })) };
        let (sender, mut requests) = mpsc::unbounded_channel();
        let request = move |Path(request): Path<String>| async move {
            let _ = sender.send(request);
            StatusCode::INTERNAL_SERVER_ERROR
        };
        let router = Router::new()
            .route("/version", get(version))
            .route("/containers/c/json", get(inspect))
            .route("/containers/c/{request}", post(request));
        let dir = tempfile::tempdir().unwrap();
        let engine = serve(dir.path(), router).await;
        let output = tokio::spawn(async { sinks() });
        let waiting = tokio::spawn(async move { wait_for_exit(&engine, "c", None, output).await });
        // With Docker, a call of `/wait` would come between the two `attach` requests.
        assert_eq!(requests.recv().await.as_deref(), Some("attach"));
        assert_eq!(requests.recv().await.as_deref(), Some("attach"));
        waiting.abort();
    }

    /// Podman 5.5 has this health after a container has ended during the image's `HEALTHCHECK`.
    #[tokio::test]
    async fn the_end_is_noticed_if_podman_reports_values_that_docker_does_not_have() {
        let version = json!({ "Components": [{ "Name": "Podman Engine", "Version": "5.5.0" }] });
        let state = json!({
            "Status": "exited", "Running": false, "ExitCode": 3, "OOMKilled": false,
            "Health": { "Status": "stopped", "FailingStreak": 0 },
        });
        let router = Router::new()
            .route("/version", get(Json(version)))
            .route("/containers/c/json", get(Json(json!({ "State": state }))))
            .route("/containers/c/wait", post(Json(json!({ "StatusCode": 3 }))));
        let dir = tempfile::tempdir().unwrap();
        let engine = serve(dir.path(), router).await;
        let exit = wait_for_exit(&engine, "c", None, tokio::spawn(async { sinks() }));
        assert_eq!(
            tokio::time::timeout(Duration::from_secs(30), exit).await.unwrap(),
            ContainerExit::Exited { code: 3, out_of_memory: false, during_outage: false }
        );
    }

    #[tokio::test]
    async fn output_is_resumed_if_the_engine_closes_its_connection_late() {
        let (sender, mut requests) = mpsc::unbounded_channel();
        let attach = move || async move {
            let _ = sender.send(());
            StatusCode::INTERNAL_SERVER_ERROR
        };
        let dir = tempfile::tempdir().unwrap();
        let engine =
            serve(dir.path(), Router::new().route("/containers/c/attach", post(attach))).await;
        let output = tokio::spawn(async {
            tokio::time::sleep(OUTPUT_END_DELAY / 10).await;
            sinks()
        });
        let _output = resume(&engine, "c", output).await;
        requests.recv().await.unwrap();
    }

    async fn serve(folder: &std::path::Path, router: Router) -> Engine {
        let socket = folder.join("engine.sock");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        let router = router.route("/_ping", get(|| async { "OK" }));
        tokio::spawn(async move { axum::serve(listener, router).await });
        Engine::connect(&socket).await.unwrap()
    }

    fn sinks() -> Sinks {
        let [(_, stdout), (_, stderr)] = [(); 2].map(|()| nix::unistd::pipe().unwrap());
        Sinks::new(stdout, stderr).unwrap()
    }
}
