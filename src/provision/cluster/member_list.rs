//! The Raft members of the quorum, as one of its servers lists them.

use serde::{Deserialize, Serialize};

/// The Raft members that one server of the key-value store knows, and which of them it can reach.
/// This is the output of `mesoform voter members`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberList {
    pub members: Vec<RaftMember>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RaftMember {
    /// Raft id. A server whose data was deleted joins again with a new id.
    pub id: u64,
    /// Name of the host in the inventory.
    pub name: String,
    /// Replicates the data without voting.
    pub learner: bool,
    /// Whether the member answers under this id and knows a leader.
    pub alive: bool,
}
