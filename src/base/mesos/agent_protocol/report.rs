use crate::{AgentId, FrameworkId, TaskStatus, VolumeUsage};
use serde::{Deserialize, Serialize};

/// Status updates of an agent's tasks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Report {
    pub agent_id: AgentId,
    /// The revision of the key-value store at which the agent's current master was elected.
    /// `leadership` is its name in the protocol.
    #[serde(rename = "leadership")]
    pub revision: i64,
    pub updates: Vec<StatusUpdate>,
}

/// One status update. `status.uuid` and `status.timestamp` are always set.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StatusUpdate {
    pub framework_id: FrameworkId,
    pub agent_id: AgentId,
    pub status: TaskStatus,
}

/// The answer to a ping, and to operations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pong {
    pub agent_id: AgentId,
    /// As in [`Report`].
    #[serde(rename = "leadership")]
    pub revision: i64,
    /// The `sequence` of the last operations that the agent has stored since it registered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_operations: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<VolumeUsage>,
}

impl Pong {
    /// The answer of an agent without reservations.
    pub fn new(agent_id: AgentId, revision: i64) -> Self {
        Self { agent_id, revision, applied_operations: None, volumes: Vec::new() }
    }
}
