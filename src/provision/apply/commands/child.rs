use super::collector::Collector;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How long to keep reading after a command has exited. Its background processes may hold the
/// pipes open.
const BACKGROUND_OUTPUT_LIMIT: Duration = Duration::from_secs(1);

/// A process with its own process group, so that it can be killed with its child processes.
#[derive(Debug)]
pub struct ChildProcess(Child);

/// The exit status and output of a process.
#[derive(Debug, Clone)]
pub struct ChildOutput {
    pub status: ExitStatus,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
}

impl ChildProcess {
    /// # Errors
    /// The program does not exist or cannot be executed.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        command.process_group(0).spawn().map(Self)
    }

    /// Wraps a process that already leads its process group, such as a session leader.
    pub fn from_leader(child: Child) -> Self {
        Self(child)
    }

    pub fn id(&self) -> u32 {
        self.0.id()
    }

    /// Writes to stdin, if it is piped. Does not block, since the process may never read the input.
    pub fn feed(&mut self, input: Vec<u8>) {
        if let Some(mut stdin) = self.0.stdin.take() {
            std::thread::spawn(move || drop(stdin.write_all(&input)));
        }
    }

    pub fn has_ended(&mut self) -> bool {
        !matches!(self.0.try_wait(), Ok(None))
    }

    /// Waits for the process to exit. On timeout, kills the process and returns `None`.
    pub fn wait(&mut self, limit: Option<Duration>) -> Option<ExitStatus> {
        let Some(limit) = limit else { return self.0.wait().ok() };
        let begin = Instant::now();
        // Starts with short intervals, since most commands end within milliseconds.
        let mut pause = Duration::from_micros(100);
        loop {
            match self.0.try_wait() {
                Ok(Some(status)) => return Some(status),
                _ if begin.elapsed() >= limit => break,
                _ => sleep(pause),
            }
            pause = (pause * 5 / 4).min(Duration::from_millis(20));
        }
        kill(&mut self.0);
        None
    }

    /// Same as [`ChildProcess::wait`], but also captures stdout and stderr if they are piped.
    /// Keeps the first `max_bytes` of each and discards the rest.
    pub fn output(mut self, limit: Option<Duration>, max_bytes: usize) -> Option<ChildOutput> {
        let stdout = self.0.stdout.take().map(|pipe| Collector::new(pipe, max_bytes));
        let stderr = self.0.stderr.take().map(|pipe| Collector::new(pipe, max_bytes));
        let status = self.wait(limit)?;
        let deadline = Instant::now() + BACKGROUND_OUTPUT_LIMIT;
        let collected =
            |from: Option<Collector>| from.map(|from| from.finish(deadline)).unwrap_or_default();
        Some(ChildOutput { status, stdout: collected(stdout), stderr: collected(stderr) })
    }
}

/// Kills a process and its child processes.
pub(super) fn kill(child: &mut Child) {
    if let Ok(pid) = i32::try_from(child.id()) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
    }
    drop(child.wait());
}
