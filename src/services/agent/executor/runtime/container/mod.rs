//! Containers of Docker or Podman.
//!
//! The engine runs the container's processes; the executor starts, watches and removes the
//! container. The agent may have created the container in advance, see the module `create`. If the
//! executor dies, the agent finds the container by its labels and removes it.
//! While the engine restarts, the executor retries until the engine responds: a task only ends when
//! the engine reports that the task's container has ended or is gone, or when its processes have
//! ended and the engine stays down.
//!
//! The executor reads the output over a connection to the container. The engine also keeps a log of limited size, from
//! which the executor reads what the task wrote while the engine did not respond.

mod address;
mod body;
mod checked_mounts;
mod create;
mod dns_relay;
mod error;
mod exec;
mod exit;
mod fill;
mod first_process;
mod group_network;
mod image;
mod job;
mod open_files;
mod overlay;
mod owner;
mod session;
mod shell;
mod streams;
mod unread_log;

pub use create::create_container_early;
pub use image::explain as explain_pull;
pub use session::run_in_container;

use super::{Runtime, StartResult};
use crate::container::Container;
use crate::executor::TaskFile;
use crate::executor::background::Background;
use crate::executor::events::{CheckError, EventSender, Execute, Started};
use crate::executor::output::{Output, TaskEnds};
use job::Job;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::{mpsc, watch};

/// Maximum number of queued exec commands.
const MAX_COMMANDS: usize = 16;

/// The desired state of a container. It only advances, in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DesiredState {
    Run,
    Stop,
    Kill,
    Remove,
}

/// Runs a task in a container of an engine.
pub struct EngineRuntime {
    task: Arc<TaskFile>,
    container: Arc<Container>,
    events: EventSender,
    desired: watch::Sender<DesiredState>,
    commands: Option<mpsc::Sender<Execute>>,
    /// Whether the container was removed or never created.
    is_clean: Arc<AtomicBool>,
    pipes: Option<TaskEnds>,
}

impl EngineRuntime {
    pub fn new(task: Arc<TaskFile>, container: Container, events: EventSender) -> Self {
        let (desired, _) = watch::channel(DesiredState::Run);
        let is_clean = Arc::new(AtomicBool::new(true));
        Self {
            task,
            container: Arc::new(container),
            events,
            desired,
            commands: None,
            is_clean,
            pipes: None,
        }
    }

    fn request_state(&self, desired: DesiredState) {
        self.desired.send_modify(|current| *current = desired.max(*current));
    }

    fn run_job(
        &mut self,
        background: &mut Background,
        container: Arc<Container>,
    ) -> Result<(), String> {
        let (to_stdout, to_stderr) =
            self.pipes.as_ref().ok_or("the task was not prepared")?.copies()?;
        let (commands, receiver) = mpsc::channel(MAX_COMMANDS);
        let job = Job {
            dir: self.task.sandbox.parent().unwrap_or(Path::new("/")).to_owned(),
            task: self.task.clone(),
            container,
            events: self.events.clone(),
            desired: self.desired.subscribe(),
            commands: receiver,
            is_clean: self.is_clean.clone(),
            may_be_running: false,
        };
        self.is_clean.store(false, Ordering::Release);
        let spawned = background.spawn(job.run(to_stdout, to_stderr));
        spawned.map_err(|e| format!("the executor cannot start a thread: {e}"))?;
        self.commands = Some(commands);
        Ok(())
    }
}

impl Runtime for EngineRuntime {
    fn start(&mut self, background: &mut Background) -> Result<StartResult, String> {
        let output = |name: &str| {
            let path = self.task.sandbox.join(name);
            let created = Output::new(path.clone(), None, self.task.log_bytes);
            created.map_err(|e| format!("{}: cannot be created: {e}", path.display()))
        };
        let (stdout, to_stdout) = output("stdout")?;
        let (stderr, to_stderr) = output("stderr")?;
        self.pipes = Some(TaskEnds([to_stdout, to_stderr]));
        self.run_job(background, self.container.clone())?;
        Ok(StartResult { outputs: vec![stdout, stderr], started: None })
    }

    fn restart(
        &mut self,
        background: &mut Background,
        address: Option<IpAddr>,
    ) -> Result<Option<Started>, String> {
        let mut container = Container { force_pull: false, ..Container::clone(&self.container) };
        if let Some(address) = address.filter(|_| container.overlay.is_some()) {
            overlay::request_address(&mut container.body, address);
        }
        self.desired = watch::Sender::new(DesiredState::Run);
        self.run_job(background, container.into()).map(|()| None)
    }

    fn terminate(&mut self) {
        self.request_state(DesiredState::Stop);
    }

    fn kill(&mut self) {
        self.request_state(DesiredState::Kill);
    }

    fn clean_up(&mut self) {
        self.request_state(DesiredState::Remove);
    }

    fn is_clean(&self) -> bool {
        self.is_clean.load(Ordering::Acquire)
    }

    fn execute(&mut self, execute: Execute) {
        let sent = match &self.commands {
            Some(commands) => commands.try_send(execute),
            None => Err(mpsc::error::TrySendError::Closed(execute)),
        };
        if let Err(error) = sent {
            let _ = error
                .into_inner()
                .reply
                .send(Err(CheckError::NotRun("the container accepts no commands".into())));
        }
    }
}
