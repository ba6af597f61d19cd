use super::{
    ArtifactUrl, BalancerOptions, ContainerOptions, DnsOptions, JoinOptions, JoinUrl,
    OverlayOptions, PrivacyOptions,
};
use crate::Service;
use mesoform_settings::Scheme;
use serde::Serialize;

/// Settings for the whole cluster (`mesoform_…` variables).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Options {
    pub ports: Ports,
    /// The masters' port for libmesos' protocol, if it is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub libmesos_port: Option<u16>,
    /// Scheme of the HTTP APIs (`mesoform_http=tls|plain`).
    pub scheme: Scheme,
    /// Authentication of the HTTP APIs (`mesoform_auth=basic|none`).
    pub auth: Auth,
    pub timing: Timing,
    /// Default user of tasks (`mesoform_task_user`).
    pub task_user: String,
    /// Maximum size of a task's log file in MiB before it is rotated (`mesoform_task_log_size`).
    pub task_log_mib: u64,
    /// Limit for the images and files on each scheduler's disk (`mesoform_store_limit_mb`).
    pub store_limit_mib: u64,
    /// `mesoform_safeguards`. `None` keeps what the cluster has.
    pub safeguards: Option<bool>,
    /// Whether tasks may use swap in addition to their `mem` (`mesoform_task_swap`). They may if it is not set.
    pub task_swap: Option<bool>,
    /// URL from which hosts download the binary if they are set up by user data
    /// (`mesoform_artifact_url`).
    pub artifact_url: Option<ArtifactUrl>,
    /// URL of `mesoform serve`, where hosts join if they are set up by user data
    /// (`mesoform_join_url`).
    pub join_url: Option<JoinUrl>,
    /// Whether hosts serve the binary to other hosts during `up` (`mesoform_pass_on=yes|no`).
    #[serde(rename = "pass_on")]
    pub peer_distribution: bool,
    pub containers: ContainerOptions,
    pub dns: DnsOptions,
    pub balancer: BalancerOptions,
    pub overlay: OverlayOptions,
    pub privacy: PrivacyOptions,
    #[serde(skip_serializing_if = "JoinOptions::is_default")]
    pub joining: JoinOptions,
}

/// The default user of tasks, created by `up` on agents.
pub const TASK_USER: &str = "mesoform-task";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Auth {
    /// HTTP basic authentication.
    Basic,
    /// No authentication.
    None,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Ports {
    pub quorum_client: u16,
    pub quorum_peer: u16,
    pub master: u16,
    /// For agents and schedulers, with mutual TLS.
    pub master_agents: u16,
    /// For hosts that renew their certificates or join the cluster.
    pub master_enrolment: u16,
    pub agent: u16,
    pub scheduler: u16,
}

/// Name of the variable for [`Ports::master_enrolment`], without `mesoform_`. A cluster on one
/// machine does not use this port.
pub(crate) const ENROLMENT_PORT: &str = "master_enrolment_port";

impl Ports {
    /// Each port, its service, and its variable without `mesoform_`.
    pub fn all(&self) -> [(u16, Service, &'static str); 7] {
        [
            (self.quorum_client, Service::Quorum, "quorum_client_port"),
            (self.quorum_peer, Service::Quorum, "quorum_peer_port"),
            (self.master, Service::Master, "master_port"),
            (self.master_agents, Service::Master, "master_agents_port"),
            (self.master_enrolment, Service::Master, ENROLMENT_PORT),
            (self.agent, Service::Agent, "agent_port"),
            (self.scheduler, Service::Scheduler, "scheduler_port"),
        ]
    }
}

impl Default for Ports {
    fn default() -> Self {
        Self {
            quorum_client: 2379,
            quorum_peer: 2380,
            master: 5050,
            master_agents: 5055,
            master_enrolment: 5056,
            agent: 5051,
            scheduler: 8080,
        }
    }
}

/// Intervals and time limits in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Timing {
    /// Interval of the Raft heartbeats in the quorum (the key-value store).
    pub heartbeat: u64,
    /// Time without heartbeats before a voter starts an election.
    pub election_timeout: u64,
    /// Lease time of the leading master and scheduler.
    pub leadership_ttl: u64,
    /// Interval of the leading master's pings to each agent.
    pub agent_ping: u64,
    /// Number of missed pings after which an agent counts as unreachable.
    pub agent_ping_misses: u32,
    /// Time for agents to register again after a change of the leading master.
    pub agent_reregister: u64,
    /// Time for which the masters keep the tasks of a disconnected scheduler.
    pub failover_timeout: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: 100,
            election_timeout: 1_000,
            leadership_ttl: 6_000,
            agent_ping: 4_000,
            agent_ping_misses: 3,
            agent_reregister: 30_000,
            // A week, as in Marathon.
            failover_timeout: 604_800_000,
        }
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            ports: Ports::default(),
            libmesos_port: None,
            scheme: Scheme::Https,
            auth: Auth::Basic,
            timing: Timing::default(),
            task_user: TASK_USER.to_owned(),
            task_log_mib: 10,
            store_limit_mib: 20_480,
            safeguards: None,
            task_swap: None,
            artifact_url: None,
            join_url: None,
            peer_distribution: true,
            containers: ContainerOptions::default(),
            dns: DnsOptions::default(),
            balancer: BalancerOptions::default(),
            overlay: OverlayOptions::default(),
            privacy: PrivacyOptions::default(),
            joining: JoinOptions::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_mesos::agent_protocol::{CONNECT_TIMEOUT, UNRESPONSIVE_HOST_TIMEOUT};
    use std::time::Duration;

    /// `docs/design/services.md` explains the steps of the failover that this test adds up.
    #[test]
    fn tasks_of_a_dead_host_are_replaced_within_15_seconds() {
        let timing = Timing::default();
        // Time for messages, the registry, offers, and the start of the new tasks.
        let overhead = Duration::from_secs(2);
        let agent_lost =
            Duration::from_millis(timing.agent_ping * u64::from(timing.agent_ping_misses));
        assert!(agent_lost + overhead <= Duration::from_secs(15), "{agent_lost:?}");

        // The leading master and the quorum's leader were on the dead host. An election starts after 1.5
        // timeouts at most, and the new leader resets all leases to their full TTL.
        let master_elected =
            Duration::from_millis(timing.election_timeout * 3 / 2 + timing.leadership_ttl);
        // Agents may try to reach the dead master twice: from their list, and after a redirect.
        let others_registered = CONNECT_TIMEOUT * 2;
        let agent_lost = master_elected + UNRESPONSIVE_HOST_TIMEOUT.max(others_registered);
        assert!(agent_lost + overhead <= Duration::from_secs(15), "{agent_lost:?}");
    }
}
