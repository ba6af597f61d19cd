//! Transfers the leadership to another voter: on request, before the leader stops, when its disk is nearly
//! full, and when its process has died. Writes then wait for milliseconds instead of an election timeout.
//!
//! A voter that has just heard from its leader votes for no other candidate. So once the successor
//! has the whole log, the leader asks all voters to promise their votes to the successor, and only
//! then asks the successor to start an election.

mod failover;
mod full_disk;
mod successor;
mod transfer;

pub use failover::{Failover, FailoverOnDrop};
pub use full_disk::{avoid_leading_without_space, leaves_election_to_others};
pub use transfer::{LeaderTransfer, TransferError};
