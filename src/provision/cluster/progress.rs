//! Progress events of a run. The command line displays them.

use serde::Serialize;
use std::time::Duration;

/// An event of a run. `--output json` prints each as one object.
#[derive(Debug, Clone, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum RunEvent {
    /// A phase begins. Programs identify it by `phase`; `title` is for users.
    Phase { phase: &'static str, title: &'static str },
    /// The phase succeeded.
    PhaseDone { phase: &'static str, title: &'static str, millis: u64 },
    /// The current activity on a host; replaces the previous one.
    Host { host: String, text: String },
    /// Progress of an upload.
    Bytes { host: String, sent: u64, total: u64 },
    /// A change that `up` made on a host, or would make with `--check`.
    Change {
        host: String,
        change: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        diff: Option<String>,
    },
    /// An error on a host, with its suggested fix.
    Failure { host: String, message: String },
    /// Information that does not affect the result.
    Notice { message: String },
}

/// Receives the events of a run. Called often and from many tasks, so it must return quickly.
pub trait RunObserver: Send + Sync {
    fn on_event(&self, event: RunEvent);
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
