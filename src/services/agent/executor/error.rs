use crate::disk::DiskError;
use nix::errno::Errno;
use std::path::PathBuf;
use thiserror::Error;

/// Why an executor has failed. The end of its task is not an error: it is recorded in `exit.json`.
#[derive(Debug, Error)]
pub enum ExecutorError {
    #[error("{}: the task file is missing; the agent writes it before it starts an executor", path.display())]
    NoTask { path: PathBuf },
    #[error(
        "the executor must start before all other threads, but there are {threads}; this is a bug"
    )]
    Threads { threads: usize },
    #[error("the executor cannot {action}: {source}")]
    SystemCall { action: &'static str, source: Errno },
    #[error("{}: the executor cannot listen: {source}", path.display())]
    Listen { path: PathBuf, source: std::io::Error },
    #[error("the executor cannot create its event queue: {source}")]
    EventQueue { source: std::io::Error },
    #[error(
        "MESOFORM_LIFELINE_FD={value} is not an open file descriptor; unset it unless mesoform's own \
         supervisor runs the agent"
    )]
    InvalidSupervisorFd { value: String },
    #[error(transparent)]
    Disk(#[from] DiskError),
}
