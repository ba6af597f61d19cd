//! The agents that the leading master knows. Times are seconds since the Unix epoch.

use crate::{Amounts, Page};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The query of `/mesoform/agents`, besides the parameters of pages.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct AgentFilter {
    pub state: Option<AgentState>,
    /// Saves the request to the scheduler for `drained`.
    pub without_drained: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AgentList {
    #[serde(flatten)]
    pub page: Page<AgentRow>,
    pub totals: AgentTotals,
}

/// Sums for the whole cluster, whatever the filter.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AgentTotals {
    pub agents: usize,
    pub active: usize,
    pub tasks: usize,
    pub total: Amounts,
    pub used: Amounts,
    pub free: Amounts,
}

/// An agent. The master knows little more than id and host of one that is recovering or unreachable.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AgentRow {
    pub id: String,
    pub host: String,
    /// `host:port` of its API, as the agent has reported it.
    pub address: Option<String>,
    pub state: AgentState,
    /// Null if no scheduler has answered.
    pub drained: Option<bool>,
    /// An operator has stopped its offers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_deactivated: bool,
    pub obstacles: Vec<Obstacle>,
    pub attributes: BTreeMap<String, String>,
    pub total: Amounts,
    pub used: Amounts,
    /// Not used by tasks. Includes resources in open offers.
    pub free: Amounts,
    pub tasks: usize,
    pub registered_at: Option<f64>,
    pub unreachable_since: Option<f64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum AgentState {
    #[default]
    Active,
    /// The agent does not answer, but has not timed out yet.
    Disconnected,
    /// The agent has not registered again since the election.
    Recovering,
    Unreachable,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct JoinedAgentList {
    pub agents: Vec<JoinedAgent>,
}

/// An agent that has joined with the lasting token, and was not in the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct JoinedAgent {
    pub host: String,
    pub address: std::net::IpAddr,
    /// A public key of its sshd, as in `known_hosts`.
    pub host_key: Option<String>,
    #[serde(default)]
    pub joined_at: crate::Timestamp,
    /// It is connected, or has persistent volumes. Otherwise its machine may be gone for good.
    pub is_expected: bool,
}

/// Why an agent cannot start a kind of task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Obstacle {
    pub blocks: Blocked,
    pub reason: String,
}

/// The tasks that an obstacle blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Blocked {
    All,
    Containers,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct EngineReport {
    /// Why it cannot run containers with the label `MESOFORM_NAMES`.
    pub obstacle: Option<String>,
    /// `Config` of `docker image inspect`. Null while the image is pulled: ask again.
    pub image: Option<serde_json::Value>,
    /// Why the image cannot be pulled.
    pub error: Option<String>,
    /// That of the image in its registry. Null for an image that was built or loaded on the host.
    pub digest: Option<String>,
}
