//! Determines the state of a cluster from the reports of its hosts. Does no IO.
//!
//! The quorum is the bundled key-value store, and a voter is one of its Raft servers.

mod apps;
mod baseline;
mod certificates;
mod clocks;
mod competing_quorums;
mod crash_loops;
mod discovery;
mod disks;
mod engines;
mod etcd;
mod findings;
mod leaders;
mod lost;
mod masters;
mod members;
mod partitions;
mod privacy;
mod unfinished;

pub(crate) use baseline::HealthBaseline;
pub(crate) use competing_quorums::{CompetingQuorums, competing_quorums};
pub use etcd::etcd_members;
pub use lost::AllVoterDataLost;
pub(crate) use unfinished::InspectedHost;

use crate::report::{
    AgentView, HostReport, MasterStatus, QuorumView, RESTART_PENDING, Reports, SchedulerStatus,
    ServiceReport, View, invalid_app_notes, store_notes,
};
use crate::{ClusterSpec, HostSpec, RunError, Service};
use mesoform_api::monitoring::{Kind, Problem, excerpt};
use mesoform_problems::name_cluster;
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt;

/// A problem and its suggested fix. The `serde` names are the keys in the JSON output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HealthProblem {
    /// The same as in the alerts.
    pub kind: Kind,
    /// Set if the problem affects one host.
    pub host: Option<String>,
    /// Set if the problem affects one service.
    pub service: Option<Service>,
    #[serde(rename = "what")]
    pub message: String,
    /// What the operator can do.
    #[serde(rename = "cure")]
    pub remedy: String,
    /// Waiting does not solve the problem.
    #[serde(rename = "lasting")]
    pub permanent: bool,
    /// The only problem is that the service was stopped.
    #[serde(skip)]
    pub stopped: bool,
    /// It is over, and only reported.
    #[serde(skip)]
    pub is_past: bool,
    /// Only an operator with the key of the root CA can follow the remedy.
    #[serde(skip)]
    pub needs_ca_key: bool,
}

impl HealthProblem {
    /// Creates a transient, cluster-wide problem. The builder methods below set its host or
    /// service, or make it permanent.
    pub fn new(message: impl Into<String>, remedy: &str) -> Self {
        let (message, remedy) = (message.into(), remedy.into());
        Self {
            kind: Kind::Cluster,
            host: None,
            service: None,
            message,
            remedy,
            permanent: false,
            stopped: false,
            is_past: false,
            needs_ca_key: false,
        }
    }

    fn on_host(self, name: &str) -> Self {
        let kind = if self.kind == Kind::Cluster { Kind::Host } else { self.kind };
        Self { kind, host: Some(name.to_owned()), ..self }
    }

    fn with_service(self, service: Service) -> Self {
        let kind = match service {
            _ if self.host.is_none() => self.kind,
            Service::Quorum => Kind::Voter,
            Service::Master => Kind::Master,
            Service::Scheduler => Kind::Scheduler,
            Service::Agent => Kind::Agent,
            Service::Balancer => Kind::Balancer,
            Service::Dns => Kind::Dns,
            Service::Overlay => Kind::OverlayService,
        };
        Self { kind, service: Some(service), ..self }
    }

    fn of_kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    fn made_permanent(self) -> Self {
        Self { permanent: true, ..self }
    }
}

/// Error of a host on which mesoform is not installed.
pub(crate) const NOT_INSTALLED: &str = "mesoform is not installed there";

/// The suggested fix if the quorum has no leader, although enough voters can run.
const RESTART_QUORUM: &str = "restart it with `mesoform restart quorum`";

fn is_not_installed(report: &Result<HostReport, RunError>) -> bool {
    matches!(report, Err(RunError::Failed(cause)) if cause == NOT_INSTALLED)
}

/// Combines the messages for several stopped services of a host.
fn stopped_services_message(stopped: &[&HealthProblem], inventories: &[String]) -> String {
    let services: Vec<String> =
        stopped.iter().filter_map(|problem| problem.service).map(|s| s.to_string()).collect();
    let host = stopped.first().and_then(|problem| problem.host.as_deref()).unwrap_or_default();
    format!(
        "{host}: these services are not running: {}; {}; `journalctl -u 'mesoform-*'` there shows why \
         they stopped",
        services.join(", "),
        name_cluster("`mesoform up` starts them", inventories)
    )
}

impl fmt::Display for HealthProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(host) = &self.host {
            write!(f, "{host}: ")?;
        }
        write!(f, "{}; {}", self.message, self.remedy)
    }
}

/// State of the whole cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Default)]
pub struct Health {
    /// The host of the quorum's leader. With an external etcd, the URL of its leader.
    pub quorum_leader: Option<String>,
    /// Number of voters that know an active leader.
    pub voters_ready: usize,
    pub leading_master: Option<String>,
    pub leading_scheduler: Option<String>,
    /// Whether the leading scheduler is connected to a master.
    pub scheduler_connected: bool,
    pub agents_registered: usize,
    /// Number of agents in the inventory.
    pub agents_wanted: usize,
    /// Current problems. Their key in the JSON output is `ailments`.
    #[serde(rename = "ailments")]
    pub problems: Vec<HealthProblem>,
    /// Problems that will occur if nothing is done.
    pub warnings: Vec<HealthProblem>,
    /// Remarks that need no action yet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The ids of the apps whose ports answer everyone, for people.
    #[serde(skip)]
    pub public_apps: Option<String>,
    #[serde(skip)]
    pub lacks_safeguards: bool,
    /// The framework id of the leading scheduler, which is new in an empty quorum, and the number of its apps.
    #[serde(skip)]
    pub stored_apps: Option<(String, usize)>,
    /// See [`Self::name_cluster`].
    #[serde(skip)]
    pub inventories: Vec<String>,
}

impl Health {
    pub fn is_healthy(&self) -> bool {
        self.problems.is_empty()
    }

    /// Adds the operator's options `-i` to the commands in all remedies.
    pub fn name_cluster(&mut self, inventories: &[String]) {
        for problem in self.problems.iter_mut().chain(&mut self.warnings) {
            problem.remedy = name_cluster(&problem.remedy, inventories);
        }
        self.inventories = inventories.to_vec();
    }

    fn add(&mut self, found: Problem) {
        let list = if found.warning { &mut self.warnings } else { &mut self.problems };
        list.push(found.into());
    }

    /// Messages for the operator. Several stopped services of a host are combined.
    pub fn messages(&self) -> Vec<String> {
        let stopped = |host: &Option<String>| -> Vec<&HealthProblem> {
            self.problems
                .iter()
                .filter(|problem| problem.stopped && problem.host == *host)
                .collect()
        };
        let mut lines: Vec<String> = Vec::new();
        for problem in &self.problems {
            let line = match &stopped(&problem.host)[..] {
                several @ [_, _, ..] if problem.stopped => {
                    stopped_services_message(several, &self.inventories)
                }
                _ => problem.to_string(),
            };
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        lines
    }

    /// The state of the services, which `up` and `restart` wait for.
    pub fn of(spec: &ClusterSpec, reports: &Reports) -> Self {
        let mut health = Self {
            notes: [invalid_app_notes(reports), store_notes(reports)].concat(),
            ..Self::default()
        };
        if !reports.is_empty() && reports.values().all(is_not_installed) {
            let message = "mesoform is not installed on any of these hosts";
            health.problems.push(HealthProblem::new(message, "`mesoform up` creates the cluster"));
            return health;
        }
        for host in &spec.hosts {
            match reports.get(&host.name) {
                Some(Ok(report)) => health.check_host(host, report),
                Some(report) if is_not_installed(report) => {
                    let problem = HealthProblem::new(NOT_INSTALLED, "`mesoform up` installs it");
                    health.problems.push(problem.on_host(&host.name));
                }
                Some(Err(cause)) => {
                    let remedy = "repair the host, then run `mesoform up`";
                    let problem = HealthProblem::new(cause.to_string(), remedy);
                    health.problems.push(problem.on_host(&host.name));
                }
                // Excluded by --limit.
                None => {}
            }
        }
        let views = Views::of(reports);
        health.stored_apps =
            views.leading_scheduler().and_then(|it| it.framework_id.clone().zip(it.apps));
        health.check_quorum(spec, &views);
        health.check_full_voter_disks(&views);
        health.check_competing_quorums(&views);
        health.check_members(spec, &views);
        health.check_cut_off_voters(spec, &views);
        health.check_etcd(spec, reports);
        health.check_masters(spec, &views);
        health.check_schedulers(spec, &views);
        health.check_discovery(spec, reports, &views);
        health
    }

    /// Adds the problems that only `status` reports. `up` and `restart` are how operators repair a
    /// cluster, so they must not wait for apps, container engines or the network.
    #[must_use]
    pub fn with_diagnosis(mut self, spec: &ClusterSpec, reports: &Reports) -> Self {
        let views = Views::of(reports);
        self.check_crash_loops(reports);
        self.check_connections(spec, reports);
        self.check_standbys(spec, &views);
        self.check_engines(spec, &views);
        self.check_privacy(&views);
        self.check_findings(spec, reports, &views);
        self.check_addresses(spec, reports);
        self
    }

    /// Adds the problems of apps, pods and jobs, which `status --services` leaves out.
    #[must_use]
    pub fn with_apps(mut self, reports: &Reports) -> Self {
        self.check_apps(&Views::of(reports));
        self
    }

    fn check_host(&mut self, host: &HostSpec, report: &HostReport) {
        for service in &host.services {
            match report.services.get(service) {
                None => {
                    let message = format!("the {service} is not installed");
                    let problem = HealthProblem::new(message, "run `mesoform up`");
                    let problem = problem.on_host(&host.name).with_service(*service);
                    match service {
                        // A cluster of an older version has no DNS, and works without it.
                        Service::Dns => self.warnings.push(problem),
                        _ => self.problems.push(problem),
                    }
                }
                Some(found) => self.check_service(host, *service, found),
            }
        }
    }

    fn check_service(&mut self, host: &HostSpec, service: Service, found: &ServiceReport) {
        let problem = |message: String, remedy: &str| {
            HealthProblem::new(message, remedy).on_host(&host.name).with_service(service)
        };
        let logs = format!("see `journalctl -u {}` there", service.unit());
        let is_up = found.is_up();
        if found.active == "inactive" {
            let remedy = format!(
                "`mesoform up` starts it; `journalctl -u {}` there shows why it stopped",
                service.unit()
            );
            let problem = problem(format!("the {service} is not running"), &remedy);
            return self.problems.push(HealthProblem { stopped: true, ..problem });
        }
        if let Some(dir) = &found.full_disk {
            return self.report_full_agent_disk(host, dir);
        }
        if let Some(crashes) = found.crash_loop.as_ref().filter(|_| !is_up || found.view.is_none())
        {
            return self.problems.push(crash_loops::problem(&host.name, service, crashes));
        }
        if found.status == RESTART_PENDING {
            let message = format!("the {service} has crashed, and systemd will restart it");
            return self.problems.push(problem(message, &logs));
        }
        if found.is_on_old_address() {
            let message = format!(
                "the {service} still runs with the settings from before the last `mesoform up`, \
                 which did not restart it; its state is unknown, since its new address does not \
                 answer"
            );
            let remedy =
                "`mesoform up` restarts it, after the reason for the last failure is fixed";
            return self.problems.push(problem(message, remedy));
        }
        if found.active == "activating" {
            let status_text = match found.status.as_str() {
                "" => String::new(),
                status => format!(": {status}"),
            };
            let remedy = format!("wait; if it does not start, {logs}");
            let message = format!("the {service} is starting{status_text}");
            return self.problems.push(problem(message, &remedy));
        }
        let message = match (&found.error, found.status.as_str()) {
            (None, _) if is_up => return,
            (Some(error), _) if is_up && found.unreadable => {
                format!("the state of the {service} is unknown: {error}")
            }
            (Some(error), _) if is_up => format!("the {service} does not answer: {error}"),
            (_, "") => format!("the {service} is {}", found.active),
            (_, status) => format!("the {service} is {} ({status})", found.active),
        };
        let restart = format!("mesoform restart {service} --limit {}", host.name);
        let remedy = match found.timed_out {
            true => format!("if it hangs, `{restart}` restarts it; {logs}"),
            false => logs,
        };
        self.problems.push(problem(message, &remedy));
    }

    fn check_quorum(&mut self, spec: &ClusterSpec, views: &Views) {
        let all = || views.quorum.iter().map(|(_, view)| *view);
        self.voters_ready = all().filter(|view| view.has_active_leader(all())).count();
        self.quorum_leader = views.quorum_leader().map(str::to_owned);
        let voters = || spec.hosts_with(Service::Quorum).map(|h| h.name.as_str());
        if self.voters_ready > 0 || !voters().any(|host| views.queried.contains(&host)) {
            return;
        }
        // If a voter's state is unknown, `check_service` has already reported that voter.
        if views.with_unknown_state.contains(&Service::Quorum) {
            return;
        }
        if !views.voters_with_lost_data.is_empty() && voters().all(|host| views.has_no_data(host)) {
            // Drop the advice to run `up`, which refuses to start these voters.
            self.problems
                .retain(|problem| problem.service != Some(Service::Quorum) || !problem.stopped);
            let lost = AllVoterDataLost(voters().map(str::to_owned).collect());
            let problem = HealthProblem::new(lost.message(), AllVoterDataLost::REMEDY);
            self.problems.push(problem.with_service(Service::Quorum).made_permanent());
        } else if let Some(problem) = lost::lost_majority(views) {
            self.problems.push(problem.with_service(Service::Quorum));
        } else if !voters().any(|host| views.answered.contains(&host)) {
            let message = "the state of the quorum is unknown: none of its hosts answered";
            self.problems.push(HealthProblem::new(message, "repair these hosts first"));
        } else if let Some(problem) = lost::unreachable_majority(spec, views) {
            self.problems.push(problem.with_service(Service::Quorum));
        } else if !voters().all(|host| views.queried.contains(&host)) {
            let message = "the voters that were asked know no leader: the quorum has no consensus, \
                or they are cut off from the other voters";
            let problem =
                HealthProblem::new(message, "`mesoform status` without --limit shows which");
            self.problems.push(problem.with_service(Service::Quorum));
        } else {
            let message = format!(
                "the quorum has no consensus: no voter knows a leader ({} of {} must run)",
                spec.majority(),
                spec.voters().len()
            );
            let problem = HealthProblem::new(message, RESTART_QUORUM);
            self.problems.push(problem.with_service(Service::Quorum));
        }
    }
}

/// The reports of the services, by host.
#[derive(Default)]
struct Views<'a> {
    /// Hosts that the run has queried; --limit excludes the others.
    queried: Vec<&'a str>,
    /// Hosts that answered.
    answered: Vec<&'a str>,
    /// Hosts that did not answer. Excludes hosts where mesoform is known not to be installed.
    unreachable: Vec<&'a str>,
    /// Services with an instance whose state is unknown, since it still listens on its old address.
    with_unknown_state: BTreeSet<Service>,
    quorum: Vec<(&'a str, &'a QuorumView)>,
    /// Hosts whose voter is stopped and has lost its data.
    voters_with_lost_data: Vec<&'a str>,
    with_full_agent_disk: Vec<&'a str>,
    masters: Vec<(&'a str, &'a MasterStatus)>,
    schedulers: Vec<(&'a str, &'a SchedulerStatus)>,
    agents: Vec<(&'a str, &'a AgentView)>,
}

impl<'a> Views<'a> {
    fn leading_scheduler(&self) -> Option<&'a SchedulerStatus> {
        self.schedulers.iter().map(|(_, view)| *view).find(|view| view.leading)
    }

    /// The host of the quorum's leader. Falls back to the leader that the other voters report, if the
    /// leader itself has not answered.
    fn quorum_leader(&self) -> Option<&'a str> {
        let all = || self.quorum.iter().map(|(_, view)| *view);
        let leads = |(_, view): &&(&str, &QuorumView)| {
            view.leader_id != 0 && view.leader_id == view.member_id
        };
        if let Some(&(host, _)) = self.quorum.iter().find(leads) {
            return Some(host);
        }
        let leader_id = all().find(|view| view.has_active_leader(all()))?.leader_id;
        let member =
            all().flat_map(|view| &view.raft_members).find(|member| member.id == leader_id)?;
        Some(&member.name)
    }

    /// Whether the voter of `host` is known to have no data of a quorum.
    fn has_no_data(&self, host: &str) -> bool {
        let is_empty_voter =
            |(name, view): &(&str, &QuorumView)| *name == host && view.raft_index == 0;
        self.voters_with_lost_data.contains(&host) || self.quorum.iter().any(is_empty_voter)
    }

    fn of(reports: &'a Reports) -> Self {
        let mut views = Self::default();
        for (host, report) in reports {
            views.queried.push(host);
            if report.is_err() && !is_not_installed(report) {
                views.unreachable.push(host);
            }
            let Ok(report) = report else { continue };
            views.answered.push(host);
            let on_old_address =
                report.services.iter().filter(|(_, found)| found.is_on_old_address());
            views.with_unknown_state.extend(on_old_address.map(|(service, _)| *service));
            if report.services.values().any(|found| found.full_disk.is_some()) {
                views.with_full_agent_disk.push(host);
            }
            if report.voter_lost {
                views.voters_with_lost_data.push(host);
            }
            for view in report.services.values().filter_map(|s| s.view.as_ref()) {
                match view {
                    View::Quorum(view) => views.quorum.push((host, view)),
                    View::Master(view) => views.masters.push((host, view)),
                    View::Scheduler(view) => views.schedulers.push((host, view)),
                    View::Agent(view) => views.agents.push((host, view)),
                    View::Follower(_) | View::Overlay => {}
                }
            }
        }
        views
    }
}

#[cfg(test)]
mod tests;
