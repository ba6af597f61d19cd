//! The messages between a follower and the leading scheduler: JSON over HTTP with mutual TLS.
//!
//! A follower posts a [`Poll`] with the position of its table. The leader answers with an update as
//! soon as its own table differs, and after [`Report::poll_time`] at the latest. Other schedulers answer
//! with the status 503 and [`NotLeading`].

use crate::Position;
use crate::changes::Changes;
use crate::interfaces::MAX_ADDRESSES;
use crate::traffic::Traffic;
use mesoform_api::monitoring::Problem;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The path of a [`Poll`].
pub const POLL_PATH: &str = "/mesoform/endpoints";
/// The path of a [`Report`] that cannot wait for the next poll.
pub const REPORT_PATH: &str = "/mesoform/endpoints/report";
/// The limits of [`Report::poll_time`]. The upper one lets all hosts find a new leader while it is learning.
pub const POLL_TIME: Duration = Duration::from_secs(2);
const MAX_POLL_TIME: Duration = Duration::from_secs(20);
const POLL_TIME_PER_HOST: Duration = Duration::from_millis(2);
const MAX_ANNOUNCEMENT_BYTES: usize = 512;

/// Asks for the changes after `position`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Poll {
    pub position: Position,
    pub report: Report,
    /// Whether the answer may have `Content-Encoding: gzip`.
    #[serde(default)]
    pub accepts_gzip: bool,
}

/// What a follower tells the leader. Its role and the name of its host are in its certificate.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// A random number for each process. While a balancer restarts, its host has two.
    pub process: u64,
    /// The name or address of the host.
    pub address: String,
    /// See [`crate::Host::services`].
    pub services: BTreeMap<String, u16>,
    pub acknowledgement: Option<Acknowledgement>,
    /// `None`: the follower has an older version.
    pub traffic: Option<Traffic>,
    /// Where a balancer serves its [access log](crate::access_log).
    pub api_port: Option<u16>,
    /// See [`crate::Host::sources`]. `None`: the follower does not know them.
    pub sources: Option<BTreeSet<IpAddr>>,
    /// See [`crate::Host::is_leaving`].
    #[serde(default)]
    pub is_leaving: bool,
    /// The host is shutting down in an orderly way. All schedulers get this report, since the leader may be there.
    #[serde(default)]
    pub is_shutting_down: bool,
    #[serde(default)]
    pub host: crate::HostFacts,
    /// For older schedulers: the follower's first own problem, as `cause; cure`.
    pub problem: Option<String>,
    /// Whether `findings` contains `problem`. False for older followers.
    #[serde(default)]
    pub has_typed_findings: bool,
    /// The number of hosts in the follower's table; 0 from balancers, whose silence must be noticed soon.
    #[serde(default)]
    pub known_hosts: u32,
    /// What the follower has measured on its host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Problem>,
    /// An agent's containers whose [names](crate::Instance::names) the table lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<ContainerFacts>,
}

impl Report {
    /// How long the leader holds a poll while nothing changes. It grows with the cluster, so that idle followers
    /// do not keep the leader busy.
    pub fn poll_time(&self) -> Duration {
        (POLL_TIME_PER_HOST * self.known_hosts).clamp(POLL_TIME, MAX_POLL_TIME)
    }

    /// Every host receives what a follower announces, so its size is limited.
    pub fn is_too_large(&self) -> bool {
        let services: usize = self.services.keys().map(|name| name.len() + size_of::<u16>()).sum();
        self.address.len() + services > MAX_ANNOUNCEMENT_BYTES
            || self.sources.as_ref().is_some_and(|all| all.len() > MAX_ADDRESSES)
    }
}

/// A balancer's or an agent's statement that it routes by the table at `position`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub position: Position,
    /// The tasks that are not servable in this table, but still have requests or connections.
    pub busy: BTreeSet<Arc<str>>,
}

/// The answer to a [`Poll`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Update {
    /// The position to which `steps` apply. `None`: they are a snapshot.
    pub from: Option<Position>,
    pub to: Position,
    pub steps: Vec<Arc<Changes>>,
    /// The leader is new, and may not know all hosts and results of health checks yet.
    pub is_learning: bool,
}

/// The answer of a scheduler that does not lead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotLeading {
    pub message: String,
    /// `host:port` of the leader's API, if it is known.
    pub leader: Option<String>,
}

/// What the engine has chosen for a container. Its successors get the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerFacts {
    pub task_id: String,
    pub host_name: String,
    /// That of its image in the registry.
    pub digest: Option<String>,
}

impl ContainerFacts {
    pub const MAX_PER_REPORT: usize = 32;
}
