//! The multi-version store: applies commands to the state machine, and reads from it.
//!
//! The result of a command depends only on the tables and the command, not on time or random numbers. So all
//! voters that apply the same log have the same state.
//!
//! | table | key | value |
//! |---|---|---|
//! | `current` | key | its current `KeyValue`, unless the key is deleted |
//! | `revisions` | (revision, index of the event in it) | the `Event` |
//! | `history` | (key, revision) | the index of the key's last event in the revision |
//! | `leases` | id | TTL in seconds |
//! | `lease_keys` | (id, key) | – |
//! | `meta` | name | see [`meta`] |
//!
//! `revisions` and `history` keep all events until a compaction.

mod apply;
mod check;
mod compact;
mod compare;
mod copy;
mod delete;
mod hash;
mod history;
mod interval;
mod lease;
mod level;
pub mod meta;
mod normalize;
mod put;
mod range;
mod restore;
mod tables;
mod txn;

pub use apply::{Change, Writer};
pub use check::{InvalidRequest, check_command, check_range, check_transaction};
pub use copy::{copy, copy_meta, used_bytes};
pub use hash::{hash_all, hash_history};
pub use history::{events_since, with_previous};
pub use interval::Interval;
pub use lease::{count_leases, keys_of_lease, leases};
pub use level::level;
pub use normalize::normalize_compares;
pub use range::range;
pub use tables::{ReadTables, Tables, WriteTables, clear};
pub use txn::{read_txn, reads_if_read_only};

use crate::commands::{BatchError, Refusal};
use crate::levels::{LevelError, LevelRange};
use thiserror::Error;

/// Why a command or a read failed. After a fatal error this voter must stop.
#[derive(Debug, Error)]
pub enum MvccError {
    /// Not fatal: the state machine does not allow the request. Nothing was changed.
    #[error("refused: {0:?}")]
    Refused(Refusal),
    /// Fatal: the storage failed.
    #[error("{0}")]
    Storage(String),
    /// Fatal: the stored data are damaged.
    #[error("the stored state is damaged: {0}")]
    Damaged(String),
    /// Fatal: this version does not support the state machine's level (version of the data format).
    #[error(transparent)]
    Level(#[from] LevelError),
}

pub type Result<T, E = MvccError> = std::result::Result<T, E>;

impl From<Refusal> for MvccError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<prost::DecodeError> for MvccError {
    fn from(error: prost::DecodeError) -> Self {
        Self::Damaged(error.to_string())
    }
}

impl MvccError {
    /// The error for a batch that cannot be decoded. `known` are the format levels that this
    /// version of mesoform supports.
    pub fn undecodable(error: BatchError, known: LevelRange) -> Self {
        match error {
            BatchError::Newer(level) => LevelError::VersionTooOld { level, known }.into(),
            BatchError::Damaged(cause) => Self::Damaged(cause),
        }
    }
}

impl From<std::io::Error> for MvccError {
    fn from(error: std::io::Error) -> Self {
        Self::Storage(error.to_string())
    }
}

macro_rules! from_redb {
    ($($error:ident),*) => {
        $(impl From<redb::$error> for MvccError {
            fn from(error: redb::$error) -> Self {
                Self::Storage(error.to_string())
            }
        })*
    };
}

from_redb!(StorageError, TableError, TransactionError, CommitError, SetDurabilityError);

#[cfg(test)]
mod tests;
