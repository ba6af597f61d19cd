//! Runs commands with timeouts, and collects their output.

use std::fmt;
use std::io::Read;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::wait::pause_after;

/// A finished command.
#[derive(Clone)]
pub struct Run {
    pub command: String,
    /// 128 plus the signal number if a signal killed the command.
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
    pub took: Duration,
}

/// Background processes may keep the output open for this long. Later output is ignored.
const BACKGROUND_OUTPUT_TIMEOUT: Duration = Duration::from_secs(5);

const READY_TIMEOUT: Duration = Duration::from_secs(240);

/// A running command. Dropping it kills the process.
pub struct Running {
    command: String,
    child: Child,
    started: Instant,
    stdout: Option<Pipe>,
    stderr: Option<Pipe>,
}

/// Runs a command to completion. Kills it and fails the test after `timeout`.
#[track_caller]
pub(crate) fn run(command: &mut Command, timeout: Duration) -> Run {
    Running::start(command).wait(timeout)
}

impl Running {
    /// Starts the command in its own process group, so that its children can be killed with it.
    #[track_caller]
    pub(crate) fn start(command: &mut Command) -> Self {
        let args = std::iter::once(command.get_program()).chain(command.get_args());
        let text = args.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
        let started = Instant::now();
        let mut child = command.spawn().unwrap_or_else(|error| panic!("{text}: {error}"));
        let stdout = child.stdout.take().map(Pipe::read);
        let stderr = child.stderr.take().map(Pipe::read);
        Self { command: text, child, started, stdout, stderr }
    }

    pub fn pid(&self) -> i32 {
        self.child.id() as i32
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Waits until a server is ready. If it exits instead, this fails the test at once, with the server's output.
    #[track_caller]
    pub fn expect_ready(&mut self, what: &str, mut is_ready: impl FnMut() -> bool) {
        let since = Instant::now();
        loop {
            let check_start = Instant::now();
            assert!(self.is_running(), "the server has exited before {what}\n{}", self.collect());
            if is_ready() {
                return;
            }
            if since.elapsed() > READY_TIMEOUT {
                self.signal_group(Signal::SIGKILL);
                panic!("timed out waiting until: {what}\n{}", self.collect());
            }
            pause_after(check_start);
        }
    }

    /// Standard output so far.
    pub fn stdout(&self) -> String {
        self.stdout.as_ref().map(Pipe::output_so_far).unwrap_or_default()
    }

    /// Standard error so far.
    pub fn stderr(&self) -> String {
        self.stderr.as_ref().map(Pipe::output_so_far).unwrap_or_default()
    }

    /// Sends SIGINT to the process group, like Ctrl-C in a terminal.
    pub fn interrupt(&self) {
        self.signal_group(Signal::SIGINT);
    }

    /// Sends SIGKILL to this process only, like the kernel's OOM killer.
    pub fn kill_without_children(&mut self) {
        let _ = self.child.kill();
    }

    /// Waits for the command to exit. Kills the process group and fails the test after `timeout`.
    #[track_caller]
    pub fn wait(mut self, timeout: Duration) -> Run {
        let since = Instant::now();
        while self.is_running() {
            if since.elapsed() > timeout {
                self.signal_group(Signal::SIGKILL);
                let run = self.collect();
                panic!("it took longer than {} s\n{run}", timeout.as_secs());
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        self.collect()
    }

    fn collect(&mut self) -> Run {
        let took = self.started.elapsed();
        let status = self.child.wait().unwrap();
        let code = status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default());
        let text = |pipe: &Option<Pipe>| pipe.as_ref().map(Pipe::text).unwrap_or_default();
        let (stdout, stderr) = (text(&self.stdout), text(&self.stderr));
        Run { command: self.command.clone(), code, stdout, stderr, took }
    }

    fn signal_group(&self, signal: Signal) {
        let _ = kill(Pid::from_raw(-self.pid()), signal);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.is_running() {
            self.signal_group(Signal::SIGKILL);
            let _ = self.child.wait();
        }
    }
}

/// The command's stdout or stderr, which a thread reads continuously.
struct Pipe {
    bytes: Arc<Mutex<Vec<u8>>>,
    reader: JoinHandle<()>,
}

impl Pipe {
    fn read(mut pipe: impl Read + Send + 'static) -> Self {
        let bytes = Arc::<Mutex<Vec<u8>>>::default();
        let all = Arc::clone(&bytes);
        let reader = std::thread::spawn(move || {
            let mut chunk = vec![0; 64 << 10];
            while let Ok(read @ 1..) = pipe.read(&mut chunk) {
                all.lock().unwrap_or_else(PoisonError::into_inner).extend(&chunk[..read]);
            }
        });
        Self { bytes, reader }
    }

    /// The whole output after the command has exited.
    fn text(&self) -> String {
        let since = Instant::now();
        while !self.reader.is_finished() && since.elapsed() < BACKGROUND_OUTPUT_TIMEOUT {
            std::thread::sleep(Duration::from_millis(2));
        }
        self.output_so_far()
    }

    fn output_so_far(&self) -> String {
        let bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Run {
    pub fn success(&self) -> bool {
        self.code == 0
    }

    #[track_caller]
    pub fn expect_success(self) -> Self {
        self.expect_code(0)
    }

    /// mesoform's exit code 1: an error before any host was changed.
    #[track_caller]
    pub fn expect_refused(self) -> Self {
        self.expect_code(1)
    }

    /// mesoform's exit code 2: a host failed, or `status` has found a problem.
    #[track_caller]
    pub fn expect_problem(self) -> Self {
        self.expect_code(2)
    }

    /// mesoform's exit code 4: a host could not be reached.
    #[track_caller]
    pub fn expect_unreachable(self) -> Self {
        self.expect_code(4)
    }

    #[track_caller]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "unexpected exit code\n{self}");
        self
    }

    /// Fails unless standard output or standard error contains this text, as in [`Self::has_output`].
    #[track_caller]
    pub fn expect_output(self, text: &str) -> Self {
        assert!(self.has_output(text), "the output does not contain {text:?}\n{self}");
        self
    }

    /// Fails if standard output or standard error contains this text anywhere, since it may be a secret.
    #[track_caller]
    pub fn expect_no_output(self, text: &str) -> Self {
        let is_found = self.stdout.contains(text) || self.stderr.contains(text);
        assert!(!is_found, "the output contains {text:?}\n{self}");
        self
    }

    /// Whether standard output or standard error contains this text. A number at the start of the
    /// text must match a whole number: `0 changes` does not match the output `10 changes`.
    pub fn has_output(&self, text: &str) -> bool {
        let is_digit = |c: char| c.is_ascii_digit();
        let has = |output: &str| {
            let splits_number =
                |at: usize| text.starts_with(is_digit) && output[..at].ends_with(is_digit);
            output.match_indices(text).any(|(at, _)| !splits_number(at))
        };
        has(&self.stdout) || has(&self.stderr)
    }

    /// Standard output without the last newline.
    pub fn text(&self) -> &str {
        self.stdout.trim_end()
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { command, code, stdout, stderr, took } = self;
        write!(f, "$ {command}\n[exit {code} after {took:?}]\n{stdout}--- stderr\n{stderr}")
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
