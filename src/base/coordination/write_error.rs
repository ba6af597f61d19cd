use thiserror::Error;

/// Why a leader's write failed, or may have failed.
#[derive(Debug, Error)]
pub enum WriteError {
    /// Nothing was written: another candidate leads, or may lead by now.
    #[error("the leadership has ended; nothing was written")]
    Deposed,
    /// The write may have been applied, or may still be applied until the next write of this
    /// leadership. So it is safe to repeat the same write before any other.
    #[error("it is unknown whether this was written: {cause}")]
    Unknown { cause: String },
    /// Nothing was written: the quorum (the key-value store) could not be reached, has no majority,
    /// or has no disk space.
    #[error("nothing was written, the quorum is not available: {cause}")]
    Unavailable { cause: String },
    /// Nothing was written: the quorum has rejected the transaction.
    #[error("nothing was written, since the quorum refuses the write: {cause}")]
    Refused { cause: String },
    #[error("nothing was written: {ops} operations are more than the {max} of one transaction")]
    TooManyOps { ops: usize, max: usize },
}

impl WriteError {
    /// Whether the same write may succeed later, under the same leadership.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Unknown { .. } | Self::Unavailable { .. })
    }
}
