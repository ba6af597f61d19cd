use crate::Settings;
use serde::{Deserialize, Serialize};

/// `accept-quorum.yml` in an agent's work folder. With this file, the operator allows the agent to
/// accept the masters of another quorum (key-value store), for example after a restore. The agent
/// reads the file when it starts, and deletes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptedQuorum {
    pub format: u32,
    /// The Raft cluster id of the quorum to accept, in hexadecimal as in etcd.
    pub quorum: String,
}

impl AcceptedQuorum {
    /// The file's name.
    pub const FILE: &str = "accept-quorum.yml";
}

impl Settings for AcceptedQuorum {}
