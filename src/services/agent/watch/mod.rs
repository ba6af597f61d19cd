//! The agent's side of an executor: starts the executor, receives its events, and determines how
//! its task has ended.

mod connection;
mod end;

use crate::condition::HostCondition;
use crate::container::Container;
use crate::core::{ExecutorEvent, TaskKey};
use crate::disk;
use crate::engine::{Engine, EngineError, RETRY_PAUSE, containers};
use crate::event::Event;
use crate::executor::protocol::ExecutorRequest;
use crate::executor::{Exit, Outcome, TaskFile, create_container_early};
use crate::launcher::{LaunchSettings, Launcher};
use crate::prepare::Prepared;
use connection::ExecutorConnection;
use mesoform_backoff::Backoff;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// Time limit for a new executor to listen on its socket.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for an executor to listen on its socket if an earlier agent process has started it.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const BACKOFF: Backoff = Backoff::from_millis(2, 200);
/// Time limit for removing the container of a dead executor before the end of the task is reported.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);
/// Capacity of the queue for requests to an executor.
const MAX_REQUESTS: usize = 16;

/// The exit to record for a task if its executor has ended without recording one.
#[derive(Clone)]
struct AssumedExit {
    outcome: Outcome,
    /// A message for users.
    message: String,
}

/// How to connect to an executor.
pub enum ConnectMode {
    /// Start the executor first.
    Launch(Prepare),
    /// An earlier agent process has started the executor. `may_be_starting`: the executor may not
    /// listen on its socket yet. `checked` is dropped when the executor has answered, or after the
    /// first attempt to connect. The agent registers with a master only after `checked` is dropped.
    Reconnect { may_be_starting: bool, checked: oneshot::Sender<()> },
}

/// Builds the executor's settings. May block.
pub type Prepare = Box<dyn FnOnce() -> Result<Prepared, String> + Send>;

/// State that all executor connections share.
#[derive(Clone)]
pub struct WatchContext {
    pub launcher: Arc<dyn Launcher>,
    pub content: Arc<crate::content::Provider>,
    pub events: mpsc::Sender<Event>,
    /// Limits the number of executors that start concurrently.
    pub starts: Arc<Semaphore>,
    pub condition: tokio::sync::watch::Receiver<HostCondition>,
}

/// Monitors one executor until its exit is stored.
pub struct ExecutorWatch {
    key: TaskKey,
    dir: PathBuf,
    sandbox: PathBuf,
    socket: PathBuf,
    context: WatchContext,
    requests: mpsc::Receiver<ExecutorRequest>,
    /// Whether the agent creates the task's container, in parallel with the start of the executor.
    creates_container: bool,
}

/// Why a launch has failed, as the message of the status update.
enum LaunchFailure {
    NotPrepared(String),
    /// The executor may still start.
    Launcher(String),
}

/// Why a connection to an executor has ended.
enum ConnectionEnd {
    /// The connection was closed.
    Closed,
    /// The exit was reported and stored.
    ExitStored,
    /// The agent is stopping.
    AgentStopping,
}

impl ExecutorWatch {
    /// Starts to monitor the executor, and returns a channel for requests to it.
    pub fn begin(
        key: TaskKey,
        paths: &crate::paths::AgentPaths,
        context: WatchContext,
        mode: ConnectMode,
    ) -> mpsc::Sender<ExecutorRequest> {
        let (sender, requests) = mpsc::channel(MAX_REQUESTS);
        let (dir, sandbox) = (paths.task(&key), paths.sandbox(&key));
        let socket = paths.socket(&key);
        let creates_container = false;
        let watch = Self { key, dir, sandbox, socket, context, requests, creates_container };
        tokio::spawn(watch.run(mode));
        sender
    }

    async fn run(mut self, mode: ConnectMode) {
        let mut assumed = exit_of_dead_executor();
        let mut checked = None;
        let time_limit = match mode {
            ConnectMode::Launch(prepare) => match self.launch(prepare).await {
                Ok(()) => START_TIMEOUT,
                // Without an executor, nothing can start the task, so its exit need not be recorded.
                Err(LaunchFailure::NotPrepared(message)) => {
                    let exit = Exit::now(Outcome::NotStarted, None, message);
                    return self.send(ExecutorEvent::Ended(exit)).await;
                }
                Err(LaunchFailure::Launcher(message)) => {
                    assumed = AssumedExit { outcome: Outcome::NotStarted, message };
                    Duration::ZERO
                }
            },
            ConnectMode::Reconnect { may_be_starting, checked: sender } => {
                checked = Some(sender);
                if may_be_starting { RECONNECT_TIMEOUT } else { Duration::ZERO }
            }
        };
        let _providing = AbortOnDropHandle::new(tokio::spawn(
            self.context.content.clone().provide(self.dir.clone()),
        ));
        self.monitor(Instant::now() + time_limit, assumed, checked).await;
    }

    /// Starts the executor.
    async fn launch(&mut self, prepare: Prepare) -> Result<(), LaunchFailure> {
        // The semaphore is never closed.
        let _permit = self.context.starts.clone().acquire_owned().await;
        let launch = self.prepare(prepare).await.map_err(LaunchFailure::NotPrepared)?;
        let launched = self.context.launcher.launch(&launch).await;
        launched
            .map_err(|e| LaunchFailure::Launcher(format!("the executor cannot be started: {e}")))
    }

    /// Writes the files for the executor, and starts to create the container.
    async fn prepare(&mut self, prepare: Prepare) -> Result<LaunchSettings, String> {
        let dir = self.dir.clone();
        let prepared = tokio::task::spawn_blocking(move || {
            let Prepared { file, launch, secrets } = prepare()?;
            for secret in &secrets {
                disk::write_secret(&secret.path, &secret.content).map_err(|e| e.to_string())?;
            }
            disk::write(&TaskFile::path(&dir), &file).map_err(|e| e.to_string())?;
            Ok::<_, String>((file, launch))
        });
        let (file, launch) = prepared.await.map_err(|e| e.to_string())??;
        // If the task has files to fetch, the executor creates the container after fetching them:
        // the files may contain credentials for the image, or symlinks in folders that are mounted.
        if let Some(container) = file.container.filter(|_| file.uris.is_empty()) {
            self.creates_container = true;
            tokio::spawn(create_container(container, file.sandbox, self.dir.clone()));
        }
        Ok(launch)
    }

    /// Connects and reconnects to the executor until the exit of its task is known. An executor that is not listening
    /// after `deadline` is assumed to be dead.
    async fn monitor(
        &mut self,
        mut deadline: Instant,
        mut assumed: AssumedExit,
        mut checked: Option<oneshot::Sender<()>>,
    ) {
        let mut backoff = BACKOFF;
        loop {
            if let Some(connection) = ExecutorConnection::connect(&self.socket).await {
                match self.listen(connection, &mut checked).await {
                    ConnectionEnd::ExitStored | ConnectionEnd::AgentStopping => return,
                    ConnectionEnd::Closed => {}
                }
                // If the executor has run before and does not listen any more, it has ended.
                deadline = Instant::now();
                assumed = exit_of_dead_executor();
                backoff.reset();
            }
            if let Some(exit) = self.find_exit(Instant::now() >= deadline, &assumed).await {
                let is_not_started = exit.outcome == Outcome::NotStarted;
                if exit.outcome == Outcome::Lost || (is_not_started && self.creates_container) {
                    self.remove_container().await;
                }
                self.send(ExecutorEvent::Ended(exit)).await;
                return;
            }
            drop(checked.take());
            if self.requests.is_closed() {
                return;
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Passes the executor's events to the main loop, and requests to the executor, until the connection ends.
    async fn listen(
        &mut self,
        mut connection: ExecutorConnection,
        checked: &mut Option<oneshot::Sender<()>>,
    ) -> ConnectionEnd {
        loop {
            tokio::select! {
                event = connection.next_event() => match event {
                    Some(ExecutorEvent::Ended(exit)) => {
                        self.send(ExecutorEvent::Ended(exit)).await;
                        return self.release(connection).await;
                    }
                    Some(executor_event) => {
                        self.send(executor_event).await;
                        drop(checked.take());
                    }
                    None => return ConnectionEnd::Closed,
                },
                request = self.requests.recv() => match request {
                    Some(request) => if connection.send(request).await.is_err() {
                        return ConnectionEnd::Closed;
                    },
                    None => return ConnectionEnd::AgentStopping,
                },
            }
        }
    }

    /// Waits until the agent has stored the exit, and then lets the executor stop. Drops other requests, since the task
    /// has ended.
    async fn release(&mut self, mut connection: ExecutorConnection) -> ConnectionEnd {
        while let Some(request) = self.requests.recv().await {
            if request == ExecutorRequest::Acknowledge {
                let _ = connection.send(request).await;
                return ConnectionEnd::ExitStored;
            }
        }
        ConnectionEnd::AgentStopping
    }

    /// The exit that the executor has recorded. If there is none and `timed_out` is true, records `assumed`.
    async fn find_exit(&self, timed_out: bool, assumed: &AssumedExit) -> Option<Exit> {
        let (dir, sandbox) = (self.dir.clone(), self.sandbox.clone());
        let assumed = assumed.clone();
        let read_exit = move || {
            if timed_out {
                end::record_exit(&dir, &sandbox, &assumed)
            } else {
                end::read_exit(&dir)
            }
        };
        tokio::task::spawn_blocking(read_exit).await.ok().flatten()
    }

    /// Removes the container of a dead executor before the end of the task is reported, since the container may still
    /// run. If the engine does not respond within `REMOVAL_TIMEOUT`, the agent's periodic clean-up
    /// removes the container later. A task with volumes waits without a limit, since its successor would use the same
    /// data.
    async fn remove_container(&self) {
        let Some(info) = self.context.condition.borrow().last_engine.clone() else { return };
        // Do not wait for a stopped engine if the task is known to have no container.
        let file = disk::read::<TaskFile>(&TaskFile::path(&self.dir));
        if matches!(file, Ok(Some(TaskFile { container: None, .. }))) {
            return;
        }
        let name = containers::container_name(&self.key.short_name());
        let removal = async {
            while let Err(error) = remove(&info.socket, &name).await {
                tracing::warn!(
                    task = %self.key, %error,
                    "cannot remove the container of a dead executor; retrying"
                );
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        };
        if file.is_ok_and(|file| file.is_some_and(|f| f.format >= TaskFile::FORMAT_WITH_VOLUMES)) {
            return removal.await;
        }
        let _ = tokio::time::timeout(REMOVAL_TIMEOUT, removal).await;
    }

    async fn send(&self, executor_event: ExecutorEvent) {
        let event = Event::Executor { key: self.key.clone(), executor_event };
        // Sending fails only if the agent is stopping.
        let _ = self.context.events.send(event).await;
    }
}

fn exit_of_dead_executor() -> AssumedExit {
    AssumedExit { outcome: Outcome::Lost, message: Outcome::Lost.describe() }
}

/// Creates a container while its executor starts, since the two steps take about equally long.
async fn create_container(container: Container, sandbox: PathBuf, dir: PathBuf) {
    let Container { name, engine, .. } = &container;
    if let Err(error) = create_container_early(&container, &sandbox).await {
        tracing::debug!(container = name, error, "the executor has to create the container");
    }
    // If the task has ended in the meantime, its executor may have missed the new container, so
    // remove the container here.
    if Exit::path(&dir).exists()
        && let Err(error) = remove(engine, name).await
    {
        tracing::debug!(container = name, %error, "the next clean-up removes the container");
    }
}

async fn remove(socket: &Path, container: &str) -> Result<(), EngineError> {
    let engine = Engine::connect(socket).await?;
    containers::remove(&engine, container).await
}
