//! Specific to mesoform: what agents and masters report about reservations and volumes.

use crate::{AgentId, Attribute, Resources};
use serde::{Deserialize, Serialize};

/// The answer of the leading master at `/mesoform/reservations`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct ReservationList {
    /// The agents that have reservations.
    pub agents: Vec<AgentReservations>,
    /// The hosts whose reservations are unknown, since their agents have not registered with this leader.
    #[serde(default)]
    pub unknown_hosts: Vec<String>,
    /// The hosts of the connected agents that have confirmed all operations. Only these certainly
    /// lack what `agents` does not list.
    #[serde(default)]
    pub settled_hosts: Vec<String>,
}

/// The reservations of an agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgentReservations {
    pub agent_id: AgentId,
    pub hostname: String,
    #[serde(default)]
    pub attributes: Vec<Attribute>,
    pub is_connected: bool,
    /// Whether the agent has not confirmed the last change of `reserved` yet.
    #[serde(default)]
    pub has_pending_operations: bool,
    /// All reserved resources and volumes, used or not.
    pub reserved: Resources,
    /// An entry for each volume that the agent has measured.
    #[serde(default)]
    pub usage: Vec<VolumeUsage>,
}

/// The folder of a persistent volume on its agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeUsage {
    pub role: String,
    pub id: String,
    pub path: String,
    /// `None`: the folder is missing.
    pub used_bytes: Option<u64>,
}
