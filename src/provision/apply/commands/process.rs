use super::CommandLine;
use crate::ApplyError;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

/// Builds the `Command`. The caller sets stdout and stderr.
pub(super) fn command(call: &CommandLine) -> Command {
    let mut command = Command::new(&call.program);
    command
        .args(&call.args)
        .env_clear()
        .env("PATH", "/usr/local/sbin:/usr/sbin:/sbin:/usr/local/bin:/usr/bin:/bin")
        .env("LC_ALL", "C")
        .env("SYSTEMD_COLORS", "0")
        .env("SYSTEMD_PAGER", "")
        .envs(call.env.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::null())
        // A process group, so that child processes can be killed with the command.
        .process_group(0);
    command
}

/// The error for a command that exceeded its time limit.
pub(super) fn timed_out(call: &CommandLine) -> ApplyError {
    let cause = format!("did not end within {} s", call.timeout.as_secs());
    ApplyError::Command { command: call.line(), cause }
}

/// The error for a command that cannot be started.
pub(super) fn not_started(call: &CommandLine, error: &io::Error) -> ApplyError {
    if error.kind() == io::ErrorKind::NotFound {
        return ApplyError::NoCommand { program: call.program.clone() };
    }
    ApplyError::Command { command: call.line(), cause: error.to_string() }
}
