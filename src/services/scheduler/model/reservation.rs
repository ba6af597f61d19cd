use serde::{Deserialize, Serialize};

/// The resources that an agent keeps for an instance, even while the instance has no tasks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Reservation {
    pub volumes: Vec<LocalVolume>,
}

/// A persistent volume on an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LocalVolume {
    pub persistence_id: String,
    pub container_path: String,
    /// MiB.
    pub size: u64,
}
