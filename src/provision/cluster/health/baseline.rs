use super::{Health, HealthProblem};
use crate::{Service, graph};
use std::collections::BTreeSet;

/// State of the cluster before the restart of a service on some hosts. The restart succeeds when
/// the cluster is at least as healthy as before.
#[derive(Debug)]
pub(crate) struct HealthBaseline {
    service: Service,
    /// Hosts on which the service restarts.
    hosts: BTreeSet<String>,
    /// Host and service of each problem. A problem of the whole cluster has no host.
    unhealthy: BTreeSet<(Option<String>, Option<Service>)>,
}

impl HealthBaseline {
    pub fn new(service: Service, hosts: BTreeSet<String>, health: &Health) -> Self {
        let unhealthy = health.problems.iter().map(Self::host_and_service).collect();
        Self { service, hosts, unhealthy }
    }

    /// The key by which problems are compared. Excludes the message, which may change.
    fn host_and_service(problem: &HealthProblem) -> (Option<String>, Option<Service>) {
        (problem.host.clone(), problem.service)
    }

    /// Returns the problems that must disappear before the restart succeeds: new problems on the
    /// restarted hosts and in dependent services, and old problems of the restarted service. Old
    /// problems that are permanent or that another service causes are left out, since the restart
    /// does not solve them.
    pub fn awaited_problems(&self, health: &Health) -> Vec<HealthProblem> {
        let has_problem =
            |service| health.problems.iter().any(|problem| problem.service == Some(service));
        let dependency_has_problem = graph::needs(self.service).into_iter().any(has_problem);
        let awaited = health.problems.iter().filter(|problem| {
            let is_new = !self.unhealthy.contains(&Self::host_and_service(problem));
            let on_other_host =
                problem.host.as_ref().is_some_and(|host| !self.hosts.contains(host));
            match problem.service {
                Some(service) if service == self.service => {
                    !on_other_host && (is_new || !(dependency_has_problem || problem.permanent))
                }
                Some(service) => is_new && graph::depends_on(service, self.service),
                None => is_new && problem.host.is_some() && !on_other_host,
            }
        });
        awaited.cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(host: &str, service: Option<Service>) -> HealthProblem {
        let host = (!host.is_empty()).then(|| host.to_owned());
        let message = format!("{} has a problem", service.map_or("it".into(), |s| s.to_string()));
        HealthProblem { host, service, ..HealthProblem::new(message, "") }
    }

    fn health(problems: &[HealthProblem]) -> Health {
        Health { problems: problems.to_vec(), ..Health::default() }
    }

    /// Host and service of the problems that a restart of `service` on h1 waits for.
    fn awaited(
        service: Service,
        before: &[HealthProblem],
        after: &[HealthProblem],
    ) -> Vec<(String, Option<Service>)> {
        let baseline =
            HealthBaseline::new(service, BTreeSet::from(["h1".to_owned()]), &health(before));
        let awaited = baseline.awaited_problems(&health(after));
        awaited
            .into_iter()
            .map(|problem| (problem.host.unwrap_or_default(), problem.service))
            .collect()
    }

    #[test]
    fn problems_of_restarted_service_are_awaited() {
        for service in Service::ALL {
            for host in ["", "h1"] {
                let present = [problem(host, Some(service))];
                let wanted = vec![(host.to_owned(), Some(service))];
                assert_eq!(awaited(service, &[], &present), wanted);
                assert_eq!(
                    awaited(service, &present, &present),
                    wanted,
                    "the restart must solve the problems of its service"
                );
            }
            assert!(awaited(service, &[], &[]).is_empty());
            assert!(
                awaited(service, &[], &[problem("h2", Some(service))]).is_empty(),
                "h2 is not restarted"
            );
        }
    }

    #[test]
    fn dependent_services_must_be_as_healthy_as_before() {
        let agent = problem("h2", Some(Service::Agent));
        let wanted = vec![("h2".to_owned(), Some(Service::Agent))];
        for service in [Service::Quorum, Service::Master] {
            assert_eq!(awaited(service, &[], std::slice::from_ref(&agent)), wanted);
            let same = std::slice::from_ref(&agent);
            assert!(
                awaited(service, same, same).is_empty(),
                "the problem existed before the restart"
            );
        }
        assert!(awaited(Service::Scheduler, &[], &[agent]).is_empty());
    }

    #[test]
    fn unrelated_problems_are_not_awaited() {
        let present = [problem("", Some(Service::Scheduler)), problem("", Some(Service::Master))];
        assert!(awaited(Service::Scheduler, &present, &present).is_empty());
        assert_eq!(awaited(Service::Scheduler, &present, &present[..1]).len(), 1);
        let permanent = [HealthProblem { permanent: true, ..problem("h1", Some(Service::Agent)) }];
        assert!(
            awaited(Service::Agent, &permanent, &permanent).is_empty(),
            "a restart does not solve a permanent problem"
        );
        assert_eq!(awaited(Service::Agent, &[], &permanent).len(), 1);
    }

    #[test]
    fn host_that_stopped_answering_is_awaited() {
        let lost = [problem("h1", None)];
        assert_eq!(awaited(Service::Master, &[], &lost).len(), 1);
        assert!(awaited(Service::Master, &[], &[problem("h2", None)]).is_empty());
        assert!(awaited(Service::Master, &[], &[problem("", None)]).is_empty());
    }
}
