//! The interface between a run and the connections to its hosts.

use super::Target;
use mesoform_modules::{Become, Call};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::time::Duration;

/// Maximum size of the result of a task in bytes.
const MAX_RESULT_SIZE: usize = 15 * 1024 * 1024;

/// Why a host cannot be reached.
#[derive(Debug, Clone)]
pub struct Unreachable(pub String);

/// The call of a loop item, for [`Hosts::run_items`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ItemCall {
    pub call: Call,
    pub user: Option<Become>,
}

/// Yields each result of [`Hosts::run_items`] as it arrives. The connection is in use until this is dropped.
pub type ItemResults<'a> = Box<dyn Iterator<Item = Result<Map<String, Value>, Unreachable>> + 'a>;

/// The hosts of a run. Their results are only data: a host cannot choose what the operator's machine does.
pub trait Hosts: Sync {
    /// Like [`Self::call`], for the module of a task on the task's own host. With `predicts`, which is for `--check`, the
    /// module sees the files as the host's earlier tasks would have left them.
    ///
    /// # Errors
    /// The host cannot be reached.
    fn run_task(
        &self,
        target: &Target,
        call: Call,
        user: Option<Become>,
        predicts: bool,
    ) -> Result<Map<String, Value>, Unreachable>;

    /// Like [`Self::run_task`] for each call in order, with one request to a remote host. The calls have no streamed files.
    ///
    /// The results end after an error, and after a result for which [`may_end_loop`] holds. The host may also stop before
    /// any other call. If the results end without an error, the remaining calls have not run, and will not run.
    fn run_items(&self, target: &Target, calls: Vec<ItemCall>, predicts: bool) -> ItemResults<'_>;

    /// How long a loop may render further items for [`Self::run_items`], which delays its current one. Zero: each item makes
    /// its own call.
    fn lookahead_time(&self) -> Duration;

    /// Runs one module call. Without `user`, the call runs as the user who logs in to the host, and
    /// on this machine as the user of this process.
    ///
    /// # Errors
    /// The host cannot be reached.
    fn call(
        &self,
        target: &Target,
        call: Call,
        user: Option<Become>,
    ) -> Result<Map<String, Value>, Unreachable>;

    /// Receives the names of the handlers that a host has yet to run, with those that its current task may notify.
    fn set_pending_handlers(&self, _host: &str, _names: Vec<String>) {}

    /// Closes a connection, for example after a reboot. The next call opens a new one.
    fn disconnect(&self, target: &Target);

    /// The user who logs in to a host, for the variable `ansible_user`. `None`: unknown before the first connection.
    fn login(&self, host: &str) -> Option<String>;
}

/// Whether the result of a module can be the last one of its loop. `uri`, for example, has a field for each HTTP header.
pub fn may_end_loop(result: &Map<String, Value>) -> bool {
    result.contains_key("unreachable")
}

/// Replaces the result of a task by an error if it is too large for a host to send.
pub fn with_limited_size(mut result: Map<String, Value>) -> Map<String, Value> {
    if serde_json::to_string(&result).is_ok_and(|text| text.len() > MAX_RESULT_SIZE) {
        let cause = "the result is larger than 15 MiB, which is the limit for hosts; let the task return less, or copy a \
                     large file with fetch";
        result.retain(|name, _| name == "changed");
        result.extend([("failed".to_owned(), json!(true)), ("msg".to_owned(), json!(cause))]);
    }
    result
}
