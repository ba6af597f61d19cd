//! The scheduler's event loop. It runs the core (the state machine without IO): it receives inputs,
//! commits the records, and then carries out the effects.

mod batch;
pub mod journal;
mod run;
mod store;

pub use journal::JournalError;
pub use run::{Engine, Inbox, StopCause, write_error_message};
pub use store::Store;

use crate::core::{Command, CommandResult, Refusal, RequestSource};
use thiserror::Error;
use tokio::sync::oneshot;

/// A command, and the channel for its result.
#[derive(Debug)]
pub struct CommandRequest {
    pub command: Command,
    pub source: RequestSource,
    pub reply: oneshot::Sender<Result<CommandResult, CommandError>>,
}

/// Why a command has failed.
#[derive(Debug, Error)]
pub enum CommandError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Nothing was changed.
    #[error("nothing was changed: {0}")]
    NotCommitted(String),
    /// The change may have been made.
    #[error(
        "it is unknown whether a change was made: {0}. Check the app before you repeat the request; the next \
         leader uses the state in the quorum"
    )]
    Unknown(String),
}

#[cfg(test)]
pub(crate) mod tests;
