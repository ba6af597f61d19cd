use crate::{ArtifactError, Target};
use std::io;
use std::path::{Path, PathBuf};
use thiserror::Error;

pub(super) type Result<T, E = BundleError> = std::result::Result<T, E>;

/// Why a release cannot be built.
#[derive(Debug, Error)]
pub enum BundleError {
    #[error(transparent)]
    Artifact(#[from] ArtifactError),
    #[error(
        "{} is not a static binary for {target}, so it would not run on all hosts; check whether \
         the linker in .cargo/config.toml is overridden (CARGO_TARGET_…, ~/.cargo/config.toml)", path.display()
    )]
    NotStatic { path: PathBuf, target: Target },
    #[error("`{command}` failed: {cause}")]
    Tool { command: String, cause: String },
    #[error("{} cannot be {verb}: {source}", path.display(), verb = past_participle(verb))]
    Io { verb: &'static str, path: PathBuf, source: io::Error },
}

pub(super) fn read(path: &Path) -> Result<Vec<u8>> {
    std::fs::read(path).map_err(BundleError::io("read", path))
}

impl BundleError {
    pub(super) fn io(verb: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { verb, path: path.to_owned(), source }
    }
}

fn past_participle(verb: &str) -> &str {
    if verb == "write" { "written" } else { verb }
}
