use crate::disk::Stored;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// How the task's main process has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The process exited with this status.
    Code(i32),
    /// This signal killed the process.
    Signal(i32),
    /// The process was never started.
    NotStarted,
    /// The outcome is unknown, since the executor has died or never started. The agent records this
    /// outcome in place of the executor.
    Lost,
}

/// Why the executor ended a task that had not failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopCause {
    /// The agent has requested the stop, for example because the framework kills the task. `order`
    /// is the stored name.
    #[serde(rename = "order")]
    Requested,
    /// Mesoform's own supervisor, which started the agent, has ended. `lifeline` is the stored
    /// name.
    #[serde(rename = "lifeline")]
    SupervisorEnded,
    /// The host has stopped the executor.
    Terminated,
}

/// Why the task failed, for failures that frameworks distinguish by a reason code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureReason {
    /// The task needed more memory than its limit.
    OutOfMemory,
    /// Too many health checks failed in a row.
    Unhealthy,
    /// The image does not exist or cannot be pulled.
    Image,
    /// An unknown reason, written by a newer version.
    #[serde(other)]
    Other,
}

/// `exit.json`: the end of a task. It is written before any client is informed, unless the disk is full.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exit {
    pub format: u32,
    pub outcome: Outcome,
    /// `None`: the task ended by itself, or because of `reason`.
    pub cause: Option<StopCause>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<FailureReason>,
    /// A message for users, such as `exited with status 3` or `command not found: …`.
    pub message: String,
    /// When the task ended, in milliseconds since 1970.
    pub at_ms: u64,
}

impl Exit {
    /// An exit at the present time.
    pub fn now(outcome: Outcome, cause: Option<StopCause>, message: String) -> Self {
        Self { format: Self::FORMAT, outcome, cause, reason: None, message, at_ms: now_ms() }
    }

    /// The path of `exit.json` in a task's folder.
    pub fn path(dir: &Path) -> PathBuf {
        dir.join("exit.json")
    }
}

impl Stored for Exit {
    const FORMAT: u32 = 1;
}

impl Outcome {
    /// The message for status updates if the main process is a shell, which has its own exit statuses for commands that
    /// it cannot run.
    pub fn describe_shell(self) -> String {
        match self {
            Self::Code(127) => "exited with status 127 (command not found?)".into(),
            Self::Code(126) => "exited with status 126 (command not executable?)".into(),
            other => other.describe(),
        }
    }

    /// The message for status updates.
    pub fn describe(self) -> String {
        match self {
            Self::Code(code) => format!("exited with status {code}"),
            Self::Signal(signal) => format!("killed by signal {signal}"),
            Self::NotStarted => "was not started".into(),
            Self::Lost => "the task's executor died".into(),
        }
    }
}

/// Milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(0, |d| u64::try_from(d.as_millis()).unwrap_or(u64::MAX))
}
