use super::{System, path_of};
use crate::ModuleError;
use crate::error::{Result, without_passwords};
use mesoform_apply::ChildProcess;
use mesoform_value::text::{from_bytes, to_bytes};
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Maximum size of captured stdout or stderr. The rest is discarded.
pub const MAX_OUTPUT: usize = 64 * 1024 * 1024;
/// Timeout for read-only commands.
const QUERY_TIMEOUT: Duration = Duration::from_secs(600);
/// Timeout for commands that change something. It is long enough that only a hung command reaches it: killing a file
/// system resize or package installation causes damage, and services may take hours to start or stop.
pub const CHANGE_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// How long to retry on `ETXTBSY`. If another thread forks while a script is being written, the child briefly holds the
/// script open for writing.
const BUSY_RETRY_TIMEOUT: Duration = Duration::from_secs(5);

/// A program to run. No shell interprets its arguments.
#[derive(Debug, Clone, Default)]
pub struct Command {
    pub program: String,
    pub args: Vec<String>,
    pub environment: Vec<(String, String)>,
    pub folder: Option<PathBuf>,
    pub input: Option<Vec<u8>>,
    pub timeout: Option<Duration>,
}

/// The exit code and output of a program.
#[derive(Debug, Clone, Default)]
pub struct Output {
    /// The exit code, or the negated signal number if a signal killed the program.
    pub code: i32,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
}

impl Command {
    pub fn new(program: &str) -> Self {
        Self { program: program.to_owned(), ..Self::default() }
    }

    #[must_use]
    pub fn args<S: AsRef<str>>(mut self, args: impl IntoIterator<Item = S>) -> Self {
        self.args.extend(args.into_iter().map(|arg| arg.as_ref().to_owned()));
        self
    }

    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    #[must_use]
    pub fn stdin(self, input: impl Into<Vec<u8>>) -> Self {
        Self { input: Some(input.into()), ..self }
    }

    #[must_use]
    pub fn stdin_text(self, text: &str) -> Self {
        self.stdin(to_bytes(text))
    }

    /// Runs the program with another umask, such as `0022`. `None` keeps this process's umask.
    #[must_use]
    pub fn umask(self, umask: Option<&str>) -> Self {
        let Some(umask) = umask else { return self };
        let shell = ["-c", "umask \"$0\" && exec \"$@\"", umask, &self.program];
        let args = shell.into_iter().map(str::to_owned).chain(self.args).collect();
        Self { program: "/bin/sh".to_owned(), args, ..self }
    }

    /// The command line for messages, without quotes.
    pub fn line(&self) -> String {
        let words = std::iter::once(&self.program).chain(&self.args);
        words.map(String::as_str).collect::<Vec<_>>().join(" ")
    }

    /// The error message for a failure: `cause` (the program's error output), or the exit status if `cause` is empty.
    pub fn failure(&self, cause: &str, output: &Output) -> String {
        let (cause, program, code) = (cause.trim(), &self.program, output.code);
        match cause.is_empty() {
            false => cause.to_owned(),
            true if code < 0 => format!("{program} was ended by signal {}", code.unsigned_abs()),
            true => format!("{program} failed with exit code {code}"),
        }
    }

    /// Returns the output of this program if it has succeeded.
    ///
    /// # Errors
    /// The exit code is not 0. The error contains the output.
    pub fn succeeded(&self, output: Output) -> Result<Output> {
        if output.is_success() {
            return Ok(output);
        }
        let texts = [output.error_text(), output.text()];
        let cause = texts.iter().map(|text| text.trim()).find(|text| !text.is_empty());
        let message = cause.map_or_else(|| format!("{} failed", self.line()), str::to_owned);
        Err(ModuleError::new(message)
            .with("cmd", without_passwords(&self.line()))
            .with("rc", output.code)
            .with("stdout", without_passwords(&output.text()))
            .with("stderr", without_passwords(&output.error_text())))
    }

    /// Converts an error from starting the program to a module error.
    pub(super) fn spawn_error(&self, error: io::Error) -> ModuleError {
        let program = self.program.clone();
        match error.kind() {
            io::ErrorKind::NotFound => ModuleError::NoProgram { program },
            _ => ModuleError::Io { action: "cannot run", path: program, source: error },
        }
    }
}

/// The exit code, or the negated signal number if a signal killed the program.
pub(super) fn exit_code(status: ExitStatus) -> i32 {
    status.code().unwrap_or_else(|| -status.signal().unwrap_or(1))
}

impl Output {
    pub fn is_success(&self) -> bool {
        self.code == 0
    }

    pub fn text(&self) -> String {
        from_bytes(&self.stdout).into_owned()
    }

    pub fn error_text(&self) -> String {
        from_bytes(&self.stderr).into_owned()
    }
}

impl System {
    /// Runs a read-only command, even in check mode.
    ///
    /// # Errors
    /// The program is not installed, or exceeds the time limit. A non-zero exit code is not an error.
    pub fn query(&self, command: &Command) -> Result<Output> {
        let command = Command {
            timeout: command.timeout.or(Some(QUERY_TIMEOUT)),
            // Modules parse the output, so it must not be localized.
            environment: [("LC_ALL".to_owned(), "C".to_owned())]
                .into_iter()
                .chain(command.environment.clone())
                .collect(),
            ..command.clone()
        };
        self.run(&command)
    }

    /// Runs a program that changes something and must succeed. Does nothing in check mode.
    ///
    /// # Errors
    /// As [`Self::query`], or the exit code is not 0. This error contains the output.
    pub fn run_change(&self, command: &Command) -> Result<Output> {
        if self.check {
            return Ok(Output::default());
        }
        let timeout = command.timeout.or(Some(CHANGE_TIMEOUT));
        command.succeeded(self.run(&Command { timeout, ..command.clone() })?)
    }

    /// Runs a program, even in check mode.
    ///
    /// # Errors
    /// The program is not installed, or exceeds the time limit.
    pub fn run(&self, command: &Command) -> Result<Output> {
        let mut child = self.spawn(command).map_err(|error| command.spawn_error(error))?;
        if let Some(input) = &command.input {
            child.feed(input.clone());
        }
        let timeout = self.remaining_time(command.timeout);
        let Some(output) = child.output(timeout, MAX_OUTPUT) else {
            // Reports the module's time limit, unless the command's own timeout was shorter.
            let limit = command.timeout.filter(|own| timeout == Some(*own)).or(self.time_limit);
            let seconds = limit.unwrap_or_default().as_secs();
            return Err(ModuleError::Timeout { command: command.program.clone(), seconds });
        };
        Ok(Output { code: exit_code(output.status), stdout: output.stdout, stderr: output.stderr })
    }

    /// The smaller of `timeout` and the rest of the module's time limit. `None` means unlimited.
    pub fn remaining_time(&self, timeout: Option<Duration>) -> Option<Duration> {
        let remaining =
            self.time_limit.map(|limit| limit.saturating_sub(self.created_at.elapsed()));
        timeout.into_iter().chain(remaining).min()
    }

    /// As [`Self::remaining_time`], but returns a deadline.
    pub fn deadline(&self, timeout: Option<Duration>) -> Option<Instant> {
        // A time beyond the range of `Instant` means no limit.
        self.remaining_time(timeout).and_then(|left| Instant::now().checked_add(left))
    }

    fn spawn(&self, command: &Command) -> io::Result<ChildProcess> {
        let input = if command.input.is_some() { Stdio::piped() } else { Stdio::null() };
        let mut process = self.process(command);
        process.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped());
        let begin = Instant::now();
        loop {
            match ChildProcess::spawn(&mut process) {
                Err(error)
                    if error.kind() == io::ErrorKind::ExecutableFileBusy
                        && begin.elapsed() < BUSY_RETRY_TIMEOUT =>
                {
                    sleep(Duration::from_millis(1));
                }
                spawned => return spawned,
            }
        }
    }

    /// The program with its arguments, folder and environment.
    pub(crate) fn process(&self, command: &Command) -> std::process::Command {
        let mut process = std::process::Command::new(path_of(&command.program));
        if let Some(folder) = &command.folder {
            process.current_dir(folder);
        }
        process
            .args(command.args.iter().map(|word| path_of(word)))
            .env("HOME", &self.home)
            .envs(self.environment.iter().map(|(name, value)| (name, path_of(value))))
            .envs(command.environment.iter().map(|(name, value)| (name, path_of(value))));
        process
    }

    /// Finds a program in `PATH` or in the standard system folders. `None` if it is not installed.
    pub fn which(&self, program: &str) -> Option<PathBuf> {
        let process_path = std::env::var("PATH").unwrap_or_default();
        let task_path = self.environment.iter().rfind(|(name, _)| name == "PATH");
        let folders = task_path.map_or(process_path, |(_, path)| path.clone());
        let standard_folders =
            ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];
        let folders =
            folders.split(':').filter(|folder| !folder.is_empty()).chain(standard_folders);
        folders.map(|folder| PathBuf::from(folder).join(program)).find(|path| {
            use std::os::unix::fs::PermissionsExt as _;
            let found = std::fs::metadata(path);
            found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    /// `script` tasks write and run scripts in several threads if several hosts use the local
    /// connection. This can fail with `ETXTBSY`.
    #[test]
    fn scripts_run_while_other_threads_write_and_run_scripts() {
        let work = || {
            let (system, folder) = (System::new().unwrap(), tempfile::tempdir().unwrap());
            for number in 0..100 {
                let script = folder.path().join(number.to_string());
                std::fs::write(&script, "#!/bin/sh\n").unwrap();
                std::fs::set_permissions(&script, Permissions::from_mode(0o700)).unwrap();
                let command = Command::new(&script.display().to_string());
                assert!(system.run(&command).unwrap().is_success());
            }
        };
        std::thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(work))));
    }

    #[test]
    fn time_limit_applies_to_all_commands_together() {
        let mut system = System::new().unwrap();
        let seconds = Duration::from_secs;
        assert_eq!(system.deadline(Some(Duration::MAX)), None);
        assert_eq!(system.remaining_time(Some(seconds(60))), Some(seconds(60)));
        system.time_limit = Some(seconds(100));
        assert_eq!(system.remaining_time(Some(seconds(60))), Some(seconds(60)));
        // Pretend that earlier commands have taken 90 s, and further below all 100 s.
        system.created_at -= seconds(90);
        assert!(system.remaining_time(Some(seconds(60))) <= Some(seconds(10)));
        system.created_at -= seconds(10);
        let sleep = Command::new("sleep").args(["60"]).timeout(seconds(60));
        let error = system.run(&sleep).unwrap_err().to_string();
        assert_eq!(error, "sleep did not end within 100 s");
    }
}
