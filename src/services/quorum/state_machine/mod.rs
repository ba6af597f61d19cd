//! The state machine: applies the log to the database, and creates and installs snapshots.

mod apply;
mod auto_defragment;
mod defrag_copy;
mod defrag_replay;
mod defragment;
mod entries;
mod open_transaction;
mod raft_adapter;
mod snapshot;
mod state;
mod usage;

pub use auto_defragment::defragment_when_full;
pub use defragment::{DefragmentError, defragment};
pub use entries::DecodedEntries;
pub use raft_adapter::StateMachine;
pub use state::State;
pub use usage::Size;

/// Receives applied changes, after readers can see them and before the client gets its response. Must not
/// block.
pub trait ApplyListener: Send + Sync + 'static {
    fn changes_applied(&self, changes: Vec<crate::mvcc::Change>);
    /// A snapshot has replaced the whole state machine, which is now at `revision`.
    fn snapshot_installed(&self, revision: i64);
}

#[cfg(test)]
mod tests;
