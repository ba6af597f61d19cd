//! Runs a container, from pulling its image to its removal.

use super::create::EarlyContainer;
use super::error::StartError;
use super::exit::{ContainerExit, ENGINE_RESTART_TIMEOUT, local_pid, wait_for_exit, watch_memory};
use super::first_process::{self, FirstProcess};
use super::shell::CommandShell;
use super::streams::{OutputStream, Sinks, attach};
use super::{DesiredState, body, checked_mounts, create, exec, image, open_files, overlay, owner};
use super::{address, dns_relay, fill, group_network};
use crate::container::{Container, ManagedFolder, pause};
use crate::engine::{
    Engine, EngineError, REQUEST_TIMEOUT, RETRY_PAUSE, SLOW_REQUEST_TIMEOUT, SocketState,
    containers,
};
use crate::executor::events::{Ended, Event, EventSender, Execute, Started};
use crate::executor::oom::{has_had_no_kill, out_of_memory_message};
use crate::executor::{FailureReason, Outcome, TaskFile};
use bollard::Docker;
use bollard::models::{ContainerCreateBody, ContainerInspectResponse};
use bollard::query_parameters::{KillContainerOptionsBuilder, StartContainerOptions};
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// How long a killed task waits for the creation of its container, so that the executor can remove
/// it. The agent's clean-up removes a container that is created later.
const CREATION_GRACE: Duration = Duration::from_secs(5);

/// The service of Podman 4.3 keeps listening on the host ports of a removed container for a while,
/// and then refuses the next container with this message.
const PORT_IS_HELD: &str = "cannot listen on the";
/// For a port or an address that is taken.
const NETWORK_RETRIES: u32 = 10;

/// Runs one container.
pub struct Job {
    /// The task's folder.
    pub dir: PathBuf,
    pub task: Arc<TaskFile>,
    pub container: Arc<Container>,
    pub events: EventSender,
    /// The state that the executor requests.
    pub desired: watch::Receiver<DesiredState>,
    /// Commands to run in the container.
    pub commands: mpsc::Receiver<Execute>,
    /// Whether the container was removed.
    pub is_clean: Arc<AtomicBool>,
    /// Whether the engine was asked to start the container.
    pub may_be_running: bool,
}

/// A running container.
struct Running {
    engine: Engine,
    /// Forwards the output until its connection ends.
    output: tokio::task::JoinHandle<Sinks>,
    /// The signal that asks the container to end, such as `SIGTERM`.
    stop_signal: String,
    shell: Option<CommandShell>,
    pid: Option<i32>,
    /// As the engine reports it. With the overlay network, the engine is on this host.
    reported_pid: i32,
}

impl Job {
    /// Runs the container until it is removed. `stdout` and `stderr`: pipes for its output.
    pub async fn run(mut self, stdout: OwnedFd, stderr: OwnedFd) {
        let ended = match self.start(stdout, stderr).await {
            Ok(running) => self.supervise(running).await,
            Err(StartError { message, reason }) => {
                Ended { outcome: Outcome::NotStarted, message, reason }
            }
        };
        self.events.send(Event::Ended(ended)).await;
        // The main loop requests the removal as soon as it gets this event.
        let _ = self.desired.wait_for(|desired| *desired == DesiredState::Remove).await;
        self.remove().await;
        self.is_clean.store(true, Ordering::Release);
        self.events.send(Event::ContainerRemoved).await;
    }

    async fn start(&mut self, stdout: OwnedFd, stderr: OwnedFd) -> Result<Running, StartError> {
        let sinks = Sinks::new(stdout, stderr)?;
        let engine = self.unless_killed(self.connect()).await?;
        let (image, ()) =
            tokio::try_join!(self.ensure_image(&engine), self.check_network(&engine))?;
        let volumes = create::external_volumes(&engine, &self.container);
        self.unless_killed(async { volumes.await.map_err(StartError::from) }).await?;
        let fills = fill::all(&engine, &self.container, &image, &self.task.sandbox, &self.events);
        self.unless_killed(async { fills.await.map_err(StartError::from) }).await?;
        if self.container.shares_secrets {
            owner::share_secrets(&self.dir)
                .map_err(|error| format!("its secrets cannot be shared: {error}"))?;
        }
        // Dropped at the end of this function, when the container has its own mounts.
        let mounts = checked_mounts::create(&self.container, &self.task.sandbox).await?;
        let request = body::of(&self.container, &image, &self.task.sandbox, mounts.as_ref())?;
        match self.launch(&engine, request, &image, sinks).await {
            Ok(running) => Ok(running),
            Err(failure) => {
                // The error may only mean that the engine's response was lost. The end of a
                // container that was never started is reported even if the engine hangs.
                if self.may_be_running {
                    self.remove().await;
                }
                Err(failure)
            }
        }
    }

    /// Runs `work`, and cancels it if the task is killed.
    async fn unless_killed<T>(
        &self,
        work: impl Future<Output = Result<T, StartError>>,
    ) -> Result<T, StartError> {
        let mut desired = self.desired.clone();
        tokio::select! {
            result = work => result,
            _ = desired.wait_for(|desired| *desired >= DesiredState::Stop) => Err(killed_before_start()),
        }
    }

    /// Connects to the engine, which may be restarting. systemd keeps its socket open meanwhile.
    async fn connect(&self) -> Result<Engine, StartError> {
        let deadline = Instant::now() + ENGINE_RESTART_TIMEOUT;
        let has_stopped = || SocketState::of(&self.container.engine) != SocketState::Open;
        loop {
            match Engine::connect(&self.container.engine).await {
                Ok(engine) => return Ok(engine),
                Err(error) if Instant::now() >= deadline || has_stopped() => {
                    return Err(error.into());
                }
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// Finds the image, or pulls it. A kill cancels only the pull. If the engine already has the
    /// image, the agent may be creating the container, and the executor can only remove that
    /// container after its creation has finished.
    async fn ensure_image(&self, engine: &Engine) -> Result<image::Image, StartError> {
        let container = &*self.container;
        let found = image::find(engine, &container.image).await?;
        let is_new = found.is_none();
        if let Some(image) = found.filter(|_| !container.force_pull) {
            return Ok(image);
        }
        if pause::has_pause_image(container) {
            return image::create_empty(engine, &container.image).await;
        }
        let (sandbox, events) = (&self.task.sandbox, &self.events);
        self.unless_killed(image::pull(engine, container, is_new, sandbox, &self.dir, events)).await
    }

    async fn check_network(&self, engine: &Engine) -> Result<(), StartError> {
        if self.container.group_network.is_some() {
            return Ok(());
        }
        let Some(network_file) = &self.container.overlay else {
            overlay::check_unused(engine, &self.container).await?;
            return Ok(body::check_network(engine, &self.container).await?);
        };
        let prepared = overlay::prepare(engine, network_file, &self.events);
        self.unless_killed(async { prepared.await.map_err(StartError::from) }).await
    }

    /// Creates the container and starts it. If the engine or the image does not support an optional setting, tries
    /// again without this setting.
    async fn launch(
        &mut self,
        engine: &Engine,
        mut request: ContainerCreateBody,
        image: &image::Image,
        sinks: Sinks,
    ) -> Result<Running, StartError> {
        let container = self.container.clone();
        let fallback_user = container.fallback_user.as_deref();
        let mut started = self.try_start(engine, &request, image, EarlyContainer::TakeOver).await;
        let mut retries = 0..NETWORK_RETRIES;
        while let Err(error) = &started {
            let dropped = body::drop_unsupported(error, &mut request, fallback_user)
                .or_else(|| open_files::drop_default(error, &mut request, &container.body));
            if let Some(dropped) = dropped {
                tracing::warn!(%error, "the container starts without {dropped}");
            } else if error.to_string().contains(PORT_IS_HELD) && retries.next().is_some() {
                tokio::time::sleep(RETRY_PAUSE).await;
            } else if address::is_taken(error, &container, &request) && retries.next().is_some() {
                tracing::warn!(%error, "the container gets the next address");
            } else {
                break;
            }
            self.remove().await;
            started = self.try_start(engine, &request, image, EarlyContainer::Replace).await;
        }
        let started = started.map_err(|error| body::explain(&error))?;
        let output_stream = started.ok_or_else(killed_before_start)?;
        let output = tokio::spawn(sinks.forward(output_stream));
        let details = engine.inspect(&self.container.name).await.unwrap_or_default();
        let (started, pid) = (describe_start(&details), local_pid(&details));
        let reported_pid = started.pid;
        let shell = CommandShell::of(&container.name, &request, started.pid);
        self.events.send(Event::Started(started)).await;
        let stop_signal = details.config.and_then(|config| config.stop_signal);
        let stop_signal = stop_signal.filter(|signal| !signal.is_empty());
        let stop_signal = stop_signal.unwrap_or_else(|| "SIGTERM".into());
        Ok(Running { engine: engine.clone(), output, stop_signal, shell, pid, reported_pid })
    }

    /// Creates the container and starts it. `None`: the container was not started, since the task
    /// was killed in the meantime.
    async fn try_start(
        &mut self,
        engine: &Engine,
        request: &ContainerCreateBody,
        image: &image::Image,
        early: EarlyContainer,
    ) -> Result<Option<OutputStream>, EngineError> {
        let name = self.container.name.as_str();
        let create = async {
            group_network::create(engine, &self.container).await?;
            let with_address =
                address::assign(engine, &self.container, &self.task.sandbox, request);
            create::take_or_create(engine, name, with_address, early).await?;
            let folders = ManagedFolder::of_task(&self.container.mounts);
            owner::change_owner(engine, name, request, image, &self.dir, folders).await;
            // Attach before the start, so that no output is lost.
            attach(engine, name).await
        };
        let mut desired = self.desired.clone();
        let abandoned = async {
            let _ = desired.wait_for(|desired| *desired >= DesiredState::Stop).await;
            tokio::time::sleep(CREATION_GRACE).await;
        };
        let output = tokio::select! {
            output = create => output?,
            () = abandoned => return Ok(None),
        };
        if *self.desired.borrow() >= DesiredState::Stop {
            return Ok(None);
        }
        self.may_be_running = true;
        let start = |docker: Docker| async move {
            docker.start_container(name, None::<StartContainerOptions>).await
        };
        engine.send_request(SLOW_REQUEST_TIMEOUT, start).await.map(|_| Some(output))
    }

    /// Waits for the end of the container. Meanwhile, sends signals to it, and runs commands in it.
    async fn supervise(&mut self, running: Running) -> Ended {
        let Running { engine, output, stop_signal, shell, pid, reported_pid } = running;
        let name = self.container.name.clone();
        let first_process = pid.and_then(FirstProcess::find);
        let mut work = JoinSet::new();
        let limit = self.container.memory_limit();
        let is_spared = move || pid.is_some_and(has_had_no_kill);
        work.spawn(watch_memory(
            engine.clone(),
            name.clone(),
            limit,
            is_spared,
            self.events.clone(),
        ));
        if let Some(server) = self.container.dns_relay {
            work.spawn(dns_relay::run(reported_pid, server));
        }
        let is_local = pid.is_some() || self.container.overlay.is_some();
        if is_local {
            work.spawn(first_process::report_end(reported_pid, self.events.clone()));
        }
        // The state for which the last signal was sent.
        let mut signalled = DesiredState::Run;
        let end = {
            let mut end = std::pin::pin!(wait_for_exit(&engine, &name, pid, output));
            loop {
                let desired = *self.desired.borrow_and_update();
                if desired > signalled {
                    signalled = desired;
                    let (engine, name) = (engine.clone(), name.clone());
                    if desired == DesiredState::Stop {
                        work.spawn(stop(engine, name, stop_signal.clone(), shell.clone()));
                    } else {
                        work.spawn(send_signal(engine, name, "SIGKILL".into()));
                    }
                }
                tokio::select! {
                    end = &mut end => break end,
                    _ = self.desired.changed() => {}
                    Some(execute) = self.commands.recv() => {
                        work.spawn(exec::run(engine.clone(), name.clone(), pid.is_some(), execute));
                    }
                    Some(_) = work.join_next() => {}
                }
            }
        };
        if let Some(process) = first_process {
            process.ensure_ended().await;
        }
        if self.container.may_end
            && signalled == DesiredState::Run
            && end.is_stop_by_host(&engine).await
        {
            let message = "the task's container was stopped with its host or its engine".into();
            return Ended { outcome: Outcome::Lost, message, reason: None };
        }
        self.describe_end(end)
    }

    fn describe_end(&self, end: ContainerExit) -> Ended {
        match end {
            ContainerExit::Exited { code, out_of_memory: false, during_outage } => {
                let outcome = Outcome::Code(code);
                // If the command does not exist, the container's init exits with the same status as
                // a shell would.
                let mut message = outcome.describe_shell();
                if during_outage {
                    message.push_str(" while the container engine did not respond");
                }
                Ended { outcome, message, reason: None }
            }
            ContainerExit::Exited { code, out_of_memory: true, .. } => Ended {
                outcome: Outcome::Code(code),
                message: out_of_memory_message(self.container.memory_limit()),
                reason: Some(FailureReason::OutOfMemory),
            },
            ContainerExit::Removed => Ended {
                outcome: Outcome::Lost,
                message: "the task's container was removed".into(),
                reason: None,
            },
            ContainerExit::EngineDown => Ended {
                outcome: Outcome::Lost,
                message: "the task's container has ended, and its engine does not respond".into(),
                reason: None,
            },
        }
    }

    /// Removes the container, running or not, and retries until that succeeds.
    async fn remove(&self) {
        while let Err(error) = remove(&self.container).await {
            tracing::warn!(%error, "cannot remove the container; retrying");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

fn killed_before_start() -> StartError {
    "killed before its container was started".to_owned().into()
}

async fn remove(container: &Container) -> Result<(), EngineError> {
    let engine = Engine::connect(&container.engine).await?;
    containers::remove(&engine, &container.name).await?;
    group_network::remove_if_unused(&engine, container).await;
    Ok(())
}

/// Sends the stop signal: first to the processes of the `shell`, and then to the container.
async fn stop(engine: Engine, name: String, signal: String, shell: Option<CommandShell>) {
    let _paused_shell = match shell {
        Some(shell) => shell.stop_other_processes(&signal).await,
        None => None,
    };
    send_signal(engine, name, signal).await;
}

/// Sends a signal, and retries until the engine has responded.
async fn send_signal(engine: Engine, name: String, signal: String) {
    loop {
        let options = KillContainerOptionsBuilder::default().signal(&signal).build();
        let sent = engine.send_request(REQUEST_TIMEOUT, |docker| {
            let name = name.clone();
            async move { docker.kill_container(&name, Some(options)).await }
        });
        match sent.await {
            Err(error) if !error.is_response() => {
                tracing::warn!(%error, "cannot send a signal to the container; retrying")
            }
            // An engine that rejects SIGKILL may accept it later. If the container is not running,
            // no signal is needed.
            Err(EngineError::Refused { message }) if signal == "SIGKILL" => {
                tracing::warn!(message, "cannot kill the container; retrying");
            }
            _ => return,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn describe_start(details: &ContainerInspectResponse) -> Started {
    let pid = details.state.as_ref().and_then(|state| state.pid);
    let networks =
        details.network_settings.iter().filter_map(|settings| settings.networks.as_ref());
    let endpoints = networks.flat_map(|networks| networks.values());
    let addresses =
        endpoints.flat_map(|endpoint| [&endpoint.ip_address, &endpoint.global_ipv6_address]);
    Started {
        pid: pid.and_then(|pid| i32::try_from(pid).ok()).unwrap_or_default(),
        addresses: addresses.flatten().filter_map(|address| address.parse().ok()).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::container::{HostPathPolicy, ImageName};
    use crate::executor::events;
    use axum::routing::{delete, get, post};
    use axum::{Json, Router};
    use http::StatusCode;
    use nix::unistd::pipe;
    use serde_json::json;
    use std::sync::Mutex;

    #[tokio::test]
    async fn a_task_that_is_killed_while_its_container_is_created_does_not_start() {
        let desired = watch::Sender::new(DesiredState::Run);
        let steps: Arc<Mutex<Vec<&str>>> = Arc::default();
        let (kill, created) = (desired.clone(), steps.clone());
        let create = move || async move {
            created.lock().unwrap().push("create");
            kill.send_replace(DesiredState::Stop);
            (StatusCode::CREATED, Json(json!({ "Id": "c", "Warnings": [] })))
        };
        let attach = || async {
            let stream = ("content-type", "application/vnd.docker.multiplexed-stream");
            (
                StatusCode::SWITCHING_PROTOCOLS,
                [("connection", "Upgrade"), ("upgrade", "tcp"), stream],
            )
        };
        let record_step = |name: &'static str| {
            let steps = steps.clone();
            move || async move {
                steps.lock().unwrap().push(name);
                StatusCode::NO_CONTENT
            }
        };
        let router = Router::new()
            .route("/_ping", get(|| async { "OK" }))
            .route("/images/{name}/json", get(|| async { Json(json!({ "Id": "i" })) }))
            .route("/containers/create", post(create))
            .route("/containers/c/attach", post(attach))
            .route("/containers/c/start", post(record_step("start")))
            .route("/containers/c", delete(record_step("remove")));
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("engine.sock");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        tokio::spawn(async move { axum::serve(listener, router).await });

        let task = json!({
            "format": 2, "task": "t", "program": { "shell": "" }, "environment": {}, "grace_ms": 0, "log_bytes": 1,
            "sandbox": dir.path().join("sandbox"), "socket": dir.path().join("executor.sock"),
        });
        let container = Container {
            group_network: None,
            fills: Vec::new(),
            shares_secrets: false,
            may_end: false,
            dns_relay: None,
            engine: socket,
            name: "c".into(),
            image: ImageName::parse("app").unwrap(),
            force_pull: false,
            body: ContainerCreateBody::default(),
            starts_in_sandbox: false,
            fallback_user: None,
            overlay: None,
            ports: Vec::new(),
            mounts: Vec::new(),
            host_paths: HostPathPolicy::Any,
            registry_config: None,
            credentials: Ok(None),
            selinux: false,
        };
        let mut job = Job {
            dir: dir.path().to_owned(),
            task: Arc::new(serde_json::from_value(task).unwrap()),
            container: Arc::new(container),
            events: events::channel().unwrap().0,
            desired: desired.subscribe(),
            commands: mpsc::channel(1).1,
            is_clean: Arc::default(),
            may_be_running: false,
        };
        let [(_stdout, to_stdout), (_stderr, to_stderr)] = [(); 2].map(|()| pipe().unwrap());
        let Err(error) = job.start(to_stdout, to_stderr).await else {
            panic!("the container has started")
        };
        assert_eq!(error.message, "killed before its container was started");
        assert_eq!(*steps.lock().unwrap(), ["create"], "the end does not wait for the removal");
    }
}
