use crate::core::Op;
use mesoform_coordination::{Leadership, WriteError};

/// Stores the records. An implementation must write all of `ops` or none, and only while this
/// scheduler leads.
pub trait Store: Send + Sync {
    /// Writes `ops` in one transaction.
    fn write(&self, ops: Vec<Op>) -> impl Future<Output = Result<(), WriteError>> + Send;

    /// Whether the leadership has not expired, by the local clock.
    fn is_current(&self) -> bool;
}

// `Self::write` and `Self::is_current` are the methods of `Leadership` itself, which take precedence over the trait's.
impl Store for Leadership {
    async fn write(&self, ops: Vec<Op>) -> Result<(), WriteError> {
        Self::write(self, ops).await.map(drop)
    }

    fn is_current(&self) -> bool {
        Self::is_current(self)
    }
}
