//! The health of the services, the usage of tasks, and the feed of changes.

use crate::Page;
use crate::jobs::JobProblem;
use serde::{Deserialize, Serialize};

/// The voters, masters and schedulers, as the answering service reaches them.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Health {
    pub cluster: String,
    pub served_by: ServedBy,
    /// Whether `problems` is empty.
    pub healthy: bool,
    pub problems: Vec<String>,
    /// Missing if no leading scheduler answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "usize"))]
    pub jobs_with_problems: Option<usize>,
    /// The first 100 of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Vec<JobProblem>"))]
    pub job_problems: Option<Vec<JobProblem>>,
    pub external_etcd: bool,
    pub quorum: Vec<Member>,
    pub masters: Vec<Member>,
    pub schedulers: Vec<Member>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ServedBy {
    /// `master` or `scheduler`.
    pub service: String,
    pub host: String,
    pub version: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Member {
    pub host: String,
    pub address: String,
    pub leader: bool,
    pub reachable: bool,
    /// Null for the cluster's own voters, which tell only the version of etcd's API.
    pub version: Option<String>,
    pub problem: Option<String>,
    /// Whether `problem` is the alarm NOSPACE of a voter.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_out_of_space: bool,
    /// What a voter has measured on its host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<crate::monitoring::Problem>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct UsageList {
    #[serde(flatten)]
    pub page: Page<TaskUsage>,
    /// The agents that could not be read.
    pub errors: Vec<AgentError>,
}

/// Values that the agent does not know are null.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TaskUsage {
    pub id: String,
    pub agent_id: String,
    pub host: Option<String>,
    /// When the agent has measured, in seconds since the Unix epoch.
    pub timestamp: Option<f64>,
    /// User and system time since the task has started.
    pub cpu_seconds: Option<f64>,
    pub cpus_limit: Option<f64>,
    /// Without the page cache.
    pub mem_bytes: Option<u64>,
    pub mem_limit_bytes: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AgentError {
    pub agent_id: String,
    pub message: String,
}

/// The data of the event `change`.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Change {
    pub topics: Vec<Topic>,
}

/// A part of the cluster's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// Definitions of apps and groups, instances with their health, and the launch queue.
    Apps,
    Deployments,
    /// Jobs and their runs.
    Jobs,
    Agents,
    Tasks,
    Frameworks,
    /// The leaders and candidates of masters and schedulers.
    Health,
}

impl Topic {
    pub const ALL: &[Self] = &[
        Self::Apps,
        Self::Deployments,
        Self::Jobs,
        Self::Agents,
        Self::Tasks,
        Self::Frameworks,
        Self::Health,
    ];
    pub const OF_MASTER: &[Self] = &[Self::Agents, Self::Tasks, Self::Frameworks];
    /// The scheduler knows which agents are drained.
    pub const OF_SCHEDULER: &[Self] = &[Self::Apps, Self::Deployments, Self::Jobs, Self::Agents];
}
