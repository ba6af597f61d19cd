use crate::{ContainerDns, FeedSettings, HttpSettings, PkiPaths, Settings};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// How the agent starts executors, which must continue when the agent stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Launcher {
    /// As transient systemd services.
    Systemd,
    /// As processes in their own sessions, for hosts without systemd.
    Process,
}

/// An attribute of the host, to which the placement constraints of apps can refer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attribute {
    pub name: String,
    pub value: String,
}

/// The resources that the agent offers. Missing ones are detected on the host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ResourceSettings {
    /// Cores.
    pub cpus: Option<f64>,
    /// MiB.
    pub mem: Option<f64>,
    /// MiB.
    pub disk: Option<f64>,
    /// Inclusive ranges; the default is 31000–32000.
    pub ports: Option<Vec<(u16, u16)>>,
}

impl ResourceSettings {
    pub const DEFAULT_PORTS: (u16, u16) = (31_000, 32_000);
}

/// An additional permission for the containers of apps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContainerPermission {
    /// Access to the whole host: `privileged`, devices, more capabilities, the host's processes.
    Privileged,
    /// Any path of the host, including the cluster's private keys.
    HostPaths,
}

/// Settings for containers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ContainerSettings {
    /// Sockets of Docker or Podman to try, in order. An empty list disables containers. With
    /// `None`, the agent tries `DOCKER_HOST`, then the usual paths.
    pub sockets: Option<Vec<PathBuf>>,
    /// Docker's `config.json` with the credentials for registries.
    pub registry_config: Option<PathBuf>,
    pub allow: Vec<ContainerPermission>,
    /// `None`: containers use the resolvers that their engine chooses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns: Option<ContainerDns>,
    /// The `network_file` of the overlay service, if the cluster has an overlay network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overlay: Option<PathBuf>,
}

/// How the agent closes the host ports of private tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PrivacySettings {
    /// The table of endpoints lists the cluster's hosts, and says which apps are private.
    pub feed: FeedSettings,
    /// Clients outside the cluster that may use these ports.
    pub trusted_networks: Vec<IpNet>,
    /// The ports of the cluster's services, which no task may close. The agent adds those of sshd.
    pub spared_ports: Vec<u16>,
    /// The metadata services that tasks cannot reach if the host has [`Self::LASTING_USER_DATA`]. `None`: those of the
    /// known providers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata_addresses: Option<Vec<std::net::IpAddr>>,
}

impl PrivacySettings {
    /// The file with the cluster's CA that lasting user data writes. It shows that the metadata service has a token.
    pub const LASTING_USER_DATA: &str = "/etc/mesoform-join/ca.crt";
}

/// `agent.yml`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentSettings {
    pub format: u32,
    pub cluster: String,
    /// This host's name with its domain. Constraints on `hostname` also use this name.
    pub hostname: String,
    /// The address at which tasks on this host are reached.
    pub address: String,
    /// The agent's own HTTP API (5051).
    pub http: HttpSettings,
    /// `host:port` of each master's port for agents and schedulers of the cluster (5055).
    pub masters: Vec<String>,
    /// `host:port` of each scheduler, for stored images and files.
    #[serde(default)]
    pub schedulers: Vec<String>,
    pub pki: PkiPaths,
    /// The folder for sandboxes, the agent's id, and unacknowledged status updates.
    pub work_dir: PathBuf,
    /// The folder for the executors' sockets. A reboot empties this folder.
    pub run_dir: PathBuf,
    pub launcher: Launcher,
    /// The user for tasks if neither the task nor its framework names one. None: the agent's user.
    #[serde(default)]
    pub task_user: Option<String>,
    /// The size in MiB at which `stdout` and `stderr` of a task are rotated.
    #[serde(default = "default_task_log_mib")]
    pub task_log_mib: u64,
    /// Folders that are hidden from tasks, except for the task's own files (only with systemd).
    #[serde(default)]
    pub hidden: Vec<PathBuf>,
    #[serde(default)]
    pub attributes: Vec<Attribute>,
    #[serde(default)]
    pub resources: ResourceSettings,
    #[serde(default)]
    pub containers: ContainerSettings,
    /// `None`: the agent does not change the packet filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub privacy: Option<PrivacySettings>,
    /// Whether tasks must not use swap in addition to their `mem`.
    #[serde(default)]
    pub forbids_swap: bool,
    /// Whether custom executors may use the protocol of libmesos.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub libmesos: bool,
}

/// The same default as in Mesos' logrotate module.
fn default_task_log_mib() -> u64 {
    10
}

impl Settings for AgentSettings {}
