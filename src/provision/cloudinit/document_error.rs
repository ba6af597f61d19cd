use std::cell::RefCell;
use std::fmt;

/// Maximum number of errors to report.
const MAX_ERRORS: usize = 50;

/// An error or an unsupported part in a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentError {
    /// 1-based.
    pub line: usize,
    pub cause: String,
    pub remedy: String,
}

/// All errors in a document, sorted by line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentErrors {
    file: String,
    all: Vec<DocumentError>,
}

impl DocumentErrors {
    pub fn all(&self) -> &[DocumentError] {
        &self.all
    }
}

impl fmt::Display for DocumentErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, error) in self.all.iter().enumerate() {
            let DocumentError { line, cause, remedy } = error;
            let separator = if number > 0 { "\n" } else { "" };
            write!(f, "{separator}{}:{line}: {cause}; {remedy}", self.file)?;
        }
        Ok(())
    }
}

impl std::error::Error for DocumentErrors {}

/// Collects errors while a document is parsed.
#[derive(Debug, Default)]
pub struct ErrorCollector(RefCell<Vec<DocumentError>>);

impl ErrorCollector {
    pub fn add(&self, line: usize, cause: impl Into<String>, remedy: impl Into<String>) {
        let mut all = self.0.borrow_mut();
        if all.len() < MAX_ERRORS {
            all.push(DocumentError { line, cause: cause.into(), remedy: remedy.into() });
        }
    }

    /// Returns `value` if there are no errors.
    ///
    /// # Errors
    /// All collected errors.
    pub fn into_result<T>(self, file: &str, value: T) -> Result<T, DocumentErrors> {
        let mut all = self.0.into_inner();
        all.sort_by_key(|error| error.line);
        if all.is_empty() { Ok(value) } else { Err(DocumentErrors { file: file.to_owned(), all }) }
    }
}
