//! The state, the addresses and the versions of apps and pods.

use crate::Timestamp;
use crate::releases::ReleaseSource;
use crate::scaling::Scaling;
use mesoform_mesos::TaskState;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AppList {
    pub apps: Vec<AppStatus>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AppStatus {
    pub id: String,
    /// Null while a removed app still has instances.
    pub version: Option<String>,
    pub state: AppState,
    pub wanted: usize,
    /// The number of instances that a deployment waits for, if it may be less than `wanted`.
    pub required: Option<usize>,
    pub scaling: Option<Scaling>,
    pub running: usize,
    /// Null without health checks.
    pub healthy: Option<usize>,
    pub unhealthy: usize,
    pub starting: usize,
    pub stopping: usize,
    /// Instances of the current configuration that run, and pass their health checks.
    pub ready: usize,
    pub cpus: f64,
    pub mem: f64,
    /// Whether an instance may use any amount of memory. `mem` is then only its reservation.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unlimited_mem: bool,
    pub image: Option<String>,
    /// The names of the containers of a pod.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<String>,
    pub deployment: Option<String>,
    /// If only other apps keep the deployment from ending: the first of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked_by: Vec<String>,
    /// Why instances are not launched.
    pub waiting: Option<String>,
    pub problem: Option<AppProblem>,
    pub last_failure: Option<TaskFailure>,
    /// When the deployment is rolled back, unless it finishes.
    pub deadline: Option<Timestamp>,
    /// While it is set, `wanted` and `ready` count the instances of the stable version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary: Option<CanaryStatus>,
    /// The rollback that has made the current version.
    pub rollback: Option<Rollback>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instances: Option<Vec<InstanceStatus>>,
    /// The state of the command that must succeed before its new version starts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pre_deploy: Option<String>,
    /// The secrets of which some instances have earlier values.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub old_secrets: Vec<String>,
    /// Of its deployment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<crate::releases::Phase>,
    /// The last answer of a check that a new instance has not passed yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending_check: Option<String>,
    /// Whether its last change has succeeded. Version 0.5 omits it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// Whether the scheduler undoes its deployment if that fails.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub undoes_failure: bool,
}

impl AppStatus {
    pub fn instances(&self) -> &[InstanceStatus] {
        self.instances.as_deref().unwrap_or_default()
    }

    pub fn is_autoscaled(&self) -> bool {
        self.scaling.as_ref().is_some_and(|scaling| scaling.metric.is_some())
    }

    /// Why the app does not run as it is defined.
    pub fn trouble(&self) -> Option<&str> {
        self.problem.as_ref().map(|problem| problem.cause.as_str()).or(self.waiting.as_deref())
    }
}

/// The app's current version gets a share of the requests, until it is promoted or rolled back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CanaryStatus {
    pub percent: u8,
    /// The version that gets the other requests.
    pub stable_version: String,
    pub wanted: usize,
    pub ready: usize,
}

names! {
    AppState {
        Running = "running",
        Deploying = "deploying",
        Waiting = "waiting",
        Failing = "failing",
        Suspended = "suspended",
        /// Its command has run to its end, and is not repeated.
        Finished = "finished",
        /// Without instances, until there is demand or room.
        Idle = "idle",
        Removing = "removing",
    }
}

names! {
    /// Whether the last change of an app has succeeded.
    Verdict {
        Ready = "ready",
        Pending = "pending",
        /// Its canary is ready, and waits for its promotion.
        CanaryReady = "canaryReady",
        /// Its `problem` has the cause.
        Failed = "failed",
    }
}

/// Why an app does not run as it is defined.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AppProblem {
    pub app: String,
    pub kind: ProblemKind,
    pub cause: String,
    /// The id of the deployment that cannot end because of this problem.
    pub deployment: Option<String>,
    /// Whether that deployment replaces an older configuration.
    pub is_update: bool,
    /// Set if it is a problem of the app's canary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary_percent: Option<u8>,
    /// Set if the usual remedy for this kind would not help.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

names! {
    ProblemKind {
        Crashing = "crashing",
        Unhealthy = "unhealthy",
        Waiting = "waiting",
        Staging = "staging",
        Unreachable = "unreachable",
        Stalled = "stalled",
        /// Its migration takes long, or has an unknown result.
        Migration = "migration",
        /// Its next instance would lack a secret, or get a value with which a release has failed.
        Secret = "secret",
    }
}

/// The same as Marathon's `lastTaskFailure`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TaskFailure {
    pub app_id: String,
    pub host: String,
    pub message: String,
    #[cfg_attr(test, schemars(with = "String"))]
    pub state: TaskState,
    pub task_id: String,
    pub timestamp: Timestamp,
    pub version: String,
    pub slave_id: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RollbackList {
    /// Newest first.
    pub rollbacks: Vec<Rollback>,
}

/// A release that has failed, or missed its deadline.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Rollback {
    /// The id of the deployment.
    pub deployment: String,
    /// The version that it deployed.
    pub version: String,
    /// The app that was not ready.
    pub app: String,
    pub timestamp: Timestamp,
    pub reason: String,
    /// Only for a release that is all or nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<Undo>,
}

/// How the scheduler has undone a release.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Undo {
    /// The id of the deployment that undoes it; null if the release was refused before it changed anything.
    pub deployment: Option<String>,
    /// The apps that return to their earlier version, or are removed again.
    pub restored: Vec<String>,
    /// The apps with volumes that keep their new version.
    pub kept: BTreeMap<String, KeptBecause>,
    /// The apps that lose a password or another protection which the release had added.
    pub unprotected: Vec<String>,
    /// Whether a migration has started. Its changes stay.
    pub has_migrated: bool,
    #[serde(flatten)]
    pub source: ReleaseSource,
}

names! {
    KeptBecause {
        /// It may have written data that its earlier version cannot read.
        Ready = "ready",
        /// It runs and is not ready. It may be converting its files.
        Starting = "starting",
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct InstanceStatus {
    /// The id of its task.
    pub id: String,
    pub host: String,
    /// Where the other hosts reach the host. Its name may not resolve.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    pub ports: Vec<u16>,
    pub state: InstanceState,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// The number in the host name of a Compose service's container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number: Option<usize>,
    /// Whether it has an older configuration.
    pub outdated: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub canary: bool,
    /// The secrets that have changed since its launch.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub old_secrets: Vec<String>,
    pub version: String,
    /// The time since its start, or else since its launch.
    pub seconds: f64,
    /// It has not passed its start check or its readiness checks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<ContainerStatus>,
}

names! {
    InstanceState {
        Staging = "staging",
        Starting = "starting",
        /// Without health checks, or before their first result.
        Running = "running",
        Healthy = "healthy",
        Unhealthy = "unhealthy",
        Stopping = "stopping",
        Unreachable = "unreachable",
    }
}

/// A container in an instance of a pod.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ContainerStatus {
    pub name: String,
    #[cfg_attr(test, schemars(with = "String"))]
    pub state: TaskState,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// The last result of its health check.
    pub healthy: Option<bool>,
    /// Why its task has ended.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AddressList {
    pub apps: BTreeMap<String, Addresses>,
    /// Whether only apps with a label for it are public.
    #[serde(default)]
    pub is_labelled: bool,
    /// Whether the cluster has `mesoform_host_ports=cluster`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guards_host_ports: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Addresses {
    /// At the load balancers.
    pub urls: Vec<String>,
    /// In DNS.
    pub names: Vec<String>,
    /// About labels without effect.
    pub warnings: Vec<String>,
    /// Whether the app has no route, and its host ports answer only the cluster.
    pub private: bool,
    /// Who can reach the app, for people.
    pub access: String,
    /// How an app without a URL gets one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url_hint: Option<String>,
}

/// Both lists begin with the current version.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct VersionList {
    pub versions: Vec<String>,
    #[serde(default)]
    pub history: Vec<Version>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Version {
    pub version: String,
    pub outcome: VersionOutcome,
    /// The fields that differ from the version before; null for the oldest one.
    pub changed: Option<Vec<String>>,
    /// Its release has failed, and the app has returned to the version before.
    #[serde(default, rename = "isUndone", skip_serializing_if = "std::ops::Not::not")]
    pub is_undone: bool,
    #[serde(flatten)]
    pub source: ReleaseSource,
}

names! {
    /// Whether a version has worked. It is unknown if an earlier release has deployed it.
    VersionOutcome {
        /// It has reached its goal, and its configuration has had a ready instance.
        Ready = "ready",
        /// It has reached its goal without any instance.
        Untested = "untested",
        NeverReady = "neverReady",
    }
}

impl VersionOutcome {
    pub fn counts_as_ready(self) -> bool {
        matches!(self, Self::Ready | Self::Unknown)
    }
}

/// Why each app waits in the first moment after its deployment.
pub const NO_OFFER_YET: &str = "no agent has made an offer yet";
