use super::account::Account;
use super::log::Log;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;

/// Maximum number of bytes that are read at once: the default capacity of a pipe.
const CHUNK_SIZE: usize = 64 * 1024;
/// Maximum number of reads after the end of a task, since a remaining process could write forever. Together, these
/// chunks are larger than any pipe.
const MAX_LAST_READS: usize = 64;

/// A stream of the task's output, which is copied to a log.
/// The task writes to a pipe and not to the file, so that the file can be rotated. The pipe does
/// not make the task less reliable: a task never runs without its executor anyway, and the pipe
/// does not depend on the agent.
#[derive(Debug)]
pub struct Output {
    pipe: OwnedFd,
    log: Log,
    ended: bool,
}

impl Output {
    /// Creates the stream. Returns it with the write end of the pipe, for the task.
    pub fn new(path: PathBuf, owner: Option<&Account>, limit: u64) -> io::Result<(Self, OwnedFd)> {
        let (pipe, task_end) = nix::unistd::pipe2(OFlag::O_CLOEXEC)?;
        // Make only the read end non-blocking: programs do not expect a non-blocking stdout.
        fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        if let Some(owner) = owner {
            // Otherwise the task could not open /dev/stdout, as many programs do.
            nix::unistd::fchown(&task_end, Some(owner.uid), Some(owner.gid))?;
        }
        let log = Log::create(path, owner.cloned(), limit)?.with_times();
        Ok((Self { pipe, log, ended: false }, task_end))
    }

    /// Whether all writers have closed the stream.
    pub fn has_ended(&self) -> bool {
        self.ended
    }

    /// Copies at most one chunk to the log. Returns whether there may be more.
    pub fn copy_chunk(&mut self) -> bool {
        let mut chunk = [0; CHUNK_SIZE];
        match nix::unistd::read(&self.pipe, &mut chunk) {
            Ok(0) => self.ended = true,
            Ok(n) => self.log.write(&chunk[..n]),
            Err(nix::errno::Errno::EINTR) => return true,
            Err(nix::errno::Errno::EAGAIN) => return false,
            Err(_) => self.ended = true,
        }
        !self.ended
    }

    /// Copies the remaining output after the task has ended.
    pub fn copy_rest(&mut self) {
        for _ in 0..MAX_LAST_READS {
            if !self.copy_chunk() {
                return;
            }
        }
    }
}

impl AsFd for Output {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.pipe.as_fd()
    }
}

/// The task's ends of the pipes for `stdout` and `stderr`. They stay open for a restart.
#[derive(Debug)]
pub struct TaskEnds(pub [OwnedFd; 2]);

impl TaskEnds {
    pub fn copies(&self) -> Result<(OwnedFd, OwnedFd), String> {
        let copy = |end: &OwnedFd| {
            end.try_clone().map_err(|error| format!("cannot read the task's output: {error}"))
        };
        Ok((copy(&self.0[0])?, copy(&self.0[1])?))
    }
}
