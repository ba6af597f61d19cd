//! The start of a voter: it creates a cluster, joins one, or returns to its cluster.
//!
//! A voter's *slot* is its number in the inventory (`zoo_id`). Its Raft id is random, and the other
//! voters learn it from a hello request or response.

mod campaign;
mod decide;
mod discovery;
mod join_cluster;
mod status;

pub use discovery::PeerDiscovery;
pub use join_cluster::join_or_create_cluster;
pub use status::report_status;

use crate::wire::VoterInfo;
use std::collections::BTreeMap;

/// The responses of the other voters, by their slots in this voter's settings.
pub type HelloResponses = BTreeMap<u8, VoterInfo>;

#[cfg(test)]
mod tests;
