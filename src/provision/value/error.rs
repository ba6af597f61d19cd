//! Errors of operations on values, and the limits of values.

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Limit for the length of a list that a template computes.
pub const MAX_ITEMS: usize = 5_000_000;
/// Limit for the size of a text that a template computes.
pub const MAX_BYTES: usize = 256 << 20;
/// A value that is nested more deeply is taken to contain itself.
const MAX_DEPTH: usize = 200;

#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub kind: ErrorKind,
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// An undefined value was used. Only this kind is replaced by the filter `default`.
    Undefined,
    /// Python raises an exception.
    Failed,
    /// Python may have a result, but this implementation does not know it.
    Unsupported,
    /// Ends the whole evaluation: a limit is reached, or an answer of the operator's machine is missing.
    Abort,
}

impl Error {
    pub fn undefined(message: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Undefined, message: message.into() }
    }

    pub fn failed(message: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Failed, message: message.into() }
    }

    pub fn unsupported(message: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Unsupported, message: message.into() }
    }

    pub fn abort(message: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Abort, message: message.into() }
    }
}

/// Call this before a list of this length is built.
pub fn check_items(count: usize) -> Result<()> {
    match count {
        0..=MAX_ITEMS => Ok(()),
        _ => Err(Error::abort(format!("a list would have more than {MAX_ITEMS} items"))),
    }
}

/// Call this before a text of this size is built.
pub fn check_bytes(count: usize) -> Result<()> {
    match count {
        0..=MAX_BYTES => Ok(()),
        _ => Err(Error::abort(format!("a text would have more than {} MiB", MAX_BYTES >> 20))),
    }
}

/// The depth of the items of a value. Each function that recurses into values calls this, since lists can contain themselves.
pub fn deeper(depth: usize) -> Result<usize> {
    match depth {
        0..MAX_DEPTH => Ok(depth + 1),
        _ => Err(Error::abort("recursive loop detected in template: a value contains itself")),
    }
}
