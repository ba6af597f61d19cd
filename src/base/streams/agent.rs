//! The requests of a scheduler to an agent. Each is a POST with a JSON body.
//!
//! An agent keeps no state about readers of logs: each request says where to continue. So a reader
//! only has to repeat its request after a restart of the agent.

use crate::exec::Command;
use mesoform_api::Timestamp;
use mesoform_api::logs::LogStream;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// Takes a [`Search`], and returns a list of [`FoundTask`].
pub const SEARCH_PATH: &str = "/mesoform/logs/search";
/// Takes a [`Read`], and returns a list of [`TaskOutput`].
pub const READ_PATH: &str = "/mesoform/logs/read";
/// Takes an [`Exec`], and upgrades the connection to [`crate::exec::PROTOCOL`].
pub const EXEC_PATH: &str = "/mesoform/exec";
/// Like [`EXEC_PATH`], for a custom [`Command`]. An agent that would ignore its settings lacks this path.
pub const CUSTOM_EXEC_PATH: &str = "/mesoform/exec/custom";
/// Takes a [`Forward`], and upgrades the connection to [`crate::forward::PROTOCOL`].
pub const FORWARD_PATH: &str = "/mesoform/forward";
/// Takes the id of a running task, and returns its [`Listeners`].
pub const LISTENERS_PATH: &str = "/mesoform/listeners";

/// How long a [`Read`] with `wait` waits for new lines.
pub const MAX_WAIT: Duration = Duration::from_secs(4);

/// Identifies a task on its agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskRef {
    pub framework: String,
    pub task: String,
    /// Distinguishes tasks for which a framework has used the same id.
    pub run: u32,
}

/// The TCP ports on which a task's network has a listening socket.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listeners {
    pub open: BTreeSet<u16>,
    pub on_loopback: BTreeSet<u16>,
}

/// Selects tasks by their id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IdPattern {
    Equals(String),
    StartsWith(String),
    Contains(String),
}

impl IdPattern {
    pub fn matches(&self, id: &str) -> bool {
        match self {
            Self::Equals(text) => id == text,
            Self::StartsWith(text) => id.starts_with(text),
            Self::Contains(text) => id.contains(text),
        }
    }
}

/// Asks for the tasks whose sandboxes the agent has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// A task must match one of these.
    pub patterns: Vec<IdPattern>,
    /// Of the ended tasks, only this number of the latest is returned.
    pub max_ended: usize,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FoundTask {
    pub task: TaskRef,
    pub has_ended: bool,
    /// The time of the last status, in seconds since 1970.
    pub updated: f64,
}

/// Where to read a stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadFrom {
    /// The oldest line that is kept.
    Start,
    /// This number of lines before the end.
    Tail(usize),
    /// A position that the agent has returned. It consists of digits, letters and dots.
    Position(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Read {
    pub tasks: Vec<TaskRead>,
    /// The approximate size of the response.
    pub max_bytes: usize,
    /// Whether to wait if there is nothing to return.
    pub wait: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskRead {
    pub task: TaskRef,
    pub streams: Vec<(LogStream, ReadFrom)>,
    /// Treats the present end of the streams as final, even if the task runs.
    pub stop_at_end: bool,
    #[serde(default)]
    pub period: Period,
    /// Standard output is returned as bytes, and not as lines.
    #[serde(default)]
    pub is_exact: bool,
}

/// Selects lines by their time, including both ends. A log without times is read whole.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    pub since: Option<Timestamp>,
    pub until: Option<Timestamp>,
}

/// The result for one task. Tasks without anything new are left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskOutput {
    pub task: String,
    pub chunks: Vec<Chunk>,
    /// Whether these are the last lines.
    pub is_finished: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    pub stream: LogStream,
    pub lines: Vec<String>,
    /// One for each line, or none.
    #[serde(default)]
    pub times: Vec<Timestamp>,
    /// In place of `lines`, for an exact read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base64: Option<String>,
    pub next: ReadFrom,
    /// Whether the file at the requested position was removed, so that lines may be missing.
    pub has_gap: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exec {
    pub task: TaskRef,
    pub command: Command,
}

impl Exec {
    pub fn path(&self) -> &'static str {
        if self.command.is_custom() { CUSTOM_EXEC_PATH } else { EXEC_PATH }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forward {
    /// The tasks of one instance, which share a network.
    pub tasks: Vec<TaskRef>,
    pub port: u16,
    /// The agent only looks for the listening socket, and closes the upgraded connection.
    pub is_dry_run: bool,
}
