use crate::{AgentId, FrameworkId, TaskStatus};
use serde::{Deserialize, Serialize};

/// Status updates of an agent's tasks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Report {
    pub agent_id: AgentId,
    /// The election revision of the master at which the agent is registered. `leadership` is its
    /// name in the protocol.
    #[serde(rename = "leadership")]
    pub revision: i64,
    pub updates: Vec<StatusUpdate>,
}

/// One update. `status.uuid` and `status.timestamp` are present.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StatusUpdate {
    pub framework_id: FrameworkId,
    pub agent_id: AgentId,
    pub status: TaskStatus,
}

/// The answer to a ping.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pong {
    pub agent_id: AgentId,
    /// As in [`Report`].
    #[serde(rename = "leadership")]
    pub revision: i64,
}
