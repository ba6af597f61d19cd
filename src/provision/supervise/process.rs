use crate::log::Log;
use crate::{Unit, UnitExit};
use mesoform_notify::SUPERVISOR_FD;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use rustix::process::{WaitId, WaitIdOptions, waitid};
use std::io::{self, PipeReader, Read};
use std::os::fd::{BorrowedFd, RawFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// How long to wait for the rest of the output after the process has ended. The limit only matters
/// if a process outside of the unit's process group keeps the output pipe open.
const OUTPUT_TIMEOUT: Duration = Duration::from_millis(500);

/// The running process of a unit, in its own process group.
pub(crate) struct Process {
    pid: Pid,
    /// False after the process was reaped. Its pid may then be reused.
    is_running: Arc<Mutex<bool>>,
}

impl Process {
    /// Starts the command. A separate thread calls `on_end` once, after the process has ended and
    /// its output is in the log.
    pub fn spawn(
        unit: &Unit,
        notify: &Path,
        supervisor_fd: RawFd,
        log: Arc<Log>,
        on_end: impl FnOnce(UnitExit) + Send + 'static,
    ) -> io::Result<Self> {
        log.begin()?;
        let (read_end, write_end) = io::pipe()?;
        let mut command = command(unit, notify, supervisor_fd)?;
        command.stdin(Stdio::null()).stdout(write_end.try_clone()?).stderr(write_end);
        let log_complete = copy_output(&unit.name, read_end, log)?;
        let child = command.spawn()?;
        // Drop the command, which holds the write end of the pipe, so that the output can end.
        drop(command);
        let pid = Pid::from_raw(i32::try_from(child.id()).unwrap_or(i32::MAX));
        let is_running = Arc::new(Mutex::new(true));
        let process = Self { pid, is_running: Arc::clone(&is_running) };
        let wait = move || {
            let exit = reap(child, pid, &is_running);
            // Wait until the log is complete, which closes the channel, or until the time limit. In
            // both cases, the call returns an error.
            let _ = log_complete.recv_timeout(OUTPUT_TIMEOUT);
            on_end(exit);
        };
        let thread = thread::Builder::new().name(format!("{}-wait", unit.name)).spawn(wait);
        // Without this thread, the end of the process would not be noticed.
        thread.inspect_err(|_| process.kill())?;
        Ok(process)
    }

    pub fn pid(&self) -> i32 {
        self.pid.as_raw()
    }

    /// Sends SIGTERM to the process, but not to its group.
    pub fn terminate(&self) {
        self.signal(|pid| kill(pid, Signal::SIGTERM));
    }

    /// Kills the process group.
    pub fn kill(&self) {
        self.signal(|pid| killpg(pid, Signal::SIGKILL));
    }

    fn signal(&self, send: impl FnOnce(Pid) -> nix::Result<()>) {
        let is_running = self.is_running.lock().unwrap_or_else(PoisonError::into_inner);
        if *is_running && let Err(error) = send(self.pid) {
            tracing::debug!(pid = self.pid.as_raw(), %error, "cannot send a signal");
        }
    }
}

fn command(unit: &Unit, notify: &Path, supervisor_fd: RawFd) -> io::Result<Command> {
    let missing = || io::Error::new(io::ErrorKind::InvalidInput, "the unit has no command");
    let (program, args) = unit.command.split_first().ok_or_else(missing)?;
    let mut command = Command::new(program);
    command.args(args).process_group(0);
    command.envs(unit.env.iter().map(|(name, value)| (name, value)));
    command.env("NOTIFY_SOCKET", notify).env(SUPERVISOR_FD, supervisor_fd.to_string());
    // SAFETY: between fork and exec the closure makes one system call and allocates nothing; the
    // descriptor is open as long as the supervisor is.
    unsafe {
        command.pre_exec(move || {
            let fd = BorrowedFd::borrow_raw(supervisor_fd);
            fcntl(fd, FcntlArg::F_SETFD(FdFlag::empty())).map(drop).map_err(Into::into)
        });
    }
    Ok(command)
}

/// Copies the output to the log on a new thread. The returned channel closes at EOF.
fn copy_output(name: &str, mut output: PipeReader, log: Arc<Log>) -> io::Result<Receiver<()>> {
    let (done, log_complete) = sync_channel(1);
    let copy = move || {
        let mut buffer = vec![0; 16 * 1024];
        loop {
            match output.read(&mut buffer) {
                Ok(0) => break,
                Ok(length) => log.write(&buffer[..length]),
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => break,
            }
        }
        drop(done);
    };
    thread::Builder::new().name(format!("{name}-log")).spawn(copy)?;
    Ok(log_complete)
}

/// Waits for the end of the process, kills the rest of its group, and then reaps it.
fn reap(mut child: Child, pid: Pid, is_running: &Mutex<bool>) -> UnitExit {
    let (id, flags) =
        (rustix::process::Pid::from_child(&child), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT);
    // `child.wait()` reports other errors.
    let _ = rustix::io::retry_on_intr(|| waitid(WaitId::Pid(id), flags));
    let mut is_running = is_running.lock().unwrap_or_else(PoisonError::into_inner);
    let _ = killpg(pid, Signal::SIGKILL);
    let exit = child.wait();
    *is_running = false;
    match exit {
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => UnitExit::Code(code),
            (None, Some(signal)) => UnitExit::Signal(signal),
            (None, None) => UnitExit::NotStarted(format!("unknown exit status: {status}")),
        },
        Err(e) => UnitExit::NotStarted(format!("its exit status cannot be read: {e}")),
    }
}
