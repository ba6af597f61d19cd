use mesoform_identity::IdentityError;
use mesoform_plan::{Failure, Lock, PlanError};
use std::fmt;
use std::io;
use std::path::PathBuf;

pub type Result<T> = std::result::Result<T, ApplyError>;

/// A plan cannot be applied to a host.
#[derive(Debug)]
pub enum ApplyError {
    Io {
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A link in the path of a playbook belongs neither to root nor to the owner of its target.
    ForeignLink {
        path: PathBuf,
        link: PathBuf,
    },
    /// A parent folder is a symlink that a user other than root may have created.
    UntrustedLink {
        path: PathBuf,
        link: PathBuf,
    },
    UnknownAccount {
        kind: &'static str,
        name: String,
    },
    /// The program is not installed.
    NoCommand {
        program: String,
    },
    /// A command failed or timed out.
    Command {
        command: String,
        cause: String,
    },
    /// There is no binary with the plan's hash at `path`. `found`: the hash of the file there.
    NotUploaded {
        path: PathBuf,
        found: Option<String>,
    },
    /// The content of a credential was not sent with the plan.
    NoSecret {
        name: String,
    },
    /// The content of a credential does not have the hash in the plan.
    WrongSecret {
        name: String,
    },
    /// A certificate step has no signed certificate.
    MissingChain {
        step: usize,
    },
    /// The certificate chain of a step does not match the plan or the request.
    InvalidChain {
        step: usize,
        cause: String,
    },
    /// The host belongs to another cluster than the plan.
    OtherCluster {
        found: String,
        wanted: String,
    },
    /// `mesoform up` without an inventory runs a cluster on this machine as the current user, but this step of its plan
    /// needs root. `action`: what the step does.
    NeedsRoot {
        step: usize,
        action: &'static str,
    },
    Plan(PlanError),
    Identity(IdentityError),
    /// A certificate could not be signed or renewed.
    Signing {
        role: String,
        cause: String,
    },
    UnitFailed {
        unit: String,
        cause: String,
        lines: Vec<String>,
    },
    /// `active` and `status` are the unit's `ActiveState` and `StatusText`, and `lines` are from its journal.
    UnitTimeout {
        unit: String,
        waited_ms: u64,
        active: String,
        status: String,
        lines: Vec<String>,
    },
    InvalidRunId {
        id: String,
    },
    RunExists {
        id: String,
    },
    UnknownRun {
        id: String,
    },
    JobStillRuns {
        id: String,
    },
    JobNotStarted {
        id: String,
        waited_ms: u64,
    },
    /// The session (a connection from the operator's machine) has not taken the lock of the host.
    NoLock,
    /// The session's lock expired. `by`: the new lock, if another session has locked the host.
    LockLost {
        by: Option<Lock>,
    },
    /// Another run holds the lock of the host. `now_ms`: the host's clock.
    LockBusy {
        lock: Lock,
        now_ms: i64,
    },
    /// mesoform on the operator's machine has sent an unexpected message.
    Protocol {
        cause: String,
    },
    /// A failure that already has its location, cause and suggested fix.
    Step {
        failure: Failure,
    },
    /// The connection to the operator's machine was closed.
    Closed,
}

impl ApplyError {
    pub(crate) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }

    pub(crate) fn errno(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(nix::Error) -> Self {
        let path = path.into();
        move |errno| Self::Io { action, path, source: errno.into() }
    }
}

impl From<PlanError> for ApplyError {
    fn from(error: PlanError) -> Self {
        Self::Plan(error)
    }
}

impl From<IdentityError> for ApplyError {
    fn from(error: IdentityError) -> Self {
        Self::Identity(error)
    }
}

impl fmt::Display for ApplyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.failure().fmt(f)
    }
}

impl std::error::Error for ApplyError {}
