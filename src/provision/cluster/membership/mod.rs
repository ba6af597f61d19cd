//! Decides how to change the Raft members of the quorum (the key-value store). Does no IO:
//! [`next_step`] returns one step at a time for the current state, so that the next run completes
//! the work of an interrupted run. [`check_stop`] decides whether voters may stop.

mod change;
mod next;
mod quorum_state;
mod stop;
mod voter_plan;
mod voters;

pub use crate::member_list::{MemberList, RaftMember};
pub use change::{MembershipChange, membership_changes, voters_outside_inventory};
pub use next::{MemberStep, NextStep, next_step, no_common_voter};
pub use quorum_state::{QuorumState, RunningServer};
pub use stop::{Refusal, Stop, check_rolling_restart, check_stop};
pub use voter_plan::VoterPlan;
pub use voters::{Voter, VoterState, Voters, best_view};

#[cfg(test)]
mod tests;
