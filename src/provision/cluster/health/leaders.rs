//! Checks that masters and schedulers have a leader.

use super::{Health, HealthProblem, Views};
use crate::report::Leader;
use crate::{ClusterSpec, Service};

const WAIT_THEN_CHECK_QUORUM: &str =
    "wait a few seconds; if the problem remains, check the service mesoform-quorum";

/// A host that answered, and the leader that it knows.
pub(super) type KnownLeader<'a> = (&'a str, Option<&'a Leader>);

impl Health {
    pub(super) fn check_schedulers(&mut self, spec: &ClusterSpec, views: &Views) {
        let Some((host, view)) = views.schedulers.iter().find(|(_, view)| view.leading) else {
            let known_leaders =
                views.schedulers.iter().map(|(host, view)| (*host, view.leader.as_ref()));
            let known_leaders: Vec<KnownLeader> = known_leaders.collect();
            return self.report_missing_leader(spec, views, Service::Scheduler, &known_leaders);
        };
        self.leading_scheduler = Some((*host).to_owned());
        self.scheduler_connected = view.connected_master.is_some();
        // A leading master outside the inventory explains the missing connection, and is already
        // reported. Such an unlisted leader is the only permanent problem that masters can have.
        let is_unlisted_master =
            |problem: &HealthProblem| problem.permanent && problem.service == Some(Service::Master);
        if !self.scheduler_connected && !self.problems.iter().any(is_unlisted_master) {
            let message = "the leading scheduler is not connected to a master";
            let remedy = format!("see `journalctl -u mesoform-scheduler` on {host}");
            self.problems
                .push(HealthProblem::new(message, &remedy).with_service(Service::Scheduler));
        }
        if let Some(cause) = &view.refused {
            let message = format!("the leading scheduler refuses changes: {cause}");
            self.problems.push(
                HealthProblem::new(message, WAIT_THEN_CHECK_QUORUM)
                    .with_service(Service::Scheduler),
            );
        }
    }

    /// Reports why no host in `known_leaders` is the leader. With --limit, the leader may run on a host that was
    /// not queried; then only hosts that know no leader are reported.
    pub(super) fn report_missing_leader(
        &mut self,
        spec: &ClusterSpec,
        views: &Views,
        service: Service,
        known_leaders: &[KnownLeader],
    ) {
        let includes_all =
            |hosts: &[&str]| spec.hosts_with(service).all(|h| hosts.contains(&h.name.as_str()));
        let is_listed =
            |leader: &Leader| spec.hosts_with(service).any(|host| host.hostname == leader.host);
        let unlisted_leader = known_leaders
            .iter()
            .filter_map(|(_, leader)| *leader)
            .find(|leader| !is_listed(leader));
        // An instance whose state is unknown may be the leader. `check_service` has already
        // reported that instance.
        if known_leaders.is_empty() || views.with_unknown_state.contains(&service) {
            return;
        }
        if !includes_all(&views.queried) {
            self.report_hosts_without_leader(spec, service, known_leaders);
        } else if let Some(unlisted_leader) = unlisted_leader {
            self.report_unlisted_leader(spec, service, unlisted_leader);
        } else if includes_all(&views.answered) {
            let problem = HealthProblem::new(
                format!("there is no leading {service}"),
                WAIT_THEN_CHECK_QUORUM,
            );
            self.problems.push(problem.with_service(service));
        } else {
            let message = format!("there is no leading {service} among the hosts that answered");
            let problem = HealthProblem::new(message, "check the other hosts first");
            self.problems.push(problem.with_service(service));
        }
    }

    /// Reports each host that knows no leader. Called only if no host acts as the leader, so a host
    /// that names itself is reported too: it was elected, but has not taken over yet.
    fn report_hosts_without_leader(
        &mut self,
        spec: &ClusterSpec,
        service: Service,
        known_leaders: &[KnownLeader],
    ) {
        for host in spec.hosts_with(service) {
            let knows_no_leader = |(name, leader): &KnownLeader| {
                *name == host.name && leader.is_none_or(|leader| leader.host == host.hostname)
            };
            if known_leaders.iter().any(knows_no_leader) {
                let message = format!("its {service} knows no leading {service}");
                let problem =
                    HealthProblem::new(message, WAIT_THEN_CHECK_QUORUM).on_host(&host.name);
                self.problems.push(problem.with_service(service));
            }
        }
    }

    /// Reports a leader that is not in the inventory. As long as that leader runs, no instance in
    /// the inventory can become the leader.
    fn report_unlisted_leader(
        &mut self,
        spec: &ClusterSpec,
        service: Service,
        unlisted_leader: &Leader,
    ) {
        let message = format!(
            "the {service} on {} leads, but it is not in the inventory",
            unlisted_leader.host
        );
        let remedy = match spec.hosts.iter().any(|host| host.hostname == unlisted_leader.host) {
            true => "`mesoform up --prune` removes it".to_owned(),
            false => format!(
                "stop it there (`systemctl disable --now {}`); or add the host to the inventory \
                 again, and remove it with `mesoform down -l {}`",
                service.unit(),
                unlisted_leader.host
            ),
        };
        let problem = HealthProblem::new(message, &remedy).with_service(service);
        self.problems.push(problem.made_permanent());
    }
}
