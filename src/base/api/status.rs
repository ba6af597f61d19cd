//! The state of one master, scheduler or agent, for `mesoform status`.

use crate::Timestamp;
use crate::apps::AppProblem;
use crate::jobs::JobProblem;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The service that answers decides which of these it is.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum ServiceStatus {
    Master(MasterStatus),
    Scheduler(Box<SchedulerStatus>),
    Agent(AgentStatus),
}

/// The lists are empty unless this master leads.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MasterStatus {
    pub leading: bool,
    /// The quorum's revision at which this master was elected. With `quorum`, its fencing token.
    #[serde(rename = "leadership")]
    pub revision: Option<i64>,
    /// The id of the quorum in which this master was elected.
    pub quorum: Option<String>,
    pub leader: Option<Leader>,
    pub agents: Vec<AgentEntry>,
    pub fenced: Vec<FencedEntry>,
    pub frameworks: Vec<FrameworkEntry>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Leader {
    /// Of a master: the quorum's revision at which it was elected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    pub host: String,
    /// `host:port` of its HTTP API.
    pub http: String,
    /// Of a master: `host:port` for agents.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agents: Option<String>,
    /// Of a scheduler: `http` or `https`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheme: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AgentEntry {
    pub id: String,
    pub hostname: String,
    /// The agent is connected.
    pub registered: bool,
    /// An operator has stopped its offers.
    pub deactivated: bool,
    pub tasks: usize,
    /// The number of its tasks, by framework id. Empty if the agent must register again.
    pub frameworks: BTreeMap<String, usize>,
    // Not read, since they would make the report of a large cluster several times as long.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Value>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub used: Option<Value>,
}

/// An agent that refuses this master's messages, since it has accepted those of a master that was
/// elected later, or in another quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FencedEntry {
    pub id: Option<String>,
    pub hostname: String,
    /// The quorum of that master.
    pub seen_quorum: Option<String>,
    /// The revision at which that master was elected.
    #[serde(rename = "seen_leadership")]
    pub seen_revision: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FrameworkEntry {
    pub id: String,
    pub name: String,
    pub connected: bool,
    /// It is only known from its tasks, and has not reconnected since the election.
    pub recovered: bool,
    pub tasks: usize,
    pub keeps_offers: bool,
    /// The calls and fields without an effect that it has used.
    pub ignored: Vec<String>,
}

/// Only the leading scheduler sets the fields after `leader`. Its lists have the first entries.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SchedulerStatus {
    pub cluster: String,
    pub host: String,
    pub leading: bool,
    pub leader: Option<Leader>,
    pub framework_id: Option<String>,
    pub connected_master: Option<String>,
    /// Why it refuses changes.
    pub refused: Option<String>,
    pub apps: Option<usize>,
    pub instances: Option<InstanceCounts>,
    pub deployments: Option<usize>,
    pub waiting: Vec<WaitingApp>,
    pub drained: Vec<DrainedHost>,
    pub apps_with_problems: usize,
    pub app_problems: Vec<AppProblem>,
    pub jobs_with_problems: usize,
    pub job_problems: Vec<JobProblem>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub backup_problems: Vec<crate::monitoring::Problem>,
    /// The problems that only the leader knows, such as past outages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<crate::monitoring::Problem>,
    /// Whether DNS and balancers can read the table of endpoints.
    pub serves_endpoints: bool,
    pub unused_volume_count: usize,
    pub unused_volumes: Vec<UnusedVolume>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub invalid_apps: Vec<InvalidApp>,
    /// The apps with ports that are not private.
    pub public_apps: AppSample,
    /// The apps whose labels ask for privacy, which an upgraded cluster enforces only with `mesoform_expose`.
    pub unprotected_apps: AppSample,
    /// The apps with instances that have an earlier value of a secret.
    pub apps_with_old_secrets: AppSample,
    /// The apps whose instances share one host, although nothing binds them to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub apps_on_one_host: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<crate::images::ContentUsage>,
    /// Whether the cluster has `mesoform_safeguards=yes`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub safeguards: bool,
}

/// The number of some apps, and the first ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AppSample {
    pub count: usize,
    pub ids: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct InstanceCounts {
    pub wanted: usize,
    pub running: usize,
    pub staged: usize,
    pub total: usize,
    pub queued: usize,
}

/// An app whose instances cannot start yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct WaitingApp {
    pub app: String,
    /// The number of missing instances.
    pub instances: usize,
    pub reason: String,
    pub since: Timestamp,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DrainedHost {
    /// The host name that the agent reports.
    pub host: String,
    pub since: Option<Timestamp>,
    /// The number of instances that still run on the host.
    pub instances: usize,
}

/// A persistent volume that is kept, although no app uses it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UnusedVolume {
    pub app: String,
    pub path: String,
    pub host: String,
    pub delete_at: Option<Timestamp>,
}

/// A stored app that the scheduler would refuse as a new one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct InvalidApp {
    pub app: String,
    pub cause: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AgentStatus {
    pub hostname: String,
    pub agent_id: Option<String>,
    pub registered: bool,
    /// `host:port` of the leading master.
    pub master: Option<String>,
    /// Why the agent is not registered.
    #[serde(rename = "trouble")]
    pub registration_error: Option<String>,
    /// The agent refuses the messages of the leading master. This needs the operator.
    pub fenced: bool,
    /// The revision at which the newest master that the agent has accepted was elected.
    #[serde(rename = "seen_leadership")]
    pub seen_revision: i64,
    /// The quorum of that master.
    pub seen_quorum: Option<String>,
    pub engine: Option<ContainerEngine>,
    /// The number of tasks in each state.
    pub tasks: BTreeMap<String, usize>,
    /// The number of status updates that frameworks have not acknowledged.
    pub pending_updates: usize,
    /// Why the ports of private tasks do not answer exactly the cluster, as `cause; cure`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub privacy_problem: Option<String>,
    /// The host ports of the tasks whose labels ask for privacy, with the id of each task.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub private_ports: Vec<(u16, String)>,
    /// What the agent has measured on its host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<crate::monitoring::Problem>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ContainerEngine {
    /// `docker` or `podman`.
    pub kind: String,
    pub version: String,
    pub socket: String,
}
