//! A session serves one connection from `mesoform` on the operator's machine, which this module
//! calls the operator. The session reads requests and writes replies, one JSON object per line.

mod applying;
pub(crate) mod chains;
mod follow;
mod heartbeat;
mod held_lock;
mod input;
mod launch;
mod output;
mod serve;
mod starting;

pub use heartbeat::OperatorHeartbeat;
pub(crate) use held_lock::HeldLock;
#[cfg(test)]
pub use {
    input::Input as SessionInput, launch::JobLauncher, output::Output as SessionOutput,
    serve::Session,
};

use crate::state::StateDir;
use crate::{ApplyError, DocumentExecutor, Host, Result};
use input::Input;
use launch::DetachedJobs;
use output::Output;
use std::io::{Read, Write};
use std::path::Path;
use std::sync::Arc;

/// Serves one operator on `stdin` and `stdout` until `stdin` ends: `mesoform apply --session`.
///
/// Jobs continue after the session. Failed requests get a reply and are not errors of this
/// function.
///
/// # Errors
/// This machine cannot be accessed.
pub fn session(
    stdin: impl Read + Send + 'static,
    stdout: impl Write + Send + 'static,
    documents: Arc<dyn DocumentExecutor>,
) -> Result<()> {
    let host = Host::of_this_machine()?;
    let (input, output) =
        (Input::new(stdin, OperatorHeartbeat::with_system_clock()), Output::new(stdout));
    let state = StateDir::new(Path::new("/"));
    let launcher = Box::new(DetachedJobs(documents));
    match serve::Session::new(Box::new(host), state, launcher, input, output).serve() {
        Err(ApplyError::Closed) => Ok(()),
        other => other,
    }
}
