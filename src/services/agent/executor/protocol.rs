//! The protocol of the executor's socket: one JSON object per line in both directions.
//! A client first gets the present state, and then each change. New fields and types may be added,
//! and readers ignore unknown ones, since agents and executors of different versions communicate
//! during an upgrade.

use super::Exit;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// Maximum length of a line, in bytes. Longer ones end the connection.
pub const MAX_LINE: usize = 64 * 1024;

/// A message from the executor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum ExecutorMessage {
    /// The task is being prepared and has not started yet.
    Preparing {
        /// A message for users, such as `pulling nginx: 12 of 60 MB`.
        message: String,
    },
    /// The task runs. Sent again if a field changes.
    Running {
        /// The process id of the main process on the host; 0 if unknown.
        pid: i32,
        /// Milliseconds since 1970.
        started_ms: u64,
        /// The task's own addresses; empty if it uses the host's network.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        addresses: Vec<IpAddr>,
        /// The result of the health checks; `None`: there is none yet.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        healthy: Option<bool>,
        /// The reason for `healthy`, as a message for users.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        health_message: Option<String>,
        /// Mesos' `CheckStatusInfo`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        check_status: Option<Box<serde_json::Value>>,
        #[serde(default, skip_serializing_if = "Troubles::is_empty")]
        troubles: Box<Troubles>,
    },
    /// The task has ended. With a full disk, the exit is recorded in `exit.json` later.
    Exited(Exit),
    /// An unknown message from a newer version.
    #[serde(other)]
    Unknown,
}

/// What has gone wrong with a task that still counts as running.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Troubles {
    /// Set while the executor waits for [`ExecutorRequest::PermitEnd`].
    pub reason_to_end: Option<String>,
    pub restarts: u32,
    /// How the task had ended before its last restart.
    pub last_crash: String,
    /// Why its health check could not be run for a long time.
    pub unchecked: Option<String>,
}

impl Troubles {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// When the executor may restart a crashed task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Restart {
    Always,
    /// While the agent that has sent this is connected.
    WithAgent,
    #[serde(other)]
    Never,
}

/// A request to the executor. `order` is the name of the tag in the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "kebab-case")]
pub enum ExecutorRequest {
    /// Send SIGTERM now, and SIGKILL to all remaining processes after the grace period.
    Kill { grace_ms: u64 },
    /// Keep the task alive until [`Self::PermitEnd`]. An agent sends this on each new connection.
    Keep { restart: Restart },
    /// The scheduler can replace the task. Ignored if the task has recovered.
    PermitEnd,
    /// The agent has stored the exit, so the executor may stop.
    Acknowledge,
    /// An unknown request from a newer version.
    #[serde(other)]
    Unknown,
}
