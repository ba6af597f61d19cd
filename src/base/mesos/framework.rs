use crate::{Extra, FrameworkId, Labels};
use serde::{Deserialize, Serialize};

/// `FrameworkInfo`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct FrameworkInfo {
    /// The default Unix user for tasks. `user` and `name` are required, but may be empty.
    pub user: String,
    pub name: String,
    /// Absent in the first subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<FrameworkId>,
    /// Seconds for a disconnected scheduler to reconnect before the master kills its tasks; 0 if
    /// absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover_timeout: Option<f64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint: Option<bool>,
    /// For frameworks without MULTI_ROLE.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub principal: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webui_url: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub capabilities: Vec<Capability>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<Labels>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `FrameworkInfo.Capability`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Capability {
    /// A string, so that unknown capabilities are accepted; see [`capability`].
    #[serde(rename = "type", default)]
    pub kind: String,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `FrameworkInfo.Capability.Type`.
pub mod capability {
    pub const PARTITION_AWARE: &str = "PARTITION_AWARE";
    pub const MULTI_ROLE: &str = "MULTI_ROLE";
    pub const RESERVATION_REFINEMENT: &str = "RESERVATION_REFINEMENT";
    pub const TASK_KILLING_STATE: &str = "TASK_KILLING_STATE";
    /// Specific to mesoform: the framework reads [`crate::obstacle::ALL_TASKS`], so it also gets
    /// the offers of agents that cannot start tasks.
    pub const OBSTACLE_AWARE: &str = "MESOFORM_OBSTACLE_AWARE";
}

impl FrameworkInfo {
    /// A framework without further settings.
    pub fn new(name: impl Into<String>, user: impl Into<String>) -> Self {
        Self { name: name.into(), user: user.into(), ..Self::default() }
    }

    #[must_use]
    pub fn with_capability(mut self, kind: &str) -> Self {
        if !self.has_capability(kind) {
            self.capabilities.push(Capability { kind: kind.to_owned(), extra: Extra::new() });
        }
        self
    }

    pub fn has_capability(&self, kind: &str) -> bool {
        self.capabilities.iter().any(|c| c.kind == kind)
    }

    /// The framework's roles: `roles` with MULTI_ROLE, otherwise `role` or `*`.
    pub fn effective_roles(&self) -> Vec<String> {
        if self.has_capability(capability::MULTI_ROLE) {
            return self.roles.clone();
        }
        vec![self.role.clone().unwrap_or_else(|| "*".to_owned())]
    }
}
