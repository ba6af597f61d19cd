//! How a scheduler reads the load of an agent. An app is named as at the start of the ids of its tasks.

use mesoform_api::monitoring::{Load, LoadPoint};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A GET with a [`LoadQuery`], which returns an [`AgentLoad`].
pub const LOAD_PATH: &str = "/mesoform/agent-load";

#[derive(Debug, Deserialize)]
pub struct LoadQuery {
    /// Asks for the last day of this app; if empty, for that of the host.
    pub day: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct AgentLoad {
    pub capacity: Load,
    /// By app; the host has the empty name.
    pub now: BTreeMap<String, Load>,
    /// The used bytes, by the id of the volume.
    pub volumes: BTreeMap<String, u64>,
    pub day: Vec<LoadPoint>,
}
