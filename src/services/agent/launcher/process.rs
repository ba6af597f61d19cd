use super::{ExecutorCommand, LaunchError, LaunchSettings, Launcher};
use crate::executor::SUPERVISOR_FD;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use std::fs::File;
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

/// Environment variables of the agent that executors inherit.
const INHERITED_VARIABLES: [&str; 4] = ["PATH", "RUST_LOG", "RUST_BACKTRACE", SUPERVISOR_FD];

/// Starts each executor as an orphaned process in its own session.
#[derive(Debug, Clone)]
pub struct ProcessLauncher {
    command: ExecutorCommand,
}

impl ProcessLauncher {
    pub fn new(command: ExecutorCommand) -> Self {
        Self { command }
    }

    fn spawn(&self, settings: &LaunchSettings) -> Result<(), LaunchError> {
        let log = log(settings)?;
        let mut command = Command::new(&self.command.program);
        command
            .args(&self.command.arguments)
            .arg("--dir")
            .arg(&settings.dir)
            .current_dir("/")
            .env_clear()
            .envs([super::NO_HUGE_PAGES])
            .envs(
                INHERITED_VARIABLES
                    .iter()
                    .filter_map(|name| Some((*name, std::env::var_os(name)?))),
            )
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        let supervisor_fd = std::env::var(SUPERVISOR_FD).ok().and_then(|fd| fd.parse().ok());
        // SAFETY: the closure only makes system calls that are allowed between fork and exec.
        unsafe { command.pre_exec(move || detach(supervisor_fd)) };
        let program = self.command.program.display().to_string();
        let failed = |source| LaunchError::Spawn { program, source };
        // The direct child forks the executor and exits at once, so `wait` returns quickly.
        command.spawn().and_then(|mut child| child.wait()).map(drop).map_err(failed)
    }
}

impl Launcher for ProcessLauncher {
    fn launch<'a>(
        &'a self,
        settings: &'a LaunchSettings,
    ) -> BoxFuture<'a, Result<(), LaunchError>> {
        let (launcher, settings) = (self.clone(), settings.clone());
        // `spawn` blocks for a short time, until the executor has called exec.
        let spawned = tokio::task::spawn_blocking(move || launcher.spawn(&settings));
        async { spawned.await.unwrap_or(Err(LaunchError::Abandoned)) }.boxed()
    }
}

fn log(settings: &LaunchSettings) -> Result<File, LaunchError> {
    let path = settings.dir.join("executor.log");
    let file = File::options().append(true).create(true).mode(0o600).open(&path);
    file.map_err(|source| LaunchError::Log { path, source })
}

/// Runs between fork and exec. The executor becomes an orphan in its own session. It inherits the pipe
/// `supervisor_fd`, by which it detects the end of the agent's supervisor.
fn detach(supervisor_fd: Option<i32>) -> io::Result<()> {
    // SAFETY: the process has only one thread here, and the parent exits without running any other
    // code.
    match unsafe { libc::fork() } {
        -1 => return Err(io::Error::last_os_error()),
        0 => {}
        _ => unsafe { libc::_exit(0) },
    }
    nix::unistd::setsid()?;
    if let Some(fd) = supervisor_fd {
        // SAFETY: the descriptor is only borrowed for this call. If it is closed, the call returns
        // EBADF.
        let fd = unsafe { BorrowedFd::borrow_raw(fd) };
        let _ = fcntl(fd, FcntlArg::F_SETFD(FdFlag::empty()));
    }
    Ok(())
}
