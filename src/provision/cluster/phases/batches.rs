//! Divides the hosts of `up --serial` into batches.

use super::units::was_active;
use crate::run::{HostRun, Run};
use crate::{RunEvent, Service, host_list};
use std::collections::BTreeSet;

pub(super) type Batch = BTreeSet<String>;

/// The hosts that need changes. Those with a stopped voter are first, since they make the restart of other voters safe.
/// Then follow voters, masters and schedulers, and then the rest, each in the order of the inventory.
pub(super) fn plan(run: &Run) -> Vec<Batch> {
    let mut hosts: Vec<&HostRun> =
        run.hosts.iter().filter(|h| h.failure.is_none() && h.needs_changes()).collect();
    let is_central = |host: &HostRun| host.spec.is_central() || host.in_membership_change;
    let has_stopped_voter =
        |host: &HostRun| host.spec.runs(Service::Quorum) && !was_active(host, Service::Quorum);
    hosts.sort_by_key(|host| (!has_stopped_voter(host), !is_central(host)));
    let mut minimum = match central_hosts_need_each_other(run) {
        true => hosts.iter().filter(|host| is_central(host)).count(),
        false => 0,
    };
    let mut names = hosts.into_iter().map(|host| host.spec.name.clone()).peekable();
    let mut batches = Vec::new();
    while names.peek().is_some() {
        let size = run.staging.batch_size(batches.len(), run.hosts.len());
        batches.push(names.by_ref().take(size.max(std::mem::take(&mut minimum))).collect());
    }
    batches
}

/// Whether the cluster is new or stopped, or gets other voters. A single host cannot become ready then.
pub(super) fn central_hosts_need_each_other(run: &Run) -> bool {
    let lacks = |service: Service| {
        let all = run.spec.hosts_with(service).count();
        // Hosts that `--limit` excludes are assumed to run.
        let stopped =
            run.hosts.iter().filter(|h| h.spec.runs(service) && !was_active(h, service)).count();
        let needed = if service == Service::Quorum { run.spec.majority() } else { all.min(1) };
        all - stopped < needed
    };
    !run.membership_changes.is_empty() || Service::CENTRAL.into_iter().any(lacks)
}

/// For `--check`.
pub(super) fn report_all(run: &Run) {
    let batches = plan(run);
    batches.iter().enumerate().for_each(|(index, batch)| report(run, batch, index, batches.len()));
}

pub(super) fn report(run: &Run, batch: &Batch, index: usize, count: usize) {
    if run.staging.serial.is_empty() {
        return;
    }
    let reason = match batch.len() > run.staging.batch_size(index, run.hosts.len()) {
        true => {
            " (more than --serial, since these hosts form the cluster or change its voters together)"
        }
        false => "",
    };
    let message = format!("batch {} of {count}: {}{reason}", index + 1, host_list(batch));
    run.observer.on_event(RunEvent::Notice { message });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::limited_run;
    use mesoform_plan::UnitState;

    fn batches(serial: &str, stopped: &str) -> String {
        let all = ["a1", "a2", "a3", "a4", "m1", "m2", "m3"];
        let mut run = limited_run("[agents]\na[1:4]\n[masters]\nm[1:3]\n", &all);
        run.staging.serial =
            serial.split_terminator(',').map(|size| size.parse().unwrap()).collect();
        for host in &mut run.hosts {
            // Any change will do.
            host.services_to_remove.insert(Service::Balancer);
            let active = UnitState { active: "active".into(), ..UnitState::default() };
            let running = host.spec.services.iter().filter(|_| !stopped.contains(&host.spec.name));
            host.observed.units.extend(running.map(|service| (service.unit(), active.clone())));
        }
        plan(&run).iter().map(host_list).collect::<Vec<_>>().join(" | ")
    }

    #[test]
    fn sizes_follow_ansible() {
        assert_eq!(batches("", ""), "a1, a2, a3, a4, m1, m2, m3");
        assert_eq!(batches("99", ""), batches("100%", ""));
        assert_eq!(batches("50%", ""), "m1, m2, m3 | a1, a2, a3 | a4");
        assert_eq!(batches("1%,2", ""), "m1 | m2, m3 | a1, a2 | a3, a4");
    }

    #[test]
    fn stopped_voters_are_first_and_start_together_if_they_are_a_majority() {
        assert_eq!(batches("1", "m3 a2"), "m3 | m1 | m2 | a1 | a2 | a3 | a4");
        assert_eq!(batches("1", "m2 m3"), "m1, m2, m3 | a1 | a2 | a3 | a4");
    }
}
