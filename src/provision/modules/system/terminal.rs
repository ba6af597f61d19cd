//! Runs programs in a pseudo-terminal, since many only prompt on a TTY.

use super::command::exit_code;
use super::{Command, System};
use crate::error::Result;
use mesoform_apply::ChildProcess;
use mesoform_value::text::to_bytes;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::pty::{PtyMaster, grantpt, posix_openpt, unlockpt};
use nix::sys::termios::{LocalFlags, SetArg, tcgetattr, tcsetattr};
use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _, RawFd};
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::time::{Duration, Instant};

/// Background processes may keep the terminal open, so the program's exit is polled at this interval.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A program in its own pseudo-terminal. Dropping the `TerminalProcess` kills the program.
pub struct TerminalProcess {
    child: ChildProcess,
    terminal: PtyMaster,
    /// Input that the terminal has not accepted yet.
    input: Vec<u8>,
}

pub enum TerminalEvent {
    Output(Vec<u8>),
    /// There will be no more output.
    End,
    Timeout,
}

impl System {
    /// Starts a program in a new pseudo-terminal. With `echo`, the terminal echoes input as output.
    ///
    /// # Errors
    /// The program is not installed, or there is no free terminal.
    pub fn start_in_terminal(&self, command: &Command, echo: bool) -> Result<TerminalProcess> {
        let start = || -> io::Result<TerminalProcess> {
            let (terminal, slave) = open_terminal(echo)?;
            let mut process = self.process(command);
            process.stdin(slave.try_clone()?).stdout(slave.try_clone()?).stderr(slave);
            // SAFETY: the closure only makes system calls that are allowed between fork and exec.
            unsafe { process.pre_exec(|| set_controlling_terminal(libc::STDIN_FILENO)) };
            // `set_controlling_terminal` has made the program the leader of its process group.
            let child = ChildProcess::from_leader(process.spawn()?);
            Ok(TerminalProcess { child, terminal, input: Vec::new() })
        };
        start().map_err(|error| command.spawn_error(error))
    }
}

impl TerminalProcess {
    /// Queues input. The next calls of [`Self::next_event`] write it to the terminal.
    pub fn send(&mut self, input: &str) {
        self.input.extend_from_slice(&to_bytes(input));
    }

    /// Waits for output of the program.
    ///
    /// # Errors
    /// The terminal cannot be read or written.
    pub fn next_event(&mut self, deadline: Option<Instant>) -> io::Result<TerminalEvent> {
        let mut buffer = [0; 4096];
        loop {
            let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            if left == Some(Duration::ZERO) {
                return Ok(TerminalEvent::Timeout);
            }
            // Check for the exit before reading, so that output written just before the exit is
            // not lost.
            let has_ended = self.child.has_ended();
            let pause = if has_ended { Duration::ZERO } else { CHECK_INTERVAL };
            let pause = left.map_or(pause, |left| left.min(pause));
            let ready = self.wait_until_ready(pause)?;
            if ready.contains(PollFlags::POLLOUT) {
                match nix::unistd::write(&self.terminal, &self.input) {
                    Ok(written) => drop(self.input.drain(..written)),
                    Err(Errno::EAGAIN | Errno::EINTR) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            if ready.intersects(PollFlags::POLLIN | PollFlags::POLLHUP | PollFlags::POLLERR) {
                match nix::unistd::read(&self.terminal, &mut buffer) {
                    // Linux returns EIO after the last process has closed the terminal.
                    Ok(0) | Err(Errno::EIO) => return Ok(TerminalEvent::End),
                    Ok(length) => return Ok(TerminalEvent::Output(buffer[..length].to_vec())),
                    Err(Errno::EAGAIN | Errno::EINTR) => {}
                    Err(error) => return Err(error.into()),
                }
            } else if has_ended {
                return Ok(TerminalEvent::End);
            }
        }
    }

    fn wait_until_ready(&self, limit: Duration) -> io::Result<PollFlags> {
        let mut wanted = PollFlags::POLLIN;
        wanted.set(PollFlags::POLLOUT, !self.input.is_empty());
        let mut files = [PollFd::new(self.terminal.as_fd(), wanted)];
        let limit = PollTimeout::try_from(limit).unwrap_or(PollTimeout::ZERO);
        match poll(&mut files, limit) {
            Ok(_) | Err(Errno::EINTR) => Ok(files[0].revents().unwrap_or(PollFlags::empty())),
            Err(error) => Err(error.into()),
        }
    }

    /// Waits for the program to exit, and returns its exit code. `None` if it was killed at the deadline.
    pub fn finish(&mut self, deadline: Option<Instant>) -> Option<i32> {
        let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        self.child.wait(left).map(exit_code)
    }
}

impl Drop for TerminalProcess {
    fn drop(&mut self) {
        // `wait` kills the program when the timeout expires, which is immediately here.
        self.child.wait(Some(Duration::ZERO));
    }
}

/// Gives a process a controlling terminal whose output is discarded, and leaves its standard streams as they are. Keep the
/// returned file until the process has exited.
pub(crate) fn attach_terminal(process: &mut std::process::Command) -> io::Result<File> {
    let (mut terminal, slave) = open_terminal(false)?;
    fcntl(&terminal, FcntlArg::F_SETFL(OFlag::empty()))?;
    std::thread::spawn(move || io::copy(&mut terminal, &mut io::sink()));
    let inherited = slave.try_clone()?;
    // SAFETY: the closure only makes system calls that are allowed between fork and exec.
    unsafe { process.pre_exec(move || set_controlling_terminal(inherited.as_raw_fd())) };
    Ok(slave)
}

/// Opens a pseudo-terminal. Returns the master for this process, and the slave for the program.
fn open_terminal(echo: bool) -> io::Result<(PtyMaster, File)> {
    let flags = OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    let terminal = posix_openpt(flags)?;
    grantpt(&terminal)?;
    unlockpt(&terminal)?;
    let mut options = File::options();
    options.read(true).write(true).custom_flags(OFlag::O_NOCTTY.bits());
    let name = rustix::pty::ptsname(&terminal, Vec::new())?;
    let slave = options.open(&*name.to_string_lossy())?;
    let mut settings = tcgetattr(&slave)?;
    settings.local_flags.set(LocalFlags::ECHO, echo);
    tcsetattr(&slave, SetArg::TCSANOW, &settings)?;
    Ok((terminal, slave))
}

/// Runs between fork and exec. Starts a new session, and makes `slave` the controlling terminal, since programs read
/// passwords from `/dev/tty`.
fn set_controlling_terminal(slave: RawFd) -> io::Result<()> {
    nix::unistd::setsid()?;
    // SAFETY: the call uses no memory of this process.
    let result = unsafe { libc::ioctl(slave, libc::TIOCSCTTY as _, 0) };
    Errno::result(result).map(drop).map_err(io::Error::from)
}
