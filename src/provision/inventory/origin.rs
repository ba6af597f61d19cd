use mesoform_yaml::Position;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// Where something was defined. Line and column count from 1.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Origin {
    pub source: OriginSource,
    pub line: Option<u32>,
    pub column: Option<u32>,
}

/// A file or a command-line option.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum OriginSource {
    File(Arc<Path>),
    /// For example `-e zoo_id`. Does not contain the value, which may be secret.
    CommandLine(Arc<str>),
}

impl Origin {
    /// A whole file.
    pub fn file(path: &Arc<Path>) -> Self {
        Self { source: OriginSource::File(Arc::clone(path)), line: None, column: None }
    }

    /// An option of the command line.
    pub fn option(option: &str) -> Self {
        Self { source: OriginSource::CommandLine(option.into()), line: None, column: None }
    }

    /// A position in the same source. Both numbers count from 1.
    #[must_use]
    pub fn at(&self, line: usize, column: Option<usize>) -> Self {
        let narrow = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        Self { source: self.source.clone(), line: Some(narrow(line)), column: column.map(narrow) }
    }

    /// A position in the same source. Line 0 means the whole source.
    pub(crate) fn at_position(&self, at: Position) -> Self {
        match at.line {
            0 => self.clone(),
            line => self.at(line, Some(at.column)),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            OriginSource::File(path) => write!(f, "{}", path.display())?,
            OriginSource::CommandLine(option) => write!(f, "{option}")?,
        }
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        if let Some(column) = self.column {
            write!(f, ":{column}")?;
        }
        Ok(())
    }
}
