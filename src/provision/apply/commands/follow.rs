use super::child::kill;
use super::process::{command, not_started, timed_out};
use super::{CommandLine, CommandResult};
use crate::{ApplyError, Result};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ExitStatus};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

/// The result contains at most this number of the last lines.
const MAX_LINES: usize = 200;
/// Longer lines are truncated.
const MAX_LINE_BYTES: u64 = 1000;
/// Interval at which the last line is reported again if there is no new one, as a sign that the command still runs.
const REPEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which the state of the command is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long to keep reading after the command has exited. Its background processes may hold the
/// pipe open.
const BACKGROUND_OUTPUT_LIMIT: Duration = Duration::from_secs(2);
/// Grace period between SIGTERM and SIGKILL. Killing a package manager leaves broken packages.
const TERMINATION_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs a command and reports its output line by line.
pub fn follow(call: &CommandLine, on_output: &mut dyn FnMut(&str)) -> Result<CommandResult> {
    let failed = |cause: String| ApplyError::Command { command: call.line(), cause };
    let (reader, writer) = std::io::pipe().map_err(|e| failed(e.to_string()))?;
    let stderr = writer.try_clone().map_err(|e| failed(e.to_string()))?;
    // The command is not kept in a variable: it holds the write ends of the pipe, so the reader sees EOF only after
    // the command is dropped.
    let spawned = command(call).stdout(writer).stderr(stderr).spawn();
    let mut child = spawned.map_err(|error| not_started(call, &error))?;
    let lines = lines(reader);
    let deadline = Instant::now() + call.timeout;
    let mut output = Output { last_lines: VecDeque::new(), last_report: Instant::now() };
    let mut exit: Option<(ExitStatus, Instant)> = None;
    loop {
        let is_closed = match lines.recv_timeout(POLL_INTERVAL) {
            Ok(line) => {
                output.add_line(&line, on_output);
                false
            }
            Err(RecvTimeoutError::Timeout) => {
                output.repeat_last_line(on_output);
                false
            }
            Err(RecvTimeoutError::Disconnected) => true,
        };
        if exit.is_none() {
            exit = child.try_wait().ok().flatten().map(|status| (status, Instant::now()));
        }
        match exit {
            Some((status, since)) if is_closed || since.elapsed() >= BACKGROUND_OUTPUT_LIMIT => {
                return Ok(output.into_result(status));
            }
            // Avoid a busy loop: `recv_timeout` returns at once after the pipe was closed.
            None if is_closed => std::thread::sleep(Duration::from_millis(1)),
            _ => {}
        }
        if exit.is_none() && Instant::now() >= deadline {
            terminate(&mut child);
            return Err(timed_out(call));
        }
    }
}

/// The last lines of a command's output, and the time when a line was last reported.
struct Output {
    last_lines: VecDeque<String>,
    last_report: Instant,
}

impl Output {
    fn add_line(&mut self, line: &str, on_output: &mut dyn FnMut(&str)) {
        if line.trim().is_empty() {
            return;
        }
        if self.last_lines.len() >= MAX_LINES {
            self.last_lines.pop_front();
        }
        self.last_lines.push_back(line.to_owned());
        self.last_report = Instant::now();
        on_output(line);
    }

    fn repeat_last_line(&mut self, on_output: &mut dyn FnMut(&str)) {
        if self.last_report.elapsed() >= REPEAT_INTERVAL {
            self.last_report = Instant::now();
            on_output(self.last_lines.back().map(String::as_str).unwrap_or_default());
        }
    }

    fn into_result(self, status: ExitStatus) -> CommandResult {
        let stdout = self.last_lines.into_iter().map(|line| line + "\n").collect();
        CommandResult { code: status.code(), stdout, stderr: String::new() }
    }
}

/// Splits an output into lines, and truncates long ones.
fn lines(output: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = sync_channel(64);
    std::thread::spawn(move || {
        let mut output = BufReader::new(output);
        loop {
            let mut line = Vec::new();
            match output.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line) {
                Ok(0) | Err(_) => return,
                Ok(_) if line.last() != Some(&b'\n') => drop(output.skip_until(b'\n')),
                Ok(_) => {}
            }
            // Use the last state of a progress bar, which overwrites its line.
            let text = String::from_utf8_lossy(&line);
            let last_state = text.trim_end().rsplit('\r').next().unwrap_or_default().to_owned();
            if sender.send(last_state).is_err() {
                return;
            }
        }
    });
    lines
}

/// Sends SIGTERM, and kills the command if it does not end in time.
fn terminate(child: &mut Child) {
    if let Ok(pid) = i32::try_from(child.id()) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGTERM);
    }
    let since = Instant::now();
    while since.elapsed() < TERMINATION_TIMEOUT && !matches!(child.try_wait(), Ok(Some(_))) {
        std::thread::sleep(POLL_INTERVAL);
    }
    kill(child);
}
