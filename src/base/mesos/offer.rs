use crate::{
    Address, AgentId, AllocationInfo, Attribute, ExecutorId, Extra, FrameworkId, OfferId, Resource,
};
use serde::{Deserialize, Serialize};

/// `Offer`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Offer {
    pub id: OfferId,
    pub framework_id: FrameworkId,
    pub agent_id: AgentId,
    pub hostname: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<Url>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resources: Vec<Resource>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<Attribute>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub executor_ids: Vec<ExecutorId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allocation_info: Option<AllocationInfo>,
    /// Specific to mesoform, for frameworks with [`crate::capability::OBSTACLE_AWARE`]: see [`crate::agent_capability`].
    #[serde(rename = "mesoform_agent_capabilities")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub agent_capabilities: Vec<String>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `URL` of an agent's API.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Url {
    pub scheme: String,
    pub address: Address,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Filters`.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct Filters {
    /// How long the master does not offer the refused resources to this framework again; 5 s if
    /// absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refuse_seconds: Option<f64>,
}
