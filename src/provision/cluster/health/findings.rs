//! Reports what the hosts have measured.

use super::{Health, HealthProblem, excerpt};
use crate::ClusterSpec;
use crate::report::{Reports, View};
use mesoform_api::monitoring::Kind;
use std::collections::BTreeMap;

impl Health {
    pub(super) fn check_findings(&mut self, reports: &Reports) {
        for (host, report) in reports {
            let views = report.iter().flat_map(|it| it.services.values()).flat_map(|it| &it.view);
            let findings = views.flat_map(|view| match view {
                View::Quorum(view) => &view.findings[..],
                View::Agent(view) => &view.status.findings,
                View::Follower(view) => &view.findings,
                _ => &[],
            });
            // Services that share a disk report the same.
            for found in
                BTreeMap::from_iter(findings.map(|it| ((&it.kind, &it.subject), it))).into_values()
            {
                let list = if found.warning { &mut self.warnings } else { &mut self.problems };
                let problem = HealthProblem::new(excerpt(&found.cause), &excerpt(&found.cure));
                if found.kind != Kind::Responses {
                    list.push(problem.on_host(host));
                } else if !list.contains(&problem) {
                    list.push(problem);
                }
            }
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
