//! The problems of the cluster, its past events, its certificates, and the load of its hosts and apps.

use crate::Timestamp;
pub use crate::problem_kind::Kind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The secret with the URLs that get each beginning and end of a problem.
pub const WEBHOOK_SECRET: &str = "mesoform/webhook";
/// The secret with the URLs that the leading scheduler calls each minute.
pub const HEARTBEAT_SECRET: &str = "mesoform/heartbeat";

/// Something that needs the operator. `kind` and `subject` identify it while its cause changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Problem {
    pub kind: Kind,
    /// The app, job or host; empty for the whole cluster.
    pub subject: String,
    pub cause: String,
    pub cure: String,
    /// An early warning: nothing fails yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
    /// The host that has the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// For a fault of the network: the hosts that `host` does not reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<String>,
    /// The first of the apps that it affects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<String>,
    /// The kind of the problem of the same host that this one explains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<Kind>,
    /// Set for something that is over, such as a repair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub happened: Option<Timestamp>,
}

impl Problem {
    /// Of `peers`, and of `apps`.
    const MAX_NAMES: usize = 20;

    /// Tasks can choose a part of the texts, so these become one line of limited length.
    pub fn new(kind: Kind, subject: &str, cause: impl AsRef<str>, cure: impl AsRef<str>) -> Self {
        Self {
            kind,
            subject: subject.to_owned(),
            cause: excerpt(cause.as_ref()),
            cure: excerpt(cure.as_ref()),
            warning: false,
            host: None,
            peers: Vec::new(),
            apps: Vec::new(),
            replaces: None,
            happened: None,
        }
    }

    #[must_use]
    pub fn into_warning(self) -> Self {
        Self { warning: true, ..self }
    }

    #[must_use]
    pub fn with_apps(self, apps: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self { apps: Self::names(apps), ..self }
    }

    #[must_use]
    pub fn with_peers(self, hosts: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self { peers: Self::names(hosts), ..self }
    }

    /// Makes this a warning about something that is over. It is sent once for each new `time`.
    #[must_use]
    pub fn happened_at(self, time: Timestamp) -> Self {
        Self { happened: Some(time), warning: true, ..self }
    }

    fn names(all: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<String> {
        all.into_iter().take(Self::MAX_NAMES).map(|name| excerpt(name.as_ref())).collect()
    }

    /// Makes the finding of a host a problem of the cluster.
    #[must_use]
    pub fn on_host(&self, host: &str) -> Self {
        // All balancers may find the same one.
        if self.kind == Kind::Responses {
            return Self::new(self.kind, &excerpt(&self.subject), &self.cause, &self.cure)
                .into_warning();
        }
        let subject = excerpt(&format!("{host} {}", self.subject));
        let problem = Self::new(self.kind, &subject, format!("{host}: {}", self.cause), &self.cure);
        Self {
            warning: self.warning,
            host: Some(host.to_owned()),
            replaces: self.replaces,
            happened: self.happened,
            ..problem.with_apps(&self.apps).with_peers(&self.peers)
        }
    }
}

/// Text of an app or a host as part of a message: on one line, and of limited length.
pub fn excerpt(text: &str) -> String {
    const MAX_CHARS: usize = 500;
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let end = if line.chars().count() > MAX_CHARS { "…" } else { "" };
    line.chars().take(MAX_CHARS).chain(end.chars()).collect()
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CurrentProblem {
    #[serde(flatten)]
    pub problem: Problem,
    pub since: Timestamp,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ProblemList {
    pub problems: Vec<CurrentProblem>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<CurrentProblem>,
    pub receivers: Vec<ReceiverStatus>,
}

/// A URL for notifications or heartbeats.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ReceiverStatus {
    /// Its kind and host. The rest of the URL is secret.
    pub name: String,
    /// Why the last call has failed.
    pub error: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PastEvent {
    pub timestamp: Timestamp,
    /// `deployment`, `change`, `failure`, `problem` or `join`.
    pub kind: String,
    /// The first 50 of the apps that it concerns.
    pub apps: Vec<String>,
    pub message: String,
    /// The user or token that has asked for it; null for the cluster itself.
    pub author: Option<String>,
    pub deployment: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<crate::releases::ReleaseEvent>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PastEventList {
    /// Oldest first.
    pub events: Vec<PastEvent>,
}

/// What is really in use. The disk of an app is that of its persistent volumes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Load {
    pub cpus: f64,
    /// Without the page cache.
    pub memory_bytes: u64,
    pub disk_bytes: u64,
}

impl std::ops::AddAssign for Load {
    fn add_assign(&mut self, other: Self) {
        self.cpus += other.cpus;
        self.memory_bytes = self.memory_bytes.saturating_add(other.memory_bytes);
        self.disk_bytes = self.disk_bytes.saturating_add(other.disk_bytes);
    }
}

/// Five minutes from `time` on, with the mean of the CPUs, and the peaks of memory and disk.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LoadPoint {
    pub time: Timestamp,
    pub load: Load,
}

/// The sums of all agents that have answered.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LoadReport {
    /// Of the last ten seconds; null before the first measurement.
    pub now: Option<Load>,
    pub capacity: Load,
    /// The last day, as far as the agents have run. Oldest first.
    pub day: Vec<LoadPoint>,
    /// The hosts whose agents have not answered.
    pub missing: Vec<String>,
    /// The parts of `now`, by host.
    #[serde(default)]
    pub hosts: BTreeMap<String, HostLoad>,
    /// Without the parameter `app`: what all instances of each app use, by its id.
    #[serde(default)]
    pub apps: BTreeMap<String, Load>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct HostLoad {
    pub now: Load,
    pub capacity: Load,
}

/// The certificate for a host name, at one load balancer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Certificate {
    pub name: String,
    pub balancer: String,
    /// False if it is from `mesoform_balancer_certificates`.
    pub is_acme: bool,
    /// Null until the CA has issued it.
    pub expires_at: Option<Timestamp>,
    /// Why the last order has failed.
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CertificateList {
    pub certificates: Vec<Certificate>,
    /// One for each load balancer without an answer.
    pub notices: Vec<String>,
}
