use thiserror::Error;

/// Resources in a message that are invalid or unsupported.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ResourceError {
    #[error("resource '{name}' has no value that matches its type")]
    Value { name: String },
    #[error("resource '{name}' is {value}; the amount must be from 0 to 10^12")]
    Amount { name: String, value: String },
    #[error("resource '{name}' has the range {begin}-{end}, which ends before it begins")]
    Range { name: String, begin: u64, end: u64 },
    #[error("resource '{name}' is {what}; only unreserved, non-revocable resources are offered")]
    Unsupported { name: String, what: &'static str },
}
