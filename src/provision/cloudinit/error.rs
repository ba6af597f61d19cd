use mesoform_apply::ApplyError;
use mesoform_plan::Failure;
use std::io;
use std::path::{Path, PathBuf};
use thiserror::Error;

pub type Result<T, E = CloudInitError> = std::result::Result<T, E>;

/// A document cannot be applied.
#[derive(Debug, Error)]
pub enum CloudInitError {
    #[error("{}: {action} failed: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// A part of the document cannot be applied to this host in its present state.
    #[error("{what}: {cause}; {remedy}")]
    Host { what: String, cause: String, remedy: String },
    #[error("{command}: {cause}; see the output in {}", log.display())]
    Command { command: String, cause: String, log: PathBuf },
}

impl CloudInitError {
    pub(crate) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }

    pub(crate) fn host(
        what: impl Into<String>,
        cause: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self::Host { what: what.into(), cause: cause.into(), remedy: remedy.into() }
    }

    /// The owner of a file does not exist. `kind` is `user` or `group`.
    pub(crate) fn missing_owner(path: &Path, kind: &str, name: &str) -> Self {
        Self::host(
            path.display().to_string(),
            format!("the {kind} {name:?} does not exist"),
            "files are written before users are created; add `defer: true` to write the file later",
        )
    }

    /// The failure with its place, cause and remedy (if there is one), as sent to the operator.
    pub fn failure(&self) -> Failure {
        match self {
            Self::Io { action, path, source } => {
                Failure::new(path.display().to_string(), format!("{action} failed: {source}"), "")
            }
            Self::Apply(error) => error.failure(),
            Self::Host { what, cause, remedy } => Failure::new(what, cause, remedy),
            Self::Command { command, cause, log } => Failure::new(
                command,
                cause,
                format!("see the whole output in {} on the host", log.display()),
            ),
        }
    }
}
