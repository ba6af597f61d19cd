//! Gives the processes of a shell command their grace period.
//!
//! An engine signals only the container's main process. If that is the shell of a `cmd` without
//! `exec`, it ends at once, and the kernel kills all other processes with the container. So the
//! executor pauses the shell, signals the other processes from the host, and waits for their end.

use crate::executor::tree;
use bollard::models::ContainerCreateBody;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The shell that a container was started with.
#[derive(Clone)]
pub struct CommandShell {
    /// The container's first process, on the host.
    first_pid: i32,
    /// Whether the first process is an init, whose oldest child is the shell.
    has_init: bool,
    /// The content of the shell's `/proc/PID/cmdline`.
    command_line: String,
    /// A variable that only the processes of this container have.
    variable: String,
}

/// Lets the shell continue when it is dropped.
pub struct PausedShell(Pid);

impl CommandShell {
    /// `None` if the container runs no shell command.
    pub fn of(name: &str, request: &ContainerCreateBody, first_pid: i32) -> Option<Self> {
        let arguments = request.entrypoint.iter().chain(&request.cmd).flatten();
        let command_line: String = arguments.flat_map(|text| [text.as_str(), "\0"]).collect();
        let has_init = request.host_config.as_ref().is_some_and(|host| host.init == Some(true));
        let variable = format!("MESOS_CONTAINER_NAME={name}");
        let is_shell = command_line.starts_with("/bin/sh\0-c\0") && first_pid > 0;
        is_shell.then_some(Self { first_pid, has_init, command_line, variable })
    }

    /// Sends `signal` to all processes but the shell, and waits for their end. Does nothing if the
    /// shell has called `exec` or handles the signal, or if this process may not signal it.
    pub async fn stop_other_processes(&self, signal: &str) -> Option<PausedShell> {
        let signal: Signal = signal.parse().ok()?;
        let shell = self.find().filter(|shell| !tree::handles_signal(*shell, signal))?;
        kill(Pid::from_raw(shell), Signal::SIGSTOP).ok()?;
        let paused = PausedShell(Pid::from_raw(shell));
        let mut others = tree::descendants_of(self.first_pid);
        others.retain(|pid| *pid != shell && kill(Pid::from_raw(*pid), signal).is_ok());
        while others.iter().any(|pid| tree::is_alive(*pid)) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Some(paused)
    }

    fn find(&self) -> Option<i32> {
        let pid = if self.has_init {
            *tree::descendants_of(self.first_pid).first()?
        } else {
            self.first_pid
        };
        let command_line = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
        // An engine in a virtual machine reports pids that belong to other processes here.
        let is_shell = command_line == self.command_line.as_bytes()
            && tree::has_in_environment(pid, &self.variable);
        is_shell.then_some(pid)
    }
}

impl Drop for PausedShell {
    fn drop(&mut self) {
        let _ = kill(self.0, Signal::SIGCONT);
    }
}
