//! The state of a host's services: the output of `mesoform report`, which runs over the SSH
//! connection. So the operator's machine needs no access to other ports.
//!
//! The quorum is the bundled key-value store, and a voter is one of its Raft servers.

mod certificate;
mod drained;
mod etcd;
mod faults;
mod invalid_apps;
mod renewal;
mod store;

pub use certificate::{CA, CertificateView};
pub use drained::{ForeignTasks, drained_hosts, foreign_tasks};
pub use etcd::{EtcdMember, EtcdView};
pub use faults::{CrashLoop, FailedConnection, Obstacle};
pub use invalid_apps::invalid_app_notes;
pub use mesoform_api::apps::AppProblem;
pub use mesoform_api::jobs::JobProblem;
pub use mesoform_api::status::{
    AgentEntry, AgentStatus, DrainedHost, FencedEntry, FrameworkEntry, InvalidApp, Leader,
    MasterStatus, SchedulerStatus, UnusedVolume, WaitingApp,
};
pub use mesoform_endpoints::FeedStatus;
pub use renewal::RenewalView;
pub use store::store_notes;

use crate::member_list::RaftMember;
use crate::{RunError, Service};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The status text of a service whose process has failed. Released versions send this text, too.
pub const RESTART_PENDING: &str = "it failed, and systemd will restart it";

/// The reports of the hosts, or the errors of hosts without a report.
pub type Reports = BTreeMap<String, Result<HostReport, RunError>>;

/// All services of one host. During an upgrade, hosts may have different versions: unknown fields
/// are ignored, and missing ones are empty.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HostReport {
    /// Version of the reporting binary.
    pub version: String,
    pub arch: String,
    pub services: BTreeMap<Service, ServiceReport>,
    /// Used only between host and operator; see [`Self::for_sending`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub more_services: BTreeMap<Service, ServiceReport>,
    /// Certificates of the services and of the root CA.
    pub certificates: Vec<CertificateView>,
    /// Set if services on this host use an external etcd.
    pub etcd: Option<EtcdView>,
    /// Result of the last automatic renewal of certificates.
    pub renewal: Option<RenewalView>,
    /// Folders with old voter data, from before a new quorum started. Only the operator deletes
    /// them. `kept` is the name in JSON.
    #[serde(rename = "kept")]
    pub old_data_dirs: Vec<PathBuf>,
    /// The host's voter ran before, is stopped, and has lost its data.
    pub voter_lost: bool,
    /// The binary of the services was built without optimisation.
    pub unoptimised: bool,
    /// Only with `--diagnose`.
    pub failed_connections: Vec<FailedConnection>,
    /// The address in the settings of its services, if none of its interfaces has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_address: Option<std::net::IpAddr>,
}

impl HostReport {
    /// Moves the services that the released command lines do not know to a field that they ignore.
    #[must_use]
    pub fn for_sending(mut self) -> Self {
        (self.services, self.more_services) =
            self.services.into_iter().partition(|(service, _)| service.is_core());
        self
    }

    /// Reverts [`Self::for_sending`].
    #[must_use]
    pub fn received(mut self) -> Self {
        self.services.append(&mut self.more_services);
        self
    }

    /// The voter's state, if it answered.
    pub fn quorum(&self) -> Option<&QuorumView> {
        match self.services.get(&Service::Quorum)?.view.as_ref()? {
            View::Quorum(view) => Some(view),
            _ => None,
        }
    }
}

/// What the voters report, by host.
pub fn quorum_views(reports: &Reports) -> impl Iterator<Item = (&String, &QuorumView)> {
    reports.iter().filter_map(|(host, report)| Some((host, report.as_ref().ok()?.quorum()?)))
}

/// Apps without enough instances, as reported by the leading scheduler.
pub fn waiting_apps(reports: &Reports) -> impl Iterator<Item = &WaitingApp> {
    let services = reports.values().flatten().flat_map(|report| report.services.values());
    let views = services.filter_map(|service| match service.view.as_ref()? {
        View::Scheduler(view) if view.leading => Some(&view.waiting),
        _ => None,
    });
    views.flatten()
}

/// The state of a service, from systemd and from the service itself.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceReport {
    /// `ActiveState` of systemd; empty if systemd does not know the service.
    pub active: String,
    /// Status text of the service.
    pub status: String,
    pub view: Option<View>,
    /// The query for `view` failed with this error.
    pub error: Option<String>,
    /// The full chain of causes of `error`.
    pub detail: Option<String>,
    /// The service did not answer in time. It may hang.
    pub timed_out: bool,
    /// `error` is not a connection failure: the service's response was invalid, or the settings for
    /// the query are invalid.
    pub unreadable: bool,
    /// The folder with the data of an agent, if its disk is full.
    pub full_disk: Option<PathBuf>,
    /// The settings file, which supplied the address for the query, has changed since the service
    /// started.
    pub outdated: bool,
    pub crash_loop: Option<CrashLoop>,
}

impl ServiceReport {
    /// Also true if systemd does not know the service, in which case only its response shows its state.
    pub fn is_up(&self) -> bool {
        matches!(self.active.as_str(), "active" | "")
    }

    /// The service runs, but does not answer, because it still listens on its old address.
    pub fn is_on_old_address(&self) -> bool {
        self.is_up() && self.view.is_none() && self.outdated && !self.unreadable
    }
}

/// The cluster as a service sees it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "service", rename_all = "lowercase")]
#[allow(clippy::large_enum_variant, reason = "a host has only a few views")]
pub enum View {
    Quorum(QuorumView),
    Master(MasterStatus),
    Scheduler(SchedulerStatus),
    Agent(AgentView),
    /// DNS or balancer.
    Follower(FeedStatus),
    /// The overlay service reports only to systemd.
    Overlay,
}

/// The state that one voter reports.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct QuorumView {
    pub member_id: u64,
    /// 0 if no leader is known.
    pub leader_id: u64,
    pub term: u64,
    /// Revision of the store.
    pub revision: i64,
    /// Index of the last entry in its log; 0 if it has no data.
    pub raft_index: u64,
    /// Bytes on disk.
    pub db_size: i64,
    /// Bytes of `db_size` that are in use; 0 if unknown.
    pub db_size_in_use: i64,
    /// Names of all members.
    pub members: Vec<String>,
    /// Ids and states of all members. `roster` is the name in JSON.
    #[serde(rename = "roster")]
    pub raft_members: Vec<RaftMember>,
    /// Whether this server is a Raft learner, which replicates the data without voting.
    pub learner: bool,
    /// Index of the last applied log entry.
    pub applied: u64,
    /// 0 if the voter does not belong to a quorum yet.
    pub cluster_id: u64,
    /// The version of the on-disk format that all voters support; 0 if the voter's version does not
    /// report it.
    #[serde(rename = "level")]
    pub format_level: u32,
    /// The newest format level that this voter supports.
    #[serde(rename = "newest_level")]
    pub newest_format_level: u32,
    /// Ids of voters whose disks are nearly full, as far as known.
    #[serde(rename = "full")]
    pub full_disk_voters: Vec<u64>,
    /// Data folder of the voter.
    pub data_dir: Option<PathBuf>,
    /// Warnings about its disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<mesoform_api::monitoring::Problem>,
}

impl QuorumView {
    /// Whether the voter knows an active leader. Followers still report a leader after that leader
    /// has lost its majority and stepped down. So the leader's own view in `all` (the views of all
    /// voters) is checked as well.
    pub fn has_active_leader<'v>(&self, mut all: impl Iterator<Item = &'v Self>) -> bool {
        self.leader_id != 0
            && !all.any(|view| view.member_id == self.leader_id && view.leader_id != view.member_id)
    }
}

/// The status of an agent, and which tasks it cannot start.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentView {
    #[serde(flatten)]
    pub status: AgentStatus,
    /// The agent has found no container engine. `mesoform report --diagnose` adds this field.
    pub lacks_engine: bool,
    /// `mesoform report --diagnose` adds this field.
    pub obstacles: Vec<Obstacle>,
}
