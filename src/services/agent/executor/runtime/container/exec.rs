use crate::engine::{Engine, EngineError, REQUEST_TIMEOUT};
use crate::executor::events::{CheckError, Execute};
use crate::executor::tree;
use bollard::Docker;
use bollard::exec::{CreateExecOptions, StartExecResults};
use bollard::models::ExecInspectResponse;
use futures::StreamExt as _;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Pause between two requests for the state of a command.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What engines say if they cannot start the runtime, as during its upgrade.
const RUNTIME_FAULTS: [&str; 3] = ["\"runc\"", "\"crun\"", "fork/exec"];
/// What runtimes say if the command itself is wrong.
const COMMAND_FAULTS: [&str; 4] =
    ["executable file", "exec: \"", "permission denied", "exec format error"];

/// Runs a command in the container, with the container's environment, user and working directory.
/// `is_local`: the engine's process ids are those of this host.
pub async fn run(engine: Engine, name: String, is_local: bool, execute: Execute) {
    let Execute { command, environment, limit, mut reply } = execute;
    let variables = environment.iter().map(|(name, value)| format!("{name}={value}"));
    let options = CreateExecOptions {
        cmd: Some(command),
        env: Some(variables.collect()),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        ..CreateExecOptions::default()
    };
    let created = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        docker.create_exec(&name, options).await
    });
    let id = match created.await {
        Ok(created) => created.id,
        Err(error) => return drop(reply.send(Err(blame(error)))),
    };
    if reply.is_closed() {
        return;
    }
    // Complete this request even if the caller stops waiting: the command may start, and must then be killed.
    let started = match start(&engine, &id).await {
        Ok(started) => started,
        Err(error) => {
            let _ = reply.send(Err(blame(error.clone())));
            if !error.is_response() {
                kill_command(&engine, &id).await;
            }
            return;
        }
    };
    let (mut start_of_output, began) = (String::new(), Instant::now());
    tokio::select! {
        _ = timeout(limit, read_output(started, &mut start_of_output)) => {}
        () = reply.closed() => return kill_command(&engine, &id).await,
    }
    let (is_late, state) = (began.elapsed() >= limit, inspect(&engine, &id).await);
    let result = state.map_err(blame).and_then(|state| {
        let pid = state.pid.unwrap_or_default() as i32;
        match (state.running == Some(true), state.exit_code) {
            (true, _) if is_late && pid > 0 && (!is_local || tree::is_alive(pid)) => {
                Err(CheckError::timed_out(limit))
            }
            // Docker reports in this way that it could not start a process.
            (false, Some(126 | 128)) if pid == 0 && !start_of_output.is_empty() => {
                Err(blame_by_text(start_of_output))
            }
            (false, Some(code)) => Ok(code as i32),
            _ => Err(CheckError::NotRun(
                "the container engine reports no result of the command".into(),
            )),
        }
    });
    let may_be_running = result.is_err();
    let _ = reply.send(result);
    if may_be_running {
        kill_command(&engine, &id).await;
    }
}

fn blame(error: EngineError) -> CheckError {
    match error {
        EngineError::Conflict { message } if message.contains("paused") => {
            CheckError::Failed(message)
        }
        error if error.is_response() => blame_by_text(error.to_string()),
        error => CheckError::NotRun(error.to_string()),
    }
}

fn blame_by_text(text: String) -> CheckError {
    let has = |faults: &[&str]| faults.iter().any(|fault| text.to_lowercase().contains(fault));
    match has(&COMMAND_FAULTS) && !has(&RUNTIME_FAULTS) {
        true => CheckError::Failed(text),
        false => CheckError::NotRun(text),
    }
}

async fn start(engine: &Engine, id: &str) -> Result<StartExecResults, EngineError> {
    let start = |docker: Docker| async move { docker.start_exec(id, None).await };
    engine.send_request(REQUEST_TIMEOUT, start).await
}

/// The output ends when the command exits.
async fn read_output(started: StartExecResults, start: &mut String) {
    let StartExecResults::Attached { mut output, .. } = started else { return };
    while let Some(Ok(chunk)) = output.next().await {
        if start.is_empty() {
            *start = mesoform_api::monitoring::excerpt(&chunk.to_string());
        }
    }
}

pub async fn inspect(engine: &Engine, id: &str) -> Result<ExecInspectResponse, EngineError> {
    let inspect = |docker: Docker| async move { docker.inspect_exec(id).await };
    engine.send_request(REQUEST_TIMEOUT, inspect).await
}

/// Kills the command's processes, if the executor has permission. The engine API has no endpoint to
/// kill an exec command.
async fn kill_command(engine: &Engine, id: &str) {
    let Some(pid) = find_process(engine, id).await else { return };
    // Runtimes start the command in a session of its own: its process group includes its children.
    let _ = getpgid(Some(pid)).and_then(|group| killpg(group, Signal::SIGKILL));
    let _ = kill(pid, Signal::SIGKILL);
}

/// The process of a command, if it runs on this host.
pub async fn find_process(engine: &Engine, id: &str) -> Option<Pid> {
    let deadline = Instant::now() + REQUEST_TIMEOUT;
    loop {
        let command = inspect(engine, id).await.ok()?;
        let is_running = command.running == Some(true);
        let pid = command.pid.and_then(|pid| i32::try_from(pid).ok()).filter(|pid| *pid > 1);
        match (pid, command.container_id) {
            (Some(pid), Some(container)) if is_running && !container.is_empty() => {
                // An engine in a virtual machine reports that machine's pid: check that the pid
                // belongs to the container on this host.
                let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
                return groups.contains(&container).then(|| Pid::from_raw(pid));
            }
            // Engines answer the start request before the command has a pid.
            _ if (is_running || command.exit_code.is_none()) && Instant::now() < deadline => {
                sleep(POLL_INTERVAL).await;
            }
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{get, post};
    use axum::{Json, Router};
    use http::StatusCode;
    use serde_json::json;
    use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
    use tokio::sync::{oneshot, watch};

    /// The state of the command in the simulated engine.
    #[derive(Clone, Copy, PartialEq)]
    enum Step {
        Created,
        Starting,
        Started,
        Running,
    }

    #[tokio::test]
    async fn a_command_that_starts_after_its_caller_stopped_waiting_is_killed() {
        let mut command = std::process::Command::new("sleep");
        command.arg("60").process_group(0);
        let mut command = tokio::process::Command::from(command);
        let mut process = command.kill_on_drop(true).spawn().unwrap();
        let pid = process.id();
        let container = std::fs::read_to_string("/proc/self/cgroup").unwrap();

        let step = watch::Sender::new(Step::Created);
        let (at_start, at_inspect) = (step.clone(), step.clone());
        let start = move || async move {
            at_start.send_replace(Step::Starting);
            let _ = at_start.subscribe().wait_for(|step| *step != Step::Starting).await;
            (StatusCode::SWITCHING_PROTOCOLS, [("connection", "Upgrade"), ("upgrade", "tcp")])
        };
        let inspect = move || async move {
            let step = *at_inspect.borrow();
            if step == Step::Started {
                at_inspect.send_replace(Step::Running);
            }
            let pid = pid.filter(|_| step == Step::Running);
            let is_running = matches!(step, Step::Started | Step::Running);
            Json(json!({ "Running": is_running, "Pid": pid, "ContainerID": container }))
        };
        let router = Router::new()
            .route("/_ping", get(|| async { "OK" }))
            .route("/containers/c/exec", post(|| async { Json(json!({ "Id": "e" })) }))
            .route("/exec/e/start", post(start))
            .route("/exec/e/json", get(inspect));
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("engine.sock");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        tokio::spawn(async move { axum::serve(listener, router).await });

        let engine = Engine::connect(&socket).await.unwrap();
        let (reply, caller) = oneshot::channel();
        let execute = Execute {
            command: vec!["sleep".into()],
            environment: vec![],
            limit: REQUEST_TIMEOUT,
            reply,
        };
        tokio::spawn(run(engine, "c".into(), true, execute));
        step.subscribe().wait_for(|step| *step == Step::Starting).await.unwrap();
        drop(caller);
        step.send_replace(Step::Started);
        let ended = tokio::time::timeout(REQUEST_TIMEOUT, process.wait()).await;
        assert_eq!(ended.unwrap().unwrap().signal(), Some(libc::SIGKILL));
    }
}
