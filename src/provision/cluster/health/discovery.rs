//! Problems of DNS, balancer and overlay.

use super::{Health, HealthProblem, Views, excerpt};
use crate::report::{FeedStatus, View};
use crate::{ClusterSpec, HostSpec, Reports, Service, host_list};
use mesoform_subnets::TunnelStatus;

/// The overlay service begins its status text with this while something is wrong.
const PROBLEM_PREFIX: &str = "problem: ";

impl Health {
    pub(super) fn check_discovery(&mut self, spec: &ClusterSpec, reports: &Reports, views: &Views) {
        // Without such a leader, no service can follow, and other checks name the cause.
        let has_table = views.schedulers.iter().any(|(_, v)| v.leading && v.serves_endpoints);
        for host in &spec.hosts {
            let Some(Ok(report)) = reports.get(&host.name) else { continue };
            let wanted = report.services.iter().filter(|(service, _)| host.runs(**service));
            for (service, found) in wanted.filter(|(_, found)| found.is_up()) {
                match &found.view {
                    Some(View::Follower(status)) => {
                        self.check_follower(host, *service, status, has_table);
                    }
                    Some(View::Overlay) => {
                        self.check_overlay(host, &found.status);
                        self.check_tunnels(spec, reports, host, TunnelStatus::parse(&found.status));
                    }
                    _ => {}
                }
            }
        }
    }

    fn check_follower(
        &mut self,
        host: &HostSpec,
        service: Service,
        status: &FeedStatus,
        has_table: bool,
    ) {
        for warning in &status.warnings {
            self.warnings.push(from_text(host, service, warning));
        }
        if has_table && status.scheduler.is_none() {
            let cause = excerpt(status.error.as_deref().unwrap_or("it is connecting"));
            let message = format!("the {service} gets no changes of apps ({cause})");
            let remedy = "check that this host reaches the port of the schedulers";
            let problem = HealthProblem::new(message, remedy);
            self.problems.push(problem.on_host(&host.name).with_service(service));
        }
    }

    fn check_tunnels(
        &mut self,
        spec: &ClusterSpec,
        reports: &Reports,
        host: &HostSpec,
        status: TunnelStatus,
    ) {
        let port = spec.options.overlay.wireguard_port;
        let problem = |message: String, remedy: String| {
            HealthProblem::new(message, &remedy).on_host(&host.name).with_service(Service::Overlay)
        };
        // A host that is down has its own problem, and one that was removed has none.
        let is_dead = |peer: &&HostSpec| {
            status.silent.contains(&peer.hostname)
                && reports.get(&peer.name).is_some_and(Result::is_ok)
        };
        let dead = host_list(spec.hosts.iter().filter(is_dead).map(|peer| &peer.name));
        if !dead.is_empty() {
            self.problems.push(problem(
                format!("its WireGuard tunnel to {dead} gets no answer"),
                format!(
                    "UDP port {port} must be open between the hosts, which `mesoform doctor` tries; if a host has not switched yet, run `mesoform up` for all"
                ),
            ));
        }
        if !status.filtered.is_empty() {
            self.problems.push(problem(
                format!(
                    "a firewall drops its traffic in the tunnel to {}",
                    host_list(&status.filtered)
                ),
                "accept the interface mesoform-wg there; `mesoform doctor` has the command"
                    .to_owned(),
            ));
        }
        if !status.lossy.is_empty() {
            self.problems.push(problem(
                format!("its tunnel to {} loses large packets", host_list(&status.lossy)),
                "set mesoform_wireguard_mtu=1280, and run `mesoform up`".to_owned(),
            ));
        }
        if !status.old_connections.is_empty() {
            let targets = host_list(&status.old_connections);
            let message = format!(
                "its connections to {targets} are from before the switch, and stay plain until they end"
            );
            let remedy = "if this lasts for more than a minute, restart their clients, or the apps with these ports";
            self.warnings.push(problem(message, remedy.to_owned()));
        }
        if !status.plain.is_empty() {
            self.warnings.push(problem(
                format!("its traffic with {} is not yet encrypted", host_list(&status.plain)),
                format!("open UDP port {port}, and run `mesoform up` for all hosts"),
            ));
        }
    }

    fn check_overlay(&mut self, host: &HostSpec, status: &str) {
        if let Some(text) = status.strip_prefix(PROBLEM_PREFIX) {
            self.problems.push(from_text(host, Service::Overlay, text));
        }
    }
}

/// A problem that a service has described as "cause; cure".
pub(super) fn from_text(host: &HostSpec, service: Service, text: &str) -> HealthProblem {
    let text = excerpt(text);
    let logs = format!("see `journalctl -u {}` there", service.unit());
    let (cause, remedy) = text.split_once("; ").unwrap_or((&text, &logs));
    let problem = HealthProblem::new(format!("{service}: {cause}"), remedy);
    problem.on_host(&host.name).with_service(service)
}
