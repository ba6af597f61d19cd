//! Runtimes for tasks: plain processes and containers.
//! To add a runtime, implement [`Runtime`] in a new module here, add its settings to [`TaskFile`],
//! and select it in [`of`]. The executor's main thread calls all methods, and none may block for
//! longer than a few milliseconds. Longer work must use the background thread
//! ([`Background::spawn`]) and report with an [`Event`](super::events::Event). A runtime
//! - reports `Ended` once for each start, after the task's main process has ended and all of its output was
//!   written;
//! - starts children only on the calling thread, and is informed of their end by
//!   [`Runtime::child_ended`];
//! - has removed everything from the host when [`Runtime::is_clean`] returns true. Everything that
//!   an executor creates must carry the task's name, so that the agent can remove it if the
//!   executor is killed.

mod container;
mod process;
mod sandbox_files;
mod shared_network;
mod volumes;

pub use container::{create_container_early, explain_pull, run_in_container};
pub use volumes::{bind, enter_new_namespace};

use super::TaskFile;
use super::background::Background;
use super::events::{EventSender, Execute, Spawn, Started};
use super::exit::Outcome;
use super::output::Output;
use nix::unistd::Pid;
use std::net::IpAddr;
use std::sync::Arc;

/// Runs one task.
pub trait Runtime {
    /// Starts the task. The error becomes the message of the status update.
    fn start(&mut self, background: &mut Background) -> Result<StartResult, String>;

    /// Starts the task again after its clean-up, with the same logs, and with `address` where that can be chosen.
    fn restart(
        &mut self,
        background: &mut Background,
        address: Option<IpAddr>,
    ) -> Result<Option<Started>, String>;

    /// Sends the stop signal. The task may not be running yet.
    fn terminate(&mut self);

    /// Kills all processes of the task. Called again until the end is reported.
    fn kill(&mut self);

    /// Cleans up after the task's main process has ended.
    fn clean_up(&mut self);

    /// Whether the runtime has removed everything that it created for the task.
    fn is_clean(&self) -> bool {
        true
    }

    /// A child of the executor has ended.
    fn child_ended(&mut self, _pid: Pid, _outcome: Outcome) {}

    /// Returns the outcome of the main process once, if that was a child and the task has ended.
    fn take_outcome(&mut self) -> Option<Outcome> {
        None
    }

    /// Runs an additional command in the task's environment, like `docker exec`.
    fn execute(&mut self, execute: Execute);

    /// Starts the command of a session as a child of the executor. Sessions in containers use the
    /// engine instead.
    fn spawn(&mut self, _spawn: Spawn) {}

    /// Kills the commands whose time is up. A runtime with its own timers does not need this.
    fn kill_timed_out_commands(&mut self) {}
}

/// The result of [`Runtime::start`].
#[derive(Default)]
pub struct StartResult {
    /// Output streams that the main loop copies to the sandbox.
    pub outputs: Vec<Output>,
    /// Set if the task already runs. Otherwise `Started` is reported later.
    pub started: Option<Started>,
}

/// The runtime for `task`.
pub fn of(task: &Arc<TaskFile>, events: &EventSender) -> Box<dyn Runtime> {
    match &task.container {
        Some(container) => {
            Box::new(container::EngineRuntime::new(task.clone(), container.clone(), events.clone()))
        }
        None => Box::new(process::Process::new(task.clone())),
    }
}
