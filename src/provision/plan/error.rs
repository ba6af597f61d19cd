use std::path::PathBuf;
use thiserror::Error;

/// A plan, or the output of a probe script, cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PlanError {
    #[error(
        "the plan has format {found}, but this version of mesoform supports formats up to \
         {known}; use the version of mesoform that made the plan, or a later one"
    )]
    Format { found: u32, known: u32 },
    #[error("this is not a mesoform plan: {cause}")]
    InvalidJson { cause: String },
    #[error("step {step}: the path {} {cause}", path.display())]
    Path { step: usize, path: PathBuf, cause: &'static str },
    #[error("step {step}: {name:?} is not a valid {what} name; allowed are {allowed}")]
    Name { step: usize, what: &'static str, name: String, allowed: &'static str },
    #[error("step {step}: mode {mode:o} is not valid; use permission bits only (at most 7777)")]
    Mode { step: usize, mode: u32 },
    #[error("step {step}: {value:?} is not a SHA-256 of 64 lower-case hexadecimal digits")]
    Digest { step: usize, value: String },
    #[error("step {step}: the certificate in {} needs a file step for its ca.crt in the same plan", dir.display())]
    MissingCa { step: usize, dir: PathBuf },
    #[error(
        "the output of the probe script is incomplete ({lines} lines; the last one: {last}): either \
         the connection was lost, or a shell start-up file on the host ends the shell"
    )]
    TruncatedProbe { lines: usize, last: String },
    #[error("line {line} of the probe script's output is not valid: {cause}")]
    Probe { line: usize, cause: String },
}
