use super::LevelRange;
use thiserror::Error;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Why two voters, or a voter and a cluster, have incompatible levels (versions of the data format,
/// see [`super`]).
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LevelError {
    #[error(
        "the cluster uses format level {level}, but this version of mesoform ({VERSION}) supports {known}; run the version that the other voters run, or a later one"
    )]
    VersionTooOld { level: u32, known: LevelRange },
    #[error(
        "the cluster uses format level {level}, but this version of mesoform ({VERSION}) supports {known}; first run an intermediate version on all voters until it has raised the cluster's level"
    )]
    VersionTooNew { level: u32, known: LevelRange },
    #[error(
        "{who} supports {theirs}, but the cluster uses format level {level}; run a version of mesoform there that supports this level, such as the version of this voter ({VERSION})"
    )]
    MemberIncompatible { who: String, theirs: LevelRange, level: u32 },
    #[error(
        "{who} supports {theirs}, but this voter {own}; run versions of mesoform that have a level in common, for example version {VERSION} on both"
    )]
    NoCommonLevel { who: String, theirs: LevelRange, own: LevelRange },
    #[error("the cluster's level {level} cannot be stored: {cause}")]
    NotRecorded { level: u32, cause: String },
}

impl LevelError {
    /// Checks that a version that supports the levels `known` can work in a cluster at `level`.
    ///
    /// # Errors
    /// The version is too old or too new.
    pub fn check(level: u32, known: LevelRange) -> Result<(), Self> {
        match level {
            _ if level > known.newest() => Err(Self::VersionTooOld { level, known }),
            _ if level < known.oldest() => Err(Self::VersionTooNew { level, known }),
            _ => Ok(()),
        }
    }
}

impl From<LevelError> for tonic::Status {
    fn from(error: LevelError) -> Self {
        match error {
            LevelError::NotRecorded { .. } => Self::internal(error.to_string()),
            _ => Self::failed_precondition(error.to_string()),
        }
    }
}
