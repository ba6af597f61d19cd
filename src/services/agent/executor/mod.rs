//! The executor: a process that starts a task, monitors it, and records its exit status.
//! It runs independently of the agent. If the agent stops, the task continues, and its exit status
//! is stored in the task's folder. The agent communicates with the executor over a Unix socket
//! ([`protocol`]).
//! The folder contains `task.json` (the task, [`TaskFile`]), `lock` (locked while the executor
//! runs), `exit.json` (the exit, [`Exit`]), `exec.sock` (for commands in the task) and the sandbox, with
//! the task's output in `stdout` and `stderr`.

mod account;
mod background;
pub(crate) mod check;
mod client;
mod delivery;
mod error;
pub(crate) mod etc_files;
mod events;
mod executor_loop;
mod exit;
mod fetch;
pub(crate) mod health;
mod lifecycle;
pub(crate) mod log;
pub(crate) mod log_times;
mod oom;
mod output;
pub(crate) mod pause_mark;
pub mod protocol;
mod runtime;
pub(crate) mod session;
mod signals;
mod socket;
mod task_file;
pub mod tree;

pub(crate) use account::Account;
pub use error::ExecutorError;
pub(crate) use exit::now_ms;
pub use exit::{Exit, FailureReason, Outcome, StopCause};
pub use mesoform_notify::SUPERVISOR_FD;
pub(crate) use runtime::{create_container_early, explain_pull};
pub use socket::short_path;
pub use task_file::{Program, SharedNetwork, TaskFile};

use crate::disk;
pub use delivery::Delivery;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, Flock, FlockArg, fcntl};
use nix::unistd::Pid;
use std::fs::File;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};

/// Runs the task in the folder `dir` until its exit is recorded.
/// This function blocks, and takes over the signals, the children and the session of the process.
/// So call it from `main`, before any thread or async runtime is started.
/// # Errors
/// The folder cannot be used, or there are other threads. In that case the task was not
/// started.
pub fn run(dir: &Path) -> Result<(), ExecutorError> {
    check_single_thread()?;
    let task: TaskFile = disk::read(&TaskFile::path(dir))?
        .ok_or_else(|| ExecutorError::NoTask { path: TaskFile::path(dir) })?;
    let _lock = lock(dir)?;
    // If `exit.json` exists, either the agent has given up on starting this executor, or an earlier
    // executor has already run the task. On a full disk, the agent removes the task file instead.
    if disk::read::<Exit>(&Exit::path(dir))?.is_some() || !TaskFile::path(dir).exists() {
        return Ok(());
    }
    prepare_process()?;
    executor_loop::ExecutorLoop::new(dir, task)?.run()
}

/// Removes the files with the variables, secrets and registry credentials of an ended task from its folder.
pub(crate) fn remove_secrets(dir: &Path) {
    let results =
        [std::fs::remove_file(TaskFile::path(dir)), std::fs::remove_dir_all(dir.join("secrets"))];
    let errors = results.into_iter().filter_map(Result::err);
    for error in errors.filter(|error| error.kind() != std::io::ErrorKind::NotFound) {
        tracing::warn!(dir = %dir.display(), %error, "cannot remove the secrets of an ended task");
    }
}

/// Checks that there are no other threads: they would receive the executor's signals, which would
/// end the process. Threads that block signals are allowed, since emulators start such threads.
fn check_single_thread() -> Result<(), ExecutorError> {
    let threads = std::fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    let threads = threads.filter(|thread| receives_signals(&thread.path())).count();
    if threads > 1 { Err(ExecutorError::Threads { threads }) } else { Ok(()) }
}

/// Whether a thread leaves SIGTERM unblocked. `thread` is its folder in /proc. True if its status is unreadable.
fn receives_signals(thread: &Path) -> bool {
    let status = std::fs::read_to_string(thread.join("status")).unwrap_or_default();
    let blocked = status.lines().find_map(|line| line.strip_prefix("SigBlk:"));
    let blocked = blocked.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    blocked.unwrap_or_default() & (1 << (libc::SIGTERM - 1)) == 0
}

/// The lock file. The executor holds the lock while it runs.
pub fn lock_path(dir: &Path) -> PathBuf {
    dir.join("lock")
}

/// Waits for the lock, which the agent may hold for a short time.
fn lock(dir: &Path) -> Result<Flock<File>, ExecutorError> {
    let path = lock_path(dir);
    let file = File::options().create(true).append(true).open(&path);
    let file = file.map_err(disk::DiskError::io("opened", &path))?;
    Flock::lock(file, FlockArg::LockExclusive)
        .map_err(|(_, errno)| disk::DiskError::io("locked", &path)(errno.into()).into())
}

/// Gives this process its own session, makes it the parent of the task's orphaned processes (subreaper),
/// and sets close-on-exec on its file descriptors.
fn prepare_process() -> Result<(), ExecutorError> {
    oom::protect_executor();
    // Fails if the process already is a session leader, which is fine.
    let _ = nix::unistd::setsid();
    match nix::sys::prctl::set_child_subreaper(true) {
        // Linux supports subreapers since 3.4, but some emulators do not.
        Err(Errno::EINVAL) => {
            tracing::warn!("orphaned processes of the task cannot be found on this system")
        }
        result => {
            result.map_err(|source| ExecutorError::SystemCall {
                action: "become a subreaper",
                source,
            })?;
        }
    }
    nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o077));
    for fd in open_fds() {
        // SAFETY: the descriptor is only borrowed for this call. If it is closed, the call returns
        // EBADF.
        let fd = unsafe { BorrowedFd::borrow_raw(fd) };
        let _ = fcntl(fd, FcntlArg::F_SETFD(FdFlag::FD_CLOEXEC));
    }
    Ok(())
}

/// Reaps a child that has ended, if there is one. Calls libc directly, since nix does not support real-time
/// signals, which may kill a task, too.
fn reap_one() -> Option<(Pid, Outcome)> {
    let mut status = 0;
    // SAFETY: `status` is a valid pointer.
    let pid = unsafe { libc::waitpid(-1, &raw mut status, libc::WNOHANG) };
    if pid <= 0 {
        return None;
    }
    let outcome = if libc::WIFEXITED(status) {
        Outcome::Code(libc::WEXITSTATUS(status))
    } else {
        Outcome::Signal(libc::WTERMSIG(status))
    };
    Some((Pid::from_raw(pid), outcome))
}

/// The open file descriptors of this process, without standard input, output and error.
fn open_fds() -> Vec<i32> {
    let Ok(entries) = std::fs::read_dir("/proc/self/fd") else { return Vec::new() };
    let fds = entries.flatten().filter_map(|e| e.file_name().to_str()?.parse().ok());
    fds.filter(|fd| *fd > 2).collect()
}
