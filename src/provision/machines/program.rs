//! Runs other programs with time limits, and with errors that contain the command.

use crate::MachineError;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::process::Command;

/// A program, and its Debian package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Program {
    pub name: &'static str,
    pub package: &'static str,
}

pub(crate) const TAR: Program = Program { name: "tar", package: "tar" };

/// Number of output lines to keep for an error message.
const LAST_LINES: usize = 12;
/// Maximum length of an output line, in bytes. Longer lines are truncated.
const MAX_LINE: usize = 4096;

impl Program {
    /// The path of the program. Also searches `/usr/sbin` and `/sbin`, which may not be in `PATH`.
    pub fn find(self) -> Option<PathBuf> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/sbin".into()]);
        folders.map(|folder| folder.join(self.name)).find(|file| is_executable(file))
    }

    /// Same as [`Self::find`], but only the name if the program is missing.
    pub(crate) fn path(self) -> PathBuf {
        self.find().unwrap_or_else(|| self.name.into())
    }

    /// A command that runs the program without a terminal.
    pub fn command(self) -> Command {
        let mut command = Command::new(self.path());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.kill_on_drop(true);
        command
    }
}

/// Fails if one of `programs` is missing. The error names their packages, followed by `alternatives`.
pub(crate) fn require(mut programs: Vec<Program>, alternatives: &str) -> Result<(), MachineError> {
    programs.retain(|program| program.find().is_none());
    if programs.is_empty() {
        return Ok(());
    }
    let mut packages: Vec<&str> = programs.iter().map(|program| program.package).collect();
    packages.dedup();
    let remedy = match mesoform_platform::IS_LINUX {
        true => {
            format!("on Debian and Ubuntu: apt-get install {}. {alternatives}", packages.join(" "))
        }
        // These have the programs that a Vagrant box needs.
        false => format!("with Homebrew: brew install qemu cdrtools. {alternatives}"),
    };
    Err(MachineError::MissingPrograms { programs, remedy })
}

fn is_executable(file: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    std::fs::metadata(file)
        .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// Runs a command, and returns its standard output.
pub(crate) async fn run(command: &mut Command) -> Result<String, MachineError> {
    /// Long enough for programs that only change a setting or a file.
    const TIMEOUT: Duration = Duration::from_secs(60);
    let command_text = command_line(command);
    let failed = |cause: String| MachineError::Command { command: command_text.clone(), cause };
    let output = match tokio::time::timeout(TIMEOUT, command.output()).await {
        Err(_) => return Err(failed(format!("it took longer than {} s", TIMEOUT.as_secs()))),
        Ok(output) => output.map_err(|error| failed(error.to_string()))?,
    };
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The result of [`run_with_progress`].
pub(crate) struct CommandResult {
    pub command: String,
    pub success: bool,
    /// The last lines of standard output and standard error.
    pub last_lines: Vec<String>,
}

impl CommandResult {
    /// Fails with the last lines of the output, unless the command has succeeded.
    pub fn check(self) -> Result<(), MachineError> {
        let Self { command, success, last_lines } = self;
        match success {
            true => Ok(()),
            false => Err(MachineError::Command { command, cause: last_lines.join("\n") }),
        }
    }
}

/// Runs a command, and calls `on_line` for each line of standard output and standard error. Stops the command if it
/// prints nothing for the duration `silence_limit`.
pub(crate) async fn run_with_progress(
    command: &mut Command,
    silence_limit: Duration,
    mut on_line: impl FnMut(&str),
) -> Result<CommandResult, MachineError> {
    /// How long to wait for more output after the command has exited. A daemon that the command
    /// started may keep the pipes open.
    const PIPE_TIMEOUT: Duration = Duration::from_secs(2);
    let command_text = command_line(command);
    let failed = |error: std::io::Error| MachineError::Command {
        command: command_text.clone(),
        cause: error.to_string(),
    };
    let mut child = command.spawn().map_err(failed)?;
    let (mut out, mut err) = (child.stdout.take().map(lines), child.stderr.take().map(lines));
    let (mut status, mut last_lines) = (None, VecDeque::new());
    while out.is_some() || err.is_some() {
        let step = async {
            tokio::select! {
                line = next_line(&mut out), if out.is_some() => Step::Line(line),
                line = next_line(&mut err), if err.is_some() => Step::Line(line),
                exit = child.wait(), if status.is_none() => Step::Exited(exit),
            }
        };
        let limit = if status.is_some() { PIPE_TIMEOUT } else { silence_limit };
        match tokio::time::timeout(limit, step).await {
            Err(_) if status.is_some() => break,
            Err(_) => return Err(MachineError::OutputTimeout { command: command_text, limit }),
            Ok(Step::Exited(exit)) => status = Some(exit.map_err(failed)?),
            Ok(Step::Line(None)) => {}
            Ok(Step::Line(Some(line))) => {
                on_line(&line);
                if last_lines.len() == LAST_LINES {
                    last_lines.pop_front();
                }
                last_lines.push_back(line);
            }
        }
    }
    let status = match status {
        Some(status) => status,
        None => child.wait().await.map_err(failed)?,
    };
    Ok(CommandResult {
        command: command_text,
        success: status.success(),
        last_lines: last_lines.into(),
    })
}

/// What [`run_with_progress`] waits for.
enum Step {
    Line(Option<String>),
    Exited(std::io::Result<ExitStatus>),
}

type Lines<R> = tokio::io::Split<BufReader<R>>;

fn lines<R: AsyncRead + Unpin>(output: R) -> Lines<R> {
    BufReader::new(output).split(b'\n')
}

/// Returns the next line. At the end of the output, sets `output` to `None`.
async fn next_line<R: AsyncRead + Unpin>(output: &mut Option<Lines<R>>) -> Option<String> {
    let line = match output {
        Some(lines) => lines.next_segment().await.ok().flatten(),
        None => None,
    };
    let Some(line) = line else {
        *output = None;
        return None;
    };
    Some(String::from_utf8_lossy(&line[..line.len().min(MAX_LINE)]).trim_end().to_owned())
}

fn command_line(command: &Command) -> String {
    let command = command.as_std();
    let name = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let words = std::iter::once(name).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SH: Program = Program { name: "sh", package: "dash" };

    #[tokio::test]
    async fn error_contains_the_command_and_its_output() {
        let error = run(SH.command().args(["-c", "echo no >&2; exit 3"])).await.unwrap_err();
        assert_eq!(error.to_string(), "`sh -c echo no >&2; exit 3` failed: no");
    }

    #[tokio::test]
    async fn both_outputs_are_read_completely() {
        let mut lines = Vec::new();
        let mut command = SH.command();
        command.args(["-c", "echo one; echo two >&2; exit 1"]);
        let result = run_with_progress(&mut command, Duration::from_secs(60), |line| {
            lines.push(line.to_owned())
        });
        let result = result.await.unwrap();
        lines.sort();
        assert_eq!(lines, ["one", "two"]);
        assert!(!result.success && result.last_lines.len() == 2);
    }

    #[tokio::test]
    async fn silent_command_is_stopped() {
        let mut command = SH.command();
        command.args(["-c", "sleep 60"]);
        let error =
            run_with_progress(&mut command, Duration::from_millis(10), |_| {}).await.err().unwrap();
        assert!(matches!(error, MachineError::OutputTimeout { .. }), "{error}");
    }
}
