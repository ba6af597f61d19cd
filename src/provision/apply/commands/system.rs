use super::process::{command, not_started, timed_out};
use super::{ChildProcess, CommandLine, CommandResult, CommandRunner, follow};
use crate::Result;
use std::process::Stdio;

/// Size limit in bytes. Further output is discarded.
const MAX_OUTPUT: usize = 1024 * 1024;

/// Runs commands on this machine, with a minimal environment.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemCommands;

impl CommandRunner for SystemCommands {
    fn run(&self, call: &CommandLine) -> Result<CommandResult> {
        let mut command = command(call);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = ChildProcess::spawn(&mut command).map_err(|error| not_started(call, &error))?;
        let done = child.output(Some(call.timeout), MAX_OUTPUT).ok_or_else(|| timed_out(call))?;
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
        let (stdout, stderr) = (text(done.stdout), text(done.stderr));
        Ok(CommandResult { code: done.status.code(), stdout, stderr })
    }

    fn follow(&self, call: &CommandLine, on_output: &mut dyn FnMut(&str)) -> Result<CommandResult> {
        follow::follow(call, on_output)
    }
}
