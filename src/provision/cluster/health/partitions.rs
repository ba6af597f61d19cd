//! Reports hosts and services that run, but are cut off from others. The operator's SSH connection
//! shows nothing of this, and the rest of the cluster continues until the next failure.

use super::{Health, HealthProblem, Views, excerpt};
use crate::report::{FailedConnection, HostReport, Leader, QuorumView, Reports};
use crate::{ClusterSpec, HostSpec, Service};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The failed connections of a host, by the name of the other host.
type Failures<'a> = BTreeMap<&'a str, Vec<&'a FailedConnection>>;

impl Health {
    /// Reports voters that do not follow the leader that the other voters have.
    pub(super) fn check_cut_off_voters(&mut self, spec: &ClusterSpec, views: &Views) {
        let all = || views.quorum.iter().map(|(_, view)| *view);
        let led = all().filter(|view| view.has_active_leader(all()));
        let Some(newest) = led.max_by_key(|view| view.term) else { return };
        // A voter that starts no elections keeps naming the leader of an earlier term.
        let is_cut_off = |view: &QuorumView| {
            !view.has_active_leader(all())
                || (view.cluster_id == newest.cluster_id && view.term < newest.term)
        };
        for host in spec.hosts_with(Service::Quorum) {
            let mut views = views.quorum.iter();
            if !views.any(|(name, view)| *name == host.name && is_cut_off(view))
                || self.has_problem_with(host, Service::Quorum)
            {
                continue;
            }
            let message = "its voter is cut off from the other voters: they have a leader, but it \
                has no contact with that leader, so the quorum tolerates one failure less";
            let remedy = format!(
                "check the network and the firewalls between the voters (port {}); see \
                 `journalctl -u {}` there",
                spec.options.ports.quorum_peer,
                Service::Quorum.unit()
            );
            let problem = HealthProblem::new(message, &remedy).on_host(&host.name);
            self.problems.push(problem.with_service(Service::Quorum));
        }
    }

    /// Reports each pair of hosts with a failed connection once, at the host with more failures.
    pub(super) fn check_connections(&mut self, spec: &ClusterSpec, reports: &Reports) {
        let answers =
            reports.iter().filter_map(|(host, report)| Some((host, report.as_ref().ok()?)));
        let mut hosts: Vec<(&str, Failures)> = answers
            .map(|(host, report)| (host.as_str(), failures(spec, reports, report)))
            .collect();
        hosts.sort_by_key(|(_, failures)| Reverse(failures.len()));
        let mut reported = BTreeSet::new();
        for (host, mut failures) in hosts {
            failures.retain(|other, _| !reported.contains(&(*other, host)));
            reported.extend(failures.keys().map(|other| (host, *other)));
            self.problems.extend(connection_problem(&failures).map(|p| p.on_host(host)));
        }
    }

    /// Reports masters and schedulers that do not know the leader, and so could not replace it.
    pub(super) fn check_standbys(&mut self, spec: &ClusterSpec, views: &Views) {
        let masters = views.masters.iter().map(|(host, view)| (*host, view.leader.as_ref()));
        self.report_standbys(spec, Service::Master, self.leading_master.clone(), masters);
        let schedulers = views.schedulers.iter().map(|(host, view)| (*host, view.leader.as_ref()));
        self.report_standbys(spec, Service::Scheduler, self.leading_scheduler.clone(), schedulers);
    }

    fn report_standbys<'a>(
        &mut self,
        spec: &ClusterSpec,
        service: Service,
        leading_host: Option<String>,
        known_leaders: impl Iterator<Item = (&'a str, Option<&'a Leader>)>,
    ) {
        let find = |name: &str| spec.hosts_with(service).find(|host| host.name == name);
        let Some(leader) = leading_host.as_deref().and_then(find) else { return };
        for (name, known) in known_leaders.filter(|(name, _)| *name != leader.name) {
            let follows = known.is_some_and(|known| known.host == leader.hostname);
            if follows || find(name).is_none_or(|host| self.has_problem_with(host, service)) {
                continue;
            }
            let message = format!(
                "its {service} does not know that {} leads, so it has no contact with the quorum",
                leader.name
            );
            let remedy = format!(
                "wait a few seconds; if the problem remains, see `journalctl -u {}` there",
                service.unit()
            );
            self.problems
                .push(HealthProblem::new(message, &remedy).on_host(name).with_service(service));
        }
    }

    /// Whether a problem of this service, or of its whole host, is already reported.
    fn has_problem_with(&self, host: &HostSpec, service: Service) -> bool {
        self.problems.iter().any(|problem| {
            problem.host.as_ref() == Some(&host.name)
                && problem.service.is_none_or(|other| other == service)
        })
    }
}

/// The failed connections to services that answer on their own hosts. Other services are reported
/// as stopped or unreachable, or are excluded by --limit.
fn failures<'a>(spec: &'a ClusterSpec, reports: &Reports, report: &'a HostReport) -> Failures<'a> {
    let mut failures = Failures::new();
    for failed in &report.failed_connections {
        let is_target =
            |host: &&HostSpec| port(failed).is_some_and(|p| host.at(p) == failed.address);
        let Some(target) = spec.hosts_with(failed.service).find(is_target) else { continue };
        let Some(Ok(target_report)) = reports.get(&target.name) else { continue };
        if target_report.services.get(&failed.service).is_some_and(|found| found.view.is_some()) {
            failures.entry(&target.name).or_default().push(failed);
        }
    }
    failures
}

fn port(failed: &FailedConnection) -> Option<u16> {
    failed.address.rsplit_once(':')?.1.parse().ok()
}

fn connection_problem(failures: &Failures) -> Option<HealthProblem> {
    let all = || failures.values().flatten();
    let cause = excerpt(&all().next()?.cause);
    let hosts: Vec<&str> = failures.keys().copied().collect();
    let ports: BTreeSet<(Service, u16)> =
        all().filter_map(|failed| Some((failed.service, port(failed)?))).collect();
    let ports: Vec<String> =
        ports.iter().map(|(service, port)| format!("{service} port {port}")).collect();
    let message =
        format!("it cannot connect to {} ({}): {cause}", hosts.join(", "), ports.join(", "));
    Some(HealthProblem::new(message, "check the network and the firewalls between these hosts"))
}
