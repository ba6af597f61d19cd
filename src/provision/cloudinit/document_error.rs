use std::cell::RefCell;
use thiserror::Error;

/// Maximum number of errors to report, and of warnings.
const MAX_ERRORS: usize = 50;
/// Each MIME part has a range of line numbers of this size, so that the line of a merged value also names its part.
const LINES_PER_PART: usize = 1 << 23;

/// An error or an unsupported part in a document, without its place.
#[derive(Debug, Error)]
#[error("{cause}; {remedy}")]
pub struct Mistake {
    pub cause: String,
    pub remedy: String,
}

impl Mistake {
    pub(crate) fn new(cause: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { cause: cause.into(), remedy: remedy.into() }
    }
}

/// All errors in a document, sorted by part and line.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", .0.join("\n"))]
pub struct DocumentErrors(Vec<String>);

/// Collects errors and warnings while a document is parsed. Lines are 1-based.
#[derive(Debug, Default)]
pub struct ErrorCollector {
    errors: Mistakes,
    warnings: Mistakes,
    part_names: RefCell<Vec<String>>,
}

impl ErrorCollector {
    pub fn add(&self, line: usize, cause: impl Into<String>, remedy: impl Into<String>) {
        self.errors.push(line, Mistake::new(cause, remedy));
    }

    pub fn report(&self, line: usize, result: Result<(), Mistake>) {
        if let Err(mistake) = result {
            self.errors.push(line, mistake);
        }
    }

    pub fn warn(&self, line: usize, cause: impl Into<String>, remedy: impl Into<String>) {
        self.warnings.push(line, Mistake::new(cause, remedy));
    }

    /// Returns the offset for the lines of a MIME part.
    pub fn add_part(&self, name: &str) -> usize {
        let mut names = self.part_names.borrow_mut();
        names.push(name.to_owned());
        names.len() * LINES_PER_PART
    }

    /// Returns the warnings if there are no errors.
    ///
    /// # Errors
    /// All collected errors.
    pub fn finish(self, file: &str) -> Result<Vec<String>, DocumentErrors> {
        let names = self.part_names.into_inner();
        let [errors, warnings] = [self.errors, self.warnings].map(|all| all.describe(file, &names));
        if errors.is_empty() { Ok(warnings) } else { Err(DocumentErrors(errors)) }
    }
}

/// Mistakes with their lines.
#[derive(Debug, Default)]
struct Mistakes(RefCell<Vec<(usize, Mistake)>>);

impl Mistakes {
    fn push(&self, line: usize, mistake: Mistake) {
        let mut all = self.0.borrow_mut();
        if all.len() < MAX_ERRORS {
            all.push((line, mistake));
        }
    }

    fn describe(self, file: &str, part_names: &[String]) -> Vec<String> {
        let mut all = self.0.into_inner();
        all.sort_by_key(|(line, _)| *line);
        let describe = |(line, mistake): (usize, Mistake)| match (line / LINES_PER_PART)
            .checked_sub(1)
            .and_then(|index| part_names.get(index))
        {
            Some(part) => format!("{file}: {part}:{}: {mistake}", line % LINES_PER_PART),
            None => format!("{file}:{line}: {mistake}"),
        };
        all.into_iter().map(describe).collect()
    }
}
