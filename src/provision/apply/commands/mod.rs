//! Runs other programs, with limits for time and output, and never through a shell.

mod child;
mod collector;
mod follow;
mod process;
mod system;

pub use child::{ChildOutput, ChildProcess};
pub use system::SystemCommands;

use crate::{ApplyError, Result};
use std::time::Duration;

/// Time limit of most commands.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// A program with its arguments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandLine {
    pub program: String,
    pub args: Vec<String>,
    /// Added to the minimal environment.
    pub env: Vec<(String, String)>,
    pub timeout: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommandResult {
    /// `None` if a signal killed the process.
    pub code: Option<i32>,
    /// `stdout` and `stderr` hold at most 1 MiB each.
    pub stdout: String,
    pub stderr: String,
}

/// Runs commands. Tests have their own implementation.
pub trait CommandRunner: Send + Sync {
    /// Runs a command to completion.
    ///
    /// # Errors
    /// The program does not exist, or timed out. An exit code other than 0 is not an
    /// error.
    fn run(&self, call: &CommandLine) -> Result<CommandResult>;

    /// Runs a long command. `on_output` receives each line of stdout and stderr. While the command
    /// prints nothing, the last line is repeated every few seconds. In the result, `stdout` has the
    /// last lines of both streams. The default implementation is for tests: it reports all lines
    /// after the command has exited.
    ///
    /// # Errors
    /// Same as [`CommandRunner::run`].
    fn follow(&self, call: &CommandLine, on_output: &mut dyn FnMut(&str)) -> Result<CommandResult> {
        let done = self.run(call)?;
        done.stdout.lines().for_each(on_output);
        Ok(done)
    }
}

impl CommandLine {
    pub fn new(program: &str, args: &[&str]) -> Self {
        let args = args.iter().map(|arg| (*arg).to_owned()).collect();
        Self { program: program.to_owned(), args, env: Vec::new(), timeout: DEFAULT_TIMEOUT }
    }

    pub fn with_env(mut self, name: &str, value: &str) -> Self {
        self.env.push((name.to_owned(), value.to_owned()));
        self
    }

    pub fn with_args<S: AsRef<str>>(mut self, args: &[S]) -> Self {
        self.args.extend(args.iter().map(|arg| arg.as_ref().to_owned()));
        self
    }

    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The command line as typed in a shell, for errors.
    pub fn line(&self) -> String {
        let mut line = self.program.clone();
        for arg in &self.args {
            line.push(' ');
            line.push_str(arg);
        }
        line
    }
}

/// Runs a command that must succeed.
///
/// # Errors
/// Same as [`CommandRunner::run`]. An exit code other than 0 is also an error, which contains the
/// last lines of stderr.
pub fn run_checked(commands: &dyn CommandRunner, call: &CommandLine) -> Result<CommandResult> {
    let done = commands.run(call)?;
    if done.code == Some(0) {
        return Ok(done);
    }
    let exit_reason = match done.code {
        Some(code) => format!("exited with code {code}"),
        None => "was killed".to_owned(),
    };
    let lines: Vec<&str> = done.stderr.lines().rev().take(3).collect();
    let lines: Vec<&str> = lines.into_iter().rev().collect();
    let cause = if lines.is_empty() {
        exit_reason
    } else {
        format!("{exit_reason}: {}", lines.join(" / "))
    };
    Err(ApplyError::Command { command: call.line(), cause })
}
