//! Splits the output of the probe script into records.

use crate::PlanError;

/// One record of the script's output: a line `@KIND REST`, and the encoded lines after it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record<'a> {
    /// Line number, from 1.
    pub line: usize,
    pub kind: &'a str,
    /// The rest of the line after the kind.
    pub rest: &'a str,
    pub body: String,
}

impl Record<'_> {
    pub fn error(&self, cause: impl Into<String>) -> PlanError {
        PlanError::Probe { line: self.line, cause: cause.into() }
    }

    /// Parses the rest of the line as path indexes.
    pub fn indexes(&self) -> Result<Vec<usize>, PlanError> {
        let number = |word: &str| word.parse().map_err(|_| self.error("expected numbers"));
        self.rest.split_whitespace().map(number).collect()
    }
}

/// Splits the output. Text before the first marker comes from shell start-up files and is ignored.
///
/// # Errors
/// The first or the last marker is missing.
pub fn records(text: &str) -> Result<Vec<Record<'_>>, PlanError> {
    let mut all: Vec<Record<'_>> = Vec::new();
    let mut lines = text.lines().enumerate();
    let head = lines.by_ref().find(|(_, line)| line.starts_with("@mesoform-probe "));
    let Some((number, head)) = head else { return Err(truncated(text)) };
    if head != "@mesoform-probe 1" {
        let cause = format!("{head:?} comes from an unsupported version of the script");
        return Err(PlanError::Probe { line: number + 1, cause });
    }
    for (number, line) in lines {
        if line == "@end" {
            return Ok(all);
        }
        match line.strip_prefix('@') {
            Some(line_rest) => {
                let (kind, rest) = line_rest.split_once(' ').unwrap_or((line_rest, ""));
                all.push(Record { line: number + 1, kind, rest, body: String::new() });
            }
            None => {
                if let Some(last) = all.last_mut() {
                    last.body.push_str(line.trim());
                }
            }
        }
    }
    Err(truncated(text))
}

fn truncated(text: &str) -> PlanError {
    let last: String = text.lines().next_back().unwrap_or("none").chars().take(200).collect();
    PlanError::TruncatedProbe { lines: text.lines().count(), last }
}
