//! Server-sent events with the output of tasks.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// After this time without events, the scheduler sends [`LogEvent::Ping`].
pub const PING_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum LogStream {
    Stdout,
    Stderr,
}

impl LogStream {
    pub const ALL: [Self; 2] = [Self::Stdout, Self::Stderr];

    /// Also the name of the stream's file in the sandbox.
    pub fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        }
    }
}

/// The data of an event. Clients store each `position` to resume the stream, and do not interpret it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum LogEvent {
    /// Precedes the other events of a task. `name` is a short form of its id.
    Instance {
        task: String,
        name: String,
        host: String,
        ended: bool,
        position: String,
    },
    /// Lines without their line ends. They may contain control characters.
    Lines {
        task: String,
        stream: LogStream,
        lines: Vec<String>,
        /// When each line has begun. Empty for a task that an older version has started.
        #[serde(default)]
        times: Vec<Timestamp>,
        position: String,
    },
    /// With `exact`, in place of the lines of standard output.
    Bytes {
        task: String,
        base64: String,
        /// Bytes before these may have been removed before they could be read.
        #[serde(rename = "hasGap")]
        has_gap: bool,
        position: String,
    },
    /// With `ordered`: all lines before this time have been sent, so the client can sort and show them. Null after
    /// the lines that existed at the start.
    Reached {
        time: Option<Timestamp>,
    },
    /// No further lines of this task follow.
    Finished {
        task: String,
        position: String,
    },
    /// A message for users, for example about an agent that does not answer.
    Notice {
        message: String,
    },
    Ping,
    /// The last event. A stream that ends without it was interrupted.
    End {
        complete: bool,
    },
    /// An event of a newer version.
    #[serde(other)]
    Unknown,
}

/// The body of a POST that continues an interrupted stream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Resume {
    /// The last position of each task, by its id.
    pub positions: BTreeMap<String, String>,
}

impl Resume {
    /// Stores the position in `event`, if it has one.
    pub fn record(&mut self, event: &LogEvent) {
        if let LogEvent::Instance { task, position, .. }
        | LogEvent::Lines { task, position, .. }
        | LogEvent::Bytes { task, position, .. }
        | LogEvent::Finished { task, position } = event
        {
            self.positions.insert(task.clone(), position.clone());
        }
    }
}
