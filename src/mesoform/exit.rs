//! Exit codes, which are the same as Ansible's, except the one for Ctrl-C.

use crate::{journal, render};
use mesoform_cluster::RunError;
use serde_json::json;
use std::io::Write;
use std::process::ExitCode;
use thiserror::Error;

/// Result of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Success,
    /// An error occurred before any host was changed.
    Refused,
    HostFailed,
    Unreachable,
    /// The command line is not valid.
    Usage,
    /// Stopped by Ctrl-C (128 + SIGINT).
    Interrupted,
    /// The exit code of a command that ran in a task.
    Code(u8),
}

/// Errors with their own exit code.
#[derive(Debug, Error)]
pub enum CommandError {
    #[error("{0}")]
    Usage(String),
    /// Ctrl-C or SIGTERM stopped the command. The message describes the unfinished work.
    #[error("{0}")]
    Interrupted(String),
}

impl Exit {
    fn code(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Refused => 1,
            Self::HostFailed => 2,
            Self::Unreachable => 4,
            Self::Usage => 5,
            Self::Interrupted => 130,
            Self::Code(code) => code,
        }
    }

    /// The result of a command that ended with this error.
    fn of(error: &anyhow::Error) -> Self {
        match (error.downcast_ref::<RunError>(), error.downcast_ref::<CommandError>()) {
            (Some(run_error), _) => Self::from(run_error),
            (_, Some(CommandError::Usage(_))) => Self::Usage,
            (_, Some(CommandError::Interrupted(_))) => Self::Interrupted,
            (None, None) => Self::Refused,
        }
    }
}

impl From<&RunError> for Exit {
    fn from(error: &RunError) -> Self {
        match error {
            RunError::Refused(_) => Self::Refused,
            RunError::Failed(_) => Self::HostFailed,
            RunError::Unreachable(_) => Self::Unreachable,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// Prints clap's message, and returns the exit code. Help and version are not errors.
pub fn print_usage(error: &clap::Error, as_json: bool) -> ExitCode {
    // Ignore a closed pipe (`mesoform --help | head`).
    let _ = error.print();
    if !error.use_stderr() {
        return ExitCode::SUCCESS;
    }
    if as_json {
        let message = error.render().to_string();
        print_json(Exit::Usage, message.trim());
    }
    Exit::Usage.into()
}

/// Prints the error that ended a command to standard error, and with `as_json` also to standard output. Returns the
/// exit code.
pub fn print_error(error: &anyhow::Error, as_json: bool) -> ExitCode {
    let (exit, message) = (Exit::of(error), format!("{error:#}"));
    let mut text = format!("mesoform: {}\n", render::printable(&message));
    if journal::receives_stderr() {
        text = journal::with_priority(tracing::Level::ERROR, &text);
    }
    // Ignore a closed terminal.
    let _ = std::io::stderr().write_all(text.as_bytes());
    if as_json {
        print_json(exit, &message);
    }
    exit.into()
}

fn print_json(exit: Exit, message: &str) {
    render::json_line(&json!({ "event": "error", "exit": exit.code(), "message": message }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_determine_exit_code() {
        let exit_code = |error: anyhow::Error| Exit::of(&error).code();
        assert_eq!(exit_code(anyhow::anyhow!("anything else")), 1);
        assert_eq!(exit_code(RunError::Refused(String::new()).into()), 1);
        assert_eq!(exit_code(RunError::Failed(String::new()).into()), 2);
        assert_eq!(exit_code(RunError::Unreachable(String::new()).into()), 4);
        assert_eq!(exit_code(CommandError::Usage(String::new()).into()), 5);
        assert_eq!(exit_code(CommandError::Interrupted(String::new()).into()), 130);
        let wrapped = anyhow::Error::from(RunError::Failed(String::new())).context("with context");
        assert_eq!(exit_code(wrapped), 2);
    }
}
