//! Adds what the hosts and the leading scheduler have found, judged by the same rules as the alerts.

use super::discovery::own_problems;
use super::{Health, HealthProblem, Views};
use crate::report::{HostReport, Reports, View};
use crate::{ClusterSpec, Service};
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_api::tokens::JOIN_TOKEN;
use mesoform_problems::{explains, judge, lacks_leader, rules};

impl Health {
    pub(super) fn check_findings(&mut self, spec: &ClusterSpec, reports: &Reports, views: &Views) {
        // `up` only warns about these.
        self.warnings
            .retain(|warning| ![Kind::BalancerReport, Kind::DnsReport].contains(&warning.kind));
        // SSH may still reach a host that cannot connect to the others.
        let is_lost = |host: &str| {
            let report = reports.get(host).and_then(|report| report.as_ref().ok());
            // Commands leave out a joined agent whose machine is gone. The leader reports it if it has volumes.
            let is_left_out =
                !spec.options.joining.networks.is_empty() && spec.host(host).is_none();
            views.unreachable.contains(&host)
                || is_left_out
                || report.is_some_and(|report| !report.failed_connections.is_empty())
        };
        let mut findings = of_leader(spec, views, is_lost);
        for (host, report) in reports {
            let Ok(report) = report else {
                // It explains why other hosts do not reach it.
                findings.push(Problem::new(Kind::Host, "", "", "").on_host(host));
                continue;
            };
            let has_full_disk = views.with_full_agent_disk.contains(&host.as_str());
            let own = of_host(host, report, has_full_disk).into_iter();
            let own = own.map(|finding| with_inventory_names(spec, finding));
            findings.extend(own.filter_map(|finding| without_removed_peers(spec, finding)));
        }
        findings.extend(last_warnings_of_lost_hosts(spec, views, &findings));
        for found in judge(findings).problems {
            if found.kind == Kind::Host {
                self.explain_lost_host(&found);
                continue;
            }
            // These entries stay, since they say what the host's services answer.
            for effect in self.problems.iter_mut().filter(|effect| effect.host == found.host) {
                if explains(&found, effect.kind) {
                    effect.kind = found.kind;
                }
            }
            self.explain_broken_path(&found);
            // The report of the service itself is newer, and says more.
            if found.replaces.is_none() && !lacks_leader(&found) {
                self.add(found);
            }
        }
    }

    /// Gives the effects of a broken path the kind of its alert. These are the failed connections between its hosts.
    /// If the alert is about a voter, an agent that cannot reach the leading master over this path is an effect, too.
    fn explain_broken_path(&mut self, found: &Problem) {
        if found.warning || found.peers.is_empty() {
            return;
        }
        let is_end = |host: &Option<String>| {
            *host == found.host || host.as_ref().is_some_and(|host| found.peers.contains(host))
        };
        for same in self.problems.iter_mut().filter(|problem| is_end(&problem.host)) {
            let lacks_master = same.kind == Kind::Agent
                && !same.stopped
                && is_end(&self.leading_master)
                && self.leading_master != same.host;
            if same.kind == Kind::Host || lacks_master && found.kind == Kind::Voter {
                same.kind = found.kind;
            }
        }
    }

    /// Drops the problems of its services and of the agents and voters whose leader it has, and adds its apps, which only the leader knows.
    fn explain_lost_host(&mut self, lost: &Problem) {
        let is_effect =
            |problem: &HealthProblem| !problem.permanent && explains(lost, problem.kind);
        let follows = |problem: &HealthProblem| match problem.kind {
            _ if problem.stopped => false,
            Kind::Agent => self.leading_master == lost.host,
            Kind::Voter => self.quorum_leader == lost.host,
            _ => false,
        };
        let is_there = |problem: &HealthProblem| problem.host == lost.host || follows(problem);
        self.problems.retain(|problem| !(is_there(problem) && is_effect(problem)));
        match self.problems.iter_mut().find(|problem| problem.host == lost.host) {
            Some(own) if !lost.apps.is_empty() => {
                own.message += &format!(" (this affects {})", lost.apps.join(", "));
            }
            None if !lost.cure.is_empty() => self.add(lost.clone()),
            _ => {}
        }
    }

    /// A changed address explains the other problems of its host, so it replaces them.
    pub(super) fn check_addresses(&mut self, spec: &ClusterSpec, reports: &Reports) {
        for host in &spec.hosts {
            let missing = reports.get(&host.name).and_then(|it| it.as_ref().ok()?.missing_address);
            // Behind NAT, a host never has its address.
            let Some(old) =
                missing.filter(|it| !self.is_healthy() && host.address.parse() != Ok(*it))
            else {
                continue;
            };
            self.problems
                .retain(|it| it.permanent || it.host.as_ref().is_some_and(|it| *it != host.name));
            let message = format!("it no longer has the address {old}, which its services use");
            let remedy = format!("`mesoform up` changes them to {}", host.address);
            self.problems.insert(
                0,
                HealthProblem::new(message, &remedy).on_host(&host.name).made_permanent(),
            );
        }
    }
}

/// What no host knows, or no longer reports because it is down.
fn of_leader(spec: &ClusterSpec, views: &Views, is_lost: impl Fn(&str) -> bool) -> Vec<Problem> {
    let all = views.leading_scheduler().into_iter().flat_map(|leader| &leader.problems);
    let counted = |problem: Problem| match problem.kind {
        Kind::Outage | Kind::Responses => Some(problem),
        Kind::Agent if problem.subject == JOIN_TOKEN => Some(problem),
        _ if lacks_leader(&problem) => Some(problem),
        // It has never changed the exit code of `status`.
        Kind::Receiver => Some(problem.into_warning()),
        Kind::Host | Kind::Memory => is_lost(problem.host.as_deref()?).then_some(problem),
        _ => None,
    };
    all.map(|problem| with_inventory_names(spec, problem.clone())).filter_map(counted).collect()
}

/// The leader keeps the warnings of a host that it has lost. If SSH still reaches the host, its own ones are newer.
fn last_warnings_of_lost_hosts(
    spec: &ClusterSpec,
    views: &Views,
    findings: &[Problem],
) -> Vec<Problem> {
    let has_finding = |host: &Option<String>, kind| {
        findings.iter().any(|finding| finding.kind == kind && finding.host == *host)
    };
    let all = views.leading_scheduler().into_iter().flat_map(|leader| &leader.problems);
    all.filter(|problem| problem.warning)
        .map(|warning| with_inventory_names(spec, warning.clone()))
        .filter(|warning| has_finding(&warning.host, Kind::Host))
        .filter(|warning| !has_finding(&warning.host, warning.kind))
        .collect()
}

/// `check_service` has reported a full disk of the agent, with its folder.
fn of_host(host: &str, report: &HostReport, has_full_disk: bool) -> Vec<Problem> {
    let mut findings = Vec::new();
    for (service, view) in
        report.services.iter().filter_map(|(name, found)| Some((name, found.view.as_ref()?)))
    {
        match view {
            View::Quorum(view) => findings.extend(view.findings.iter().cloned()),
            View::Follower(view) => {
                findings.extend(own_problems(*service, view));
                findings.extend(view.findings.iter().cloned());
            }
            View::Agent(view) => {
                // The obstacles are read at this moment. The agent's findings repeat them a little later.
                let obstacles =
                    view.obstacles.iter().filter(|one| !(has_full_disk && one.kind == "disk"));
                findings.extend(
                    obstacles.map(|one| rules::of_obstacle(&one.tasks, &one.kind, &one.reason)),
                );
                let reported = view.status.findings.iter();
                findings.extend(reported.filter(|finding| finding.kind != Kind::Obstacle).cloned());
                if !findings.iter().any(|it| matches!(it.kind, Kind::AgentReport | Kind::Agent)) {
                    let text = view.status.privacy_problem.as_ref();
                    findings.extend(
                        text.map(|text| rules::of_older_service(Kind::AgentReport, "agent", text)),
                    );
                }
            }
            _ => {}
        }
    }
    findings.iter().map(|finding| finding.on_host(host)).collect()
}

/// Services know other hosts by their host names, which may differ from the names in the inventory.
fn with_inventory_names(spec: &ClusterSpec, mut problem: Problem) -> Problem {
    for name in problem.host.iter_mut().chain(&mut problem.peers) {
        if let Some(host) = spec.hosts.iter().find(|host| host.hostname == *name) {
            name.clone_from(&host.name);
        }
    }
    problem
}

/// A host that has left the inventory may keep its lease, and so its tunnels, for a day.
fn without_removed_peers(spec: &ClusterSpec, mut finding: Problem) -> Option<Problem> {
    let had_peers = !finding.peers.is_empty();
    finding.peers.retain(|peer| spec.hosts.iter().any(|host| host.name == *peer));
    (!had_peers || !finding.peers.is_empty()).then_some(finding)
}

impl From<Problem> for HealthProblem {
    fn from(problem: Problem) -> Self {
        // `Problem::on_host` has put the host in front of the cause. Here it is a field.
        let prefix = problem.host.as_ref().map(|host| format!("{host}: ")).unwrap_or_default();
        let message = problem.cause.strip_prefix(&prefix).unwrap_or(&problem.cause);
        let service = match problem.kind {
            Kind::Obstacle | Kind::AgentReport => Some(Service::Agent),
            Kind::Agent if problem.host.is_some() => Some(Service::Agent),
            Kind::BalancerReport => Some(Service::Balancer),
            Kind::DnsReport => Some(Service::Dns),
            Kind::OverlayService
            | Kind::Tunnel
            | Kind::TunnelFilter
            | Kind::TunnelMtu
            | Kind::TunnelPlain => Some(Service::Overlay),
            _ => None,
        };
        Self {
            kind: problem.kind,
            service,
            is_past: problem.happened.is_some(),
            permanent: !problem.warning,
            host: problem.host.clone(),
            ..Self::new(message, &problem.cure)
        }
    }
}
