use crate::SourceLocation;
use crate::python::MissingModule;
use std::fmt;
use std::path::PathBuf;
use thiserror::Error;

/// All the errors in playbooks; never empty.
#[derive(Debug, Error)]
pub struct PlaybookErrors(pub Vec<PlaybookError>);

impl fmt::Display for PlaybookErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, error) in self.0.iter().enumerate() {
            if index > 0 {
                writeln!(f)?;
            }
            write!(f, "{error}")?;
        }
        Ok(())
    }
}

impl From<PlaybookError> for PlaybookErrors {
    fn from(error: PlaybookError) -> Self {
        Self(vec![error])
    }
}

/// An error in a playbook, and its position.
#[derive(Debug, Error, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlaybookError {
    #[error("{location}: {cause}")]
    Yaml { location: SourceLocation, cause: String },
    #[error("{}: cannot be read: {cause}", file.display())]
    Read { file: PathBuf, cause: String },
    #[error("{location}: {what} must be {expected}, not {found}")]
    WrongType {
        location: SourceLocation,
        what: String,
        expected: &'static str,
        found: &'static str,
    },
    /// `parent_kind` is `play`, `block` or `task`.
    #[error("{location}: '{key}' is not an attribute of a {parent_kind}{}", suggest(closest_name.as_deref()))]
    Keyword {
        location: SourceLocation,
        key: String,
        parent_kind: &'static str,
        closest_name: Option<String>,
    },
    #[error("{location}: {}", missing.message(name, closest_name.as_deref()))]
    Module {
        location: SourceLocation,
        name: String,
        closest_name: Option<String>,
        missing: MissingModule,
    },
    /// A module in `library/` cannot run.
    #[error("{location}: {cause}")]
    CustomModule { location: SourceLocation, name: String, cause: String },
    #[error("{location}: a task has one module, but '{first}' and '{second}' are here")]
    TwoModules { location: SourceLocation, first: String, second: String },
    #[error("{location}: the task names no module")]
    NoModule { location: SourceLocation },
    #[error("{location}: {module}: {cause}")]
    Arguments { location: SourceLocation, module: String, cause: String },
    #[error("{location}: {what} was not found; looked for {}", path_list(tried))]
    NotFound { location: SourceLocation, what: String, tried: Vec<PathBuf> },
    #[error("{location}: {cause}")]
    Other { location: SourceLocation, cause: String },
}

impl PlaybookError {
    fn location(&self) -> Option<&SourceLocation> {
        match self {
            Self::Read { .. } => None,
            Self::Yaml { location, .. }
            | Self::WrongType { location, .. }
            | Self::Keyword { location, .. }
            | Self::Module { location, .. }
            | Self::CustomModule { location, .. }
            | Self::TwoModules { location, .. }
            | Self::NoModule { location }
            | Self::Arguments { location, .. }
            | Self::NotFound { location, .. }
            | Self::Other { location, .. } => Some(location),
        }
    }

    /// Compares the positions of two errors.
    pub(crate) fn by_position(&self, other: &Self) -> std::cmp::Ordering {
        self.location().cmp(&other.location()).then_with(|| self.cmp(other))
    }
}

fn suggest(closest_name: Option<&str>) -> String {
    closest_name.map(|name| format!("; did you mean '{name}'?")).unwrap_or_default()
}

fn path_list(tried: &[PathBuf]) -> String {
    let tried: Vec<String> = tried.iter().map(|path| path.display().to_string()).collect();
    tried.join(", ")
}
