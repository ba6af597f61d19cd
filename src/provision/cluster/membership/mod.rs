//! Decides how to change the Raft members of the quorum (the key-value store). Does no IO:
//! [`next_step`] returns one step at a time for the current state, so that the next run completes
//! the work of an interrupted run.

mod change;
mod next;
mod quorum_state;

pub use crate::member_list::{MemberList, RaftMember};
pub use change::{MembershipChange, membership_changes, voters_outside_inventory};
pub use next::{MemberStep, NextStep, next_step, no_common_voter};
pub use quorum_state::{QuorumState, RunningServer};

#[cfg(test)]
mod tests;
