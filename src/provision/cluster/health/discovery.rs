//! Problems of DNS and balancer.

use super::{Health, HealthProblem, Kind, Problem, Views, excerpt};
use crate::report::{FeedStatus, View};
use crate::{ClusterSpec, HostSpec, Reports, Service};
use mesoform_problems::rules;

impl Health {
    pub(super) fn check_discovery(&mut self, spec: &ClusterSpec, reports: &Reports, views: &Views) {
        // Without such a leader, no service can follow, and other checks name the cause.
        let has_table = views.schedulers.iter().any(|(_, v)| v.leading && v.serves_endpoints);
        for host in &spec.hosts {
            let Some(Ok(report)) = reports.get(&host.name) else { continue };
            let wanted = report.services.iter().filter(|(service, _)| host.runs(**service));
            for (service, found) in wanted.filter(|(_, found)| found.is_up()) {
                if let Some(View::Follower(status)) = &found.view {
                    self.check_follower(host, *service, status, has_table);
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
        for found in own_problems(service, status) {
            self.add(found.on_host(&host.name).into_warning());
        }
        if has_table && status.scheduler.is_none() {
            let cause = excerpt(status.error.as_deref().unwrap_or("it is connecting"));
            let message = format!("the {service} gets no changes of apps ({cause})");
            let remedy = "check that this host reaches the port of the schedulers";
            let problem = HealthProblem::new(message, remedy);
            self.problems.push(problem.on_host(&host.name).with_service(service));
        }
    }
}

/// What keeps the service itself from working.
pub(super) fn own_problems(service: Service, status: &FeedStatus) -> Vec<Problem> {
    let kind = if service == Service::Dns { Kind::DnsReport } else { Kind::BalancerReport };
    if status.has_typed_findings {
        return status.findings.iter().filter(|found| found.kind == kind).cloned().collect();
    }
    status.warnings.iter().map(|text| rules::of_older_service(kind, service.name(), text)).collect()
}
