use crate::{
    FrameworkSettings, HttpSettings, PkiPaths, QuorumClientSettings, RenewalSettings, Settings,
};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// `master.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MasterSettings {
    pub format: u32,
    pub cluster: String,
    /// This host's name with its domain.
    pub hostname: String,
    /// The Mesos HTTP APIs (5050).
    pub http: HttpSettings,
    /// The port for the cluster's agents and scheduler (5055), always with mutual TLS.
    pub listen_agents: SocketAddr,
    /// The `host:port` at which other hosts reach `listen_agents`.
    pub advertise_agents: String,
    pub quorum: QuorumClientSettings,
    pub pki: PkiPaths,
    /// None: this master renews no certificates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewal: Option<RenewalSettings>,
    /// Interval of the pings to each agent.
    pub agent_ping_ms: u64,
    /// Number of missed pings after which an agent counts as unreachable.
    pub agent_ping_misses: u32,
    /// Time for known agents to register again after a change of the leading master.
    pub agent_reregister_ms: u64,
    /// Time after which a leading master that does not answer loses the leadership.
    pub leadership_ttl_ms: u64,
    #[serde(default, skip_serializing_if = "FrameworkSettings::is_default")]
    pub frameworks: FrameworkSettings,
}

impl Settings for MasterSettings {}
