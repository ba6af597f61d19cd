//! Detects that an upgrade would move services to other hosts, which the operator must confirm
//! (`--yes`). Mesoform's first release ignored inventory groups such as `[zookeeper]` and
//! `[marathon]`, and ran voters (servers of the key-value store) and schedulers on the masters. In
//! later releases, these groups select the hosts of those services.

use super::unselected_hosts::{UnselectedHosts, has_service};
use crate::membership::QuorumState;
use crate::run::{HostRun, Run, RunError};
use crate::{RunEvent, Service};
use std::collections::BTreeSet;

/// Determines which services move to other hosts. Refuses to continue if the operator has not
/// confirmed the moves; with `--check`, only reports them.
pub(super) fn compare(
    run: &mut Run,
    quorum: &QuorumState,
    unselected: &UnselectedHosts,
) -> Result<(), RunError> {
    let Some(former) = &run.spec.former_roles else { return Ok(()) };
    let hosts = || run.hosts.iter().chain(&unselected.hosts);
    let installed = |service, former: &BTreeSet<String>| -> BTreeSet<String> {
        // The services of an unreachable host are unknown, and count as not moved.
        let is_unknown =
            |host: &HostRun| host.failure.is_some() && former.contains(&host.spec.name);
        let hosts = hosts().filter(|host| is_unknown(host) || has_service(host, service));
        hosts.map(|host| host.spec.name.clone()).collect()
    };
    let voters = match quorum.members.is_empty() {
        true => installed(Service::Quorum, &former.voters),
        false => quorum.voters().map(|voter| voter.name.clone()).collect(),
    };
    let schedulers = installed(Service::Scheduler, &former.schedulers);
    let wanted = |service| run.spec.hosts_with(service).map(|host| host.name.clone()).collect();
    let moves = [
        describe(Service::Quorum, &former.voters, &voters, &wanted(Service::Quorum), run.prune),
        describe(
            Service::Scheduler,
            &former.schedulers,
            &schedulers,
            &wanted(Service::Scheduler),
            run.prune,
        ),
    ];
    run.role_moves = moves.into_iter().flatten().collect();
    if run.role_moves.is_empty() || run.accepts_role_moves {
        return Ok(());
    }
    if run.options.check {
        for message in run.role_moves.clone() {
            run.observer.on_event(RunEvent::Notice { message });
        }
        return Ok(());
    }
    Err(RunError::Refused(format!(
        "nothing was changed: {}; use --yes to confirm, or list the present hosts in the groups \
         [quorum] and [schedulers] to keep them",
        run.role_moves.join("; ")
    )))
}

/// The suggested fix if a group that the first release ignored, such as `[zookeeper]`, selects none of
/// the current voters.
pub(super) fn remedy_for_voters(run: &Run, wanted: &BTreeSet<String>) -> &'static str {
    match &run.spec.former_roles {
        Some(former) if former.voters != *wanted => {
            ", or list the present voters in the group [quorum], which has priority over \
             [zookeeper]"
        }
        _ => "",
    }
}

/// Describes the move of a service that still runs on the hosts that the first release chose
/// (`former`).
fn describe(
    service: Service,
    former: &BTreeSet<String>,
    running: &BTreeSet<String>,
    wanted: &BTreeSet<String>,
    prune: bool,
) -> Option<String> {
    let new: BTreeSet<String> = wanted.difference(former).cloned().collect();
    let loses_hosts = prune && former.difference(wanted).next().is_some();
    // The service can also run on hosts that the inventory does not contain.
    let runs_on_former_hosts = running.is_superset(former) && running.is_disjoint(&new);
    if former.is_empty() || !runs_on_former_hosts || (new.is_empty() && !loses_hosts) {
        return None;
    }
    let list = |hosts: &BTreeSet<String>| hosts.iter().cloned().collect::<Vec<_>>().join(", ");
    Some(format!(
        "the {service} runs on {}, and the groups of the inventory move it to {}",
        list(running),
        list(wanted)
    ))
}

#[cfg(test)]
mod tests {
    use super::super::unselected_hosts::tests::{install, limited_run};
    use super::*;

    /// Values of `prune`.
    const PRUNE: bool = true;
    const KEEP_UNLISTED: bool = false;

    /// `--limit` selects only a new host, which cannot report where the services run.
    #[test]
    fn limited_run_names_the_services_on_other_hosts() {
        const HOSTS: &str = "[masters]\nm1\nm2\nm3\n[zookeeper]\nm1\nz1\nz2\n[marathon]\nz1\n";
        let masters = |services: &[Service]| {
            let mut hosts = limited_run(HOSTS, &["m1", "m2", "m3"]).hosts;
            hosts.iter_mut().for_each(|host| install(host, services));
            UnselectedHosts { hosts, ..UnselectedHosts::default() }
        };
        let (mut run, quorum) = (limited_run(HOSTS, &["z1"]), QuorumState::default());
        let running = masters(&[Service::Quorum, Service::Scheduler]);
        insta::assert_snapshot!(compare(&mut run, &quorum, &running).unwrap_err(), @"nothing was changed: the quorum runs on m1, m2, m3, and the groups of the inventory move it to m1, z1, z2; the scheduler runs on m1, m2, m3, and the groups of the inventory move it to z1; use --yes to confirm, or list the present hosts in the groups [quorum] and [schedulers] to keep them");
        let mut confirmed = limited_run(HOSTS, &["z1"]).with_role_moves(true);
        assert_eq!(compare(&mut confirmed, &quorum, &running), Ok(()));
        assert_eq!(compare(&mut run, &quorum, &masters(&[])), Ok(()), "a new cluster");
    }

    #[test]
    fn only_a_move_from_the_former_hosts_is_described() {
        let set =
            |names: &str| names.split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>();
        let describe_move = |former: &str, running: &str, wanted: &str, prune| {
            describe(Service::Quorum, &set(former), &set(running), &set(wanted), prune)
        };
        assert_eq!(
            describe_move("m1 m2 m3", "m1 m2 m3", "m1 z1 z2", KEEP_UNLISTED).as_deref(),
            Some(
                "the quorum runs on m1, m2, m3, and the groups of the inventory move it to m1, z1, z2"
            )
        );
        assert!(
            describe_move("m1 m2 m3", "m1 m2 m3 old", "m1 z1 z2", KEEP_UNLISTED).is_some(),
            "the service also runs on another host"
        );
        assert_eq!(
            describe_move("m1 m2 m3", "m1 m2 m3 z1 z2", "m1 z1 z2", KEEP_UNLISTED),
            None,
            "the quorum has moved"
        );
        assert_eq!(
            describe_move("m1 m2 m3", "m1 z1 z2", "m1 z3 z4", KEEP_UNLISTED),
            None,
            "the quorum never ran on the former hosts"
        );
        assert_eq!(describe_move("m1 m2 m3", "", "m1 z1 z2", KEEP_UNLISTED), None, "a new cluster");
        assert_eq!(
            describe_move("m1 m2 m3", "m1 m2 m3", "m1", KEEP_UNLISTED),
            None,
            "nothing moves without --prune"
        );
        assert!(describe_move("m1 m2 m3", "m1 m2 m3", "m1", PRUNE).is_some());
    }
}
