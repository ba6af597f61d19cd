use super::TaskKey;
use crate::executor::Exit;
use crate::executor::protocol::Troubles;
use mesoform_mesos::agent_protocol::MasterMessage;
use std::net::IpAddr;
use std::time::Duration;

/// The current monotonic and wall-clock time.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Now {
    /// Time since the start of the agent. Changes of the host's clock do not affect it.
    pub monotonic: Duration,
    /// Wall-clock time, in seconds since the Unix epoch.
    pub unix_seconds: f64,
}

/// An event for the agent.
#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// The stored state was loaded. The first event.
    Recovered,
    /// A message from a master.
    Message(MasterMessage),
    /// The connection to the master has ended.
    Disconnected,
    /// A change of an executor's state.
    Executor { key: TaskKey, executor_event: ExecutorEvent },
    /// The task's folder was removed.
    FolderRemoved(TaskKey),
    /// A timer has expired.
    Tick,
}

/// The state of a task, as its executor reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExecutorEvent {
    /// The task is being prepared and has not started yet. The text is a progress message for users.
    Preparing(String),
    Running(Running),
    Ended(Exit),
}

/// A running task.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Running {
    /// The process id of the main process; 0 if unknown.
    pub pid: i32,
    /// The task's own addresses; empty if it uses the host's network.
    pub addresses: Vec<IpAddr>,
    /// The result of the health checks; `None`: there is none yet.
    pub healthy: Option<bool>,
    /// The reason for `healthy`, as a message for users.
    pub health_message: Option<String>,
    /// Mesos' `CheckStatusInfo`.
    pub check_status: Option<Box<serde_json::Value>>,
    pub troubles: Box<Troubles>,
}
