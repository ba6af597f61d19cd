//! Format levels: numbered versions of the messages between voters and of the stored data.
//!
//! During a rolling upgrade two versions of mesoform share one Raft log. So each encoding has a
//! level, and voters use an encoding only when all members support its level. The *cluster's level*
//! is part of the replicated state. The leader raises it with a command in the log once all
//! members, including learners, have announced that they support a higher level. The cluster's
//! level never decreases: a version that does not support it is refused with an error that names
//! the version to run.
//!
//! | level | change |
//! |---|---|
//! | 1 | the initial format |
//! | 2 | batches in the log have a checksum (`commands::batch_encoding`) |
//! | 3 | a transaction that writes handles a negative revision like etcd (`mvcc::txn`) |
//!
//! The `format` of stored data is the level that a version must support to read them. It is stored in
//! `voter.json` (`data_dir`), at the start of a snapshot (`snapshot::records`), and in
//! `backup::BackupInfo`.
//!
//! # How to add a level
//!
//! 1. Increase [`NEWEST`] and add a line to the table above.
//! 2. Make all readers accept the new encoding or command at any cluster level: a follower may read an
//!    entry before it has applied the command that raises the level.
//! 3. Make writers use the old encoding while [`ClusterLevel::level`] is lower. This also applies to
//!    messages. If the meaning of a command changes, the code that applies it asks the state
//!    machine (`mvcc::level`), so that the meaning changes at the same log entry on all voters.
//! 4. Run the tests that upgrade from the previous level: `tests/checked/upgrade.rs` and the simulation.
//! 5. When the level is complete, create its fixture with the ignored test in `tests/service/formats.rs`.
//!    Never change the fixtures of earlier levels.
//!
//! To drop support for a level, increase [`OLDEST`]. A cluster below that level must first run an
//! intermediate version that raises the cluster's level.

mod cluster_level;
mod error;
mod range;

pub use cluster_level::{ClusterLevel, SenderLevels};
pub use error::LevelError;
pub use range::{LevelRange, next_level};

/// The oldest level that this version supports.
pub const OLDEST: u32 = 1;
/// The newest level that this version supports.
pub const NEWEST: u32 = 3;
/// The level of data and messages that have no level field.
pub const FIRST: u32 = 1;

#[cfg(test)]
mod tests;
