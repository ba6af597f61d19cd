use mesoform_mesos::{AgentId, AgentInfo, DurationInfo, TimeInfo, parse_stored};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// What operators have set: one record in the registry.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Policy {
    pub format: u32,
    /// Increases with each change.
    pub version: u64,
    pub weights: BTreeMap<String, f64>,
    pub quotas: BTreeMap<String, Quota>,
    pub schedule: Schedule,
    /// By [`Machine::key`].
    pub down: BTreeMap<String, Machine>,
    /// The ids of the agents that are not offered. With a configuration, their tasks are killed, too.
    pub deactivated: BTreeMap<String, Option<DrainConfig>>,
    /// Oldest first.
    pub gone: VecDeque<AgentId>,
}

impl Policy {
    pub const FORMAT: u32 = 1;

    pub fn parse(json: &[u8]) -> Result<Self, String> {
        parse_stored(json, Self::FORMAT).map_err(|error| error.to_string())
    }

    pub fn weight(&self, role: &str) -> f64 {
        self.weights.get(role).copied().unwrap_or(1.0)
    }

    pub fn is_deactivated(&self, agent: &AgentId) -> bool {
        self.deactivated.contains_key(agent.as_str())
    }

    pub fn drain_config(&self, agent: &AgentId) -> Option<DrainConfig> {
        *self.deactivated.get(agent.as_str())?
    }

    pub fn is_down(&self, agent: &AgentInfo) -> bool {
        Machine::keys_of(agent).any(|key| self.down.contains_key(&key))
    }
}

/// Amounts in thousandths, by resource.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    pub guarantees: BTreeMap<String, u64>,
    pub limits: BTreeMap<String, u64>,
}

impl Quota {
    pub fn guarantee(&self, resource: &str) -> u64 {
        self.guarantees.get(resource).copied().unwrap_or(0)
    }
}

/// How an agent is drained. This type and those below are serialized like the messages of Mesos' API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainConfig {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_grace_period: Option<DurationInfo>,
    pub mark_gone: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    #[serde(default)]
    pub windows: Vec<Window>,
}

impl Schedule {
    pub fn machines(&self) -> impl Iterator<Item = (&Machine, Unavailability)> {
        self.windows
            .iter()
            .flat_map(|window| window.machine_ids.iter().map(|it| (it, window.unavailability)))
    }

    pub fn by_key(&self) -> BTreeMap<String, Unavailability> {
        self.machines().map(|(machine, time)| (machine.key(), time)).collect()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub machine_ids: Vec<Machine>,
    pub unavailability: Unavailability,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unavailability {
    pub start: TimeInfo,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration: Option<DurationInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub hostname: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ip: String,
}

impl Machine {
    /// The name suffices, since no two agents have the same one.
    pub fn key(&self) -> String {
        if self.hostname.is_empty() { &self.ip } else { &self.hostname }.to_lowercase()
    }

    /// The keys of the machines that stand for this agent.
    pub fn keys_of(agent: &AgentInfo) -> impl Iterator<Item = String> {
        [&agent.hostname].into_iter().chain(&agent.address).map(|name| name.to_lowercase())
    }
}
