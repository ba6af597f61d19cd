//! Events from runtimes and background work for the executor's main loop.

use super::exit::{FailureReason, Outcome};
use mesoform_streams::exec::Command;
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::unistd::Pid;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Capacity of the event queue. If it is full, senders wait.
const MAX_EVENTS: usize = 64;

/// An event for the main loop.
#[derive(Debug)]
pub enum Event {
    /// A progress message before the task starts, such as `pulling nginx: 12 of 60 MB`. Send it only
    /// while the work advances, since it restarts the agent's time limit for the launch.
    Progress(String),
    /// The preparation of the task has ended. The error is a message for users.
    Prepared(Result<(), String>),
    /// The task has started.
    Started(Started),
    /// The task's main process has ended, and its engine is slow to say how. [`Event::Ended`] follows.
    Ending,
    /// The task's main process has ended, or was never started.
    Ended(Ended),
    /// The result of the health checks changed.
    Health(Health),
    /// The health check has failed too often in a row. `None`: it passes again.
    Unfit(Option<Failure>),
    /// Why the health check could not be run for a long time. `None`: it runs again.
    Unchecked(Option<String>),
    /// A new `CheckStatusInfo`.
    Checked(serde_json::Value),
    /// The task must end because of a failure. It gets SIGTERM, and SIGKILL after `grace`.
    Fail { failure: Failure, grace: Duration },
    /// Run an additional command in the task's environment, like `docker exec`.
    Execute(Execute),
    /// Start the command of a session beside a plain process.
    Spawn(Spawn),
    /// The time limit of an [`Event::Execute`] has expired.
    CommandTimedOut,
    /// The runtime has removed everything that it created for the task.
    ContainerRemoved,
}

/// A started task.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Started {
    /// The process id of the main process on the host; 0 if unknown.
    pub pid: i32,
    /// The task's own addresses; empty if it uses the host's network.
    pub addresses: Vec<IpAddr>,
}

/// The end of a task's main process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub outcome: Outcome,
    /// A message for users, such as `exited with status 3`.
    pub message: String,
    pub reason: Option<FailureReason>,
}

/// The result of the health checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    pub healthy: bool,
    /// A message for users, such as `status 503`.
    pub message: String,
}

/// Why the executor ends a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub reason: FailureReason,
    /// The message of the task's last status.
    pub message: String,
}

/// A command to run with the task's container, environment, working directory and user.
#[derive(Debug)]
pub struct Execute {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Variables in addition to the task's own.
    pub environment: Vec<(String, String)>,
    /// The command is killed after this time. An engine's delays do not count.
    pub limit: Duration,
    /// Receives the exit status.
    pub reply: oneshot::Sender<Result<i32, CheckError>>,
}

/// Why a check has no exit status or response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckError {
    /// It counts against the app.
    Failed(String),
    /// The engine, the host or mesoform is at fault, so the app's health is unknown.
    NotRun(String),
}

impl CheckError {
    pub fn timed_out(limit: Duration) -> Self {
        Self::Failed(format!("timed out after {limit:?}"))
    }
}

/// A command to run with the task's environment, working directory and user.
#[derive(Debug)]
pub struct Spawn {
    pub command: Command,
    /// Standard input, output and error.
    pub stdio: [OwnedFd; 3],
    /// Dropped if the task does not run.
    pub reply: oneshot::Sender<io::Result<Spawned>>,
}

#[derive(Debug)]
pub struct Spawned {
    pub pid: Pid,
    /// Closed without a value if the task ends first.
    pub outcome: oneshot::Receiver<Outcome>,
}

/// The receiving end of the event queue. Its file descriptor is readable if there are events.
pub struct Events {
    receiver: mpsc::Receiver<Event>,
    wake: Arc<EventFd>,
}

/// Sends events to the main loop.
#[derive(Clone)]
pub struct EventSender {
    sender: mpsc::Sender<Event>,
    /// Makes the file descriptor of [`Events`] readable.
    wake: Arc<EventFd>,
}

/// Creates a queue of events.
pub fn channel() -> io::Result<(EventSender, Events)> {
    let flags = EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK;
    let wake = Arc::new(EventFd::from_flags(flags)?);
    let (sender, receiver) = mpsc::channel(MAX_EVENTS);
    Ok((EventSender { sender, wake: wake.clone() }, Events { receiver, wake }))
}

impl EventSender {
    /// Waits while the queue is full.
    pub async fn send(&self, event: Event) {
        // Sending fails only if the executor is exiting.
        if self.sender.send(event).await.is_ok() {
            let _ = self.wake.write(1);
        }
    }
}

impl Events {
    /// The next event, if there is one.
    pub fn next(&mut self) -> Option<Event> {
        let event = self.receiver.try_recv().ok();
        if event.is_none() && self.wake.read().is_ok() {
            // An event may have arrived between the two calls.
            return self.receiver.try_recv().ok();
        }
        event
    }
}

impl AsFd for Events {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wake.as_fd()
    }
}
