use super::guard::CommandGuard;
use super::{SEARCH_PATH, STATE_DIR};
use crate::{CloudInitError, Command, Result};
use mesoform_apply::{ChildProcess, PackageRunner, PackageStep};
use mesoform_plan::ResourceKind;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::process::Stdio;

/// Size in bytes above which the log is deleted and a new one is created.
const MAX_LOG: u64 = 8 * 1024 * 1024;
/// Number of trailing output lines to include in the error of a failed command.
const LAST_LINES: usize = 3;
/// Number of bytes to read from the end of the log to find those lines.
const LAST_BYTES: u64 = 4096;

/// Runs commands with their output in a log file. Background processes may keep the file open.
pub struct CommandExecutor {
    log: PathBuf,
    /// Kills the running command if mesoform is killed. Started with the first command.
    guard: Option<CommandGuard>,
}

impl CommandExecutor {
    pub fn new(log: PathBuf) -> Self {
        Self { log, guard: None }
    }

    pub fn run(&mut self, command: &Command) -> Result<()> {
        let failure = match command.resource {
            ResourceKind::Package => PackageRunner::DEFAULT.run(
                |step| match step {
                    PackageStep::Command => self.run_once(command),
                    PackageStep::Repair { program, args } => {
                        self.run_once(&command.clone().program(program, args))
                    }
                },
                Option::clone,
            )?,
            _ => self.run_once(command)?,
        };
        let Some(cause) = failure else { return Ok(()) };
        Err(CloudInitError::Command { command: command.title(), cause, log: self.log.clone() })
    }

    /// Returns the exit status and the last lines of output, unless the exit code is 0.
    fn run_once(&mut self, command: &Command) -> Result<Option<String>> {
        let mut log = self.open().map_err(CloudInitError::io("writing", &self.log))?;
        let old_length = log.metadata().map_or(0, |found| found.len());
        let path = self.log.clone();
        let failed = |cause: String| CloudInitError::Command {
            command: command.title(),
            cause,
            log: path.clone(),
        };
        if self.guard.is_none() {
            let shell_error = CloudInitError::io("running", "/bin/sh");
            self.guard = Some(CommandGuard::start().map_err(shell_error)?);
        }
        let mut child = spawn(command, &log).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound if command.program.starts_with(STATE_DIR) => {
                CloudInitError::host(
                    command.title(),
                    "the interpreter in its first line is not installed on this host",
                    "add it to packages",
                )
            }
            io::ErrorKind::NotFound => CloudInitError::host(
                command.title(),
                format!("{} is not installed on this host", command.program),
                format!("install the package that contains {}", command.program),
            ),
            _ => failed(error.to_string()),
        })?;
        self.notify_guard(|guard| guard.command_started(child.id()));
        if let Some(input) = &command.input {
            child.feed(input.expose().as_bytes().to_vec());
        }
        let status = child.wait(Some(command.timeout));
        self.notify_guard(CommandGuard::command_ended);
        let Some(status) = status else {
            return Err(failed(format!("did not end within {} s", command.timeout.as_secs())));
        };
        if status.success() {
            return Ok(None);
        }
        let output = last_lines(&mut log, old_length).unwrap_or_default();
        let exit_reason = match status.code() {
            Some(code) => format!("exited with code {code}"),
            None => "was killed".to_owned(),
        };
        Ok(Some(if output.is_empty() { exit_reason } else { format!("{exit_reason}: {output}") }))
    }

    fn notify_guard(&mut self, action: impl FnOnce(&mut CommandGuard)) {
        self.guard.as_mut().map(action);
    }

    /// Opens the log. Only root can read it, since the output may contain secrets.
    fn open(&self) -> io::Result<File> {
        if fs::metadata(&self.log).is_ok_and(|found| found.len() > MAX_LOG) {
            fs::remove_file(&self.log)?;
        }
        OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&self.log)
    }
}

fn spawn(command: &Command, log: &File) -> io::Result<ChildProcess> {
    let input = if command.input.is_some() { Stdio::piped() } else { Stdio::null() };
    let mut process = std::process::Command::new(&command.program);
    process
        .args(&command.args)
        .current_dir("/")
        .env_clear()
        .env("PATH", SEARCH_PATH)
        .envs(command.env.iter().map(|(name, value)| (name, value)))
        .stdin(input)
        .stdout(log.try_clone()?)
        .stderr(log.try_clone()?);
    ChildProcess::spawn(&mut process)
}

fn last_lines(log: &mut File, old_length: u64) -> io::Result<String> {
    let length = log.metadata()?.len();
    log.seek(SeekFrom::Start(old_length.max(length.saturating_sub(LAST_BYTES))))?;
    let mut bytes = Vec::new();
    log.take(LAST_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    Ok(lines[lines.len().saturating_sub(LAST_LINES)..].join(" / "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_plan::ChangeKind;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn only_package_commands_wait_for_locks_and_repair_dpkg() {
        let apt_get = "echo apt-get >>\"$PATH/calls\"
            [ -e \"$PATH/free\" ] || { : >\"$PATH/free\"; echo 'E: Could not get lock'; exit 100; }
            [ -e \"$PATH/repaired\" ] || { echo 'E: dpkg was interrupted'; exit 100; }";
        let dpkg = "echo dpkg >>\"$PATH/calls\"; : >\"$PATH/repaired\"";
        for (resource, is_success, calls) in [
            (ResourceKind::Package, true, "apt-get\napt-get\ndpkg\napt-get\n"),
            (ResourceKind::Command, false, "apt-get\n"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let path = |name: &str| folder.path().join(name);
            for (name, script) in [("apt-get", apt_get), ("dpkg", dpkg)] {
                fs::write(path(name), format!("#!/bin/sh\n{script}\n")).unwrap();
                fs::set_permissions(path(name), fs::Permissions::from_mode(0o755)).unwrap();
            }
            let command = Command::new(ChangeKind::Install, resource, "jq")
                .program("apt-get", &["install", "jq"])
                .with_env("PATH", folder.path().to_str().unwrap());
            let result = CommandExecutor::new(path("log")).run(&command);
            assert_eq!(result.is_ok(), is_success, "{result:?}");
            assert_eq!(fs::read_to_string(path("calls")).unwrap(), calls);
        }
    }
}
