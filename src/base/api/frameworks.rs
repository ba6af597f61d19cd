//! The frameworks that the leading master knows. Times are seconds since the Unix epoch.

use crate::Amounts;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FrameworkList {
    pub items: Vec<FrameworkRow>,
}

/// A framework. The master keeps only the id of a completed one.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FrameworkRow {
    pub id: String,
    pub name: String,
    pub state: FrameworkState,
    pub user: String,
    pub host: Option<String>,
    pub roles: Vec<String>,
    /// Any text that the framework has sent.
    pub webui_url: Option<String>,
    pub tasks: usize,
    /// The number of ended tasks that the master still keeps.
    pub ended_tasks: usize,
    pub offers: usize,
    pub used: Amounts,
    pub offered: Amounts,
    pub registered_at: Option<f64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum FrameworkState {
    Connected,
    Disconnected,
    /// Only known from its tasks, since it has not reconnected after the election.
    Recovered,
    #[default]
    Completed,
}
