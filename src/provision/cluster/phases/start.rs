//! Starts units in the order of their dependencies, in waves: groups of services that do not depend
//! on each other. Each wave waits until the previous one is ready.

use super::voter_data::has_reachable_voter;
use super::{membership, units};
use crate::graph;
use crate::run::{HostRun, Run, RunError};
use crate::{RunEvent, RunObserver, Service};
use mesoform_plan::StartUnit;
use std::sync::Arc;
use std::time::Duration;

/// Starts all enabled units, and restarts those whose input files (settings, binary, unit file)
/// have changed.
pub(super) async fn start_in_waves(run: &mut Run) -> Result<(), RunError> {
    let waves = graph::start_order(&graph::service_dependencies())
        .map_err(|e| RunError::Refused(e.to_string()))?;
    for wave in waves {
        let services: Vec<Service> = wave.iter().filter_map(|name| name.parse().ok()).collect();
        // Start stopped voters together first, since no voter becomes ready without a majority.
        start_in_parallel(run, &services, Instances::Stopped).await?;
        if services.contains(&Service::Quorum) {
            membership::make_changes(run).await?;
        }
        for service in services {
            match service {
                // Tasks survive a restart of their agent, so all agents can restart at once.
                Service::Agent => start_in_parallel(run, &[service], Instances::Running).await?,
                // One host at a time, so that the service stays available.
                _ => rolling_restart(run, service).await?,
            }
        }
    }
    start_other_units(run).await
}

/// Starts units that do not belong to mesoform's services. No other unit waits for them.
async fn start_other_units(run: &mut Run) -> Result<(), RunError> {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    run.for_each_host(move |host| {
        let observer = Arc::clone(&observer);
        Box::pin(async move {
            let is_service = |unit: &str| Service::ALL.iter().any(|s| s.unit() == unit);
            let mut units = units::matching(host, |unit| !is_service(unit));
            units.retain(|unit| has_start_change(host, &unit.name));
            units::start(host, units, deadline, &observer).await
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Selects instances of a service by their state when the hosts were inspected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Instances {
    Running,
    Stopped,
}

/// Starts or restarts the running or the stopped instances of `services` on all hosts in parallel.
async fn start_in_parallel(
    run: &mut Run,
    services: &[Service],
    instances: Instances,
) -> Result<(), RunError> {
    let were_running = instances == Instances::Running;
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    let services: Arc<[Service]> = services.into();
    run.for_each_host(move |host| {
        let (observer, services) = (Arc::clone(&observer), Arc::clone(&services));
        Box::pin(async move {
            let wanted = services
                .iter()
                .filter(|service| units::was_active(host, **service) == were_running);
            let wanted: Vec<Service> = wanted.copied().collect();
            start(host, &wanted, deadline, &observer).await
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Refuses the restart of a voter (a server of the key-value store) if some voters are unreachable
/// and the rest are a bare majority.
fn check_majority_without_one(run: &Run) -> Result<(), RunError> {
    let voters = run.hosts.iter().filter(|host| host.spec.runs(Service::Quorum));
    let unreachable = voters.filter(|host| host.failure.is_some()).count();
    let others = run.spec.voters().len() - unreachable;
    if unreachable == 0 || others > run.spec.majority() {
        return Ok(());
    }
    Err(RunError::Unreachable(format!(
        "the majority would be lost if another voter restarted, since {unreachable} of {} voters \
         cannot be reached; repair those first",
        run.spec.voters().len()
    )))
}

/// Whether `mesoform restart` may restart the voters that were already running. If the command has
/// just restored the majority by starting the stopped voters, restarting another voter is not
/// needed and could lose the majority again.
pub(super) fn running_voters_may_restart(run: &Run) -> Result<bool, RunError> {
    let Err(error) = check_majority_without_one(run) else { return Ok(true) };
    let was_started =
        |host: &HostRun| has_reachable_voter(host) && !units::was_active(host, Service::Quorum);
    if !run.hosts.iter().any(was_started) {
        return Err(error);
    }
    let message = format!("the voters that ran already were not restarted: {error}");
    run.observer.on_event(RunEvent::Notice { message });
    Ok(false)
}

/// Refuses changes that require the restart of a voter if that would lose the majority. Called
/// before the changes are made and again before each restart, since a host may fail in between.
pub(super) fn check_planned_voter_restarts(run: &Run) -> Result<(), RunError> {
    let unit = Service::Quorum.unit();
    let restarts =
        |host: &HostRun| units::was_active(host, Service::Quorum) && has_start_change(host, &unit);
    if run.hosts.iter().any(restarts) { check_majority_without_one(run) } else { Ok(()) }
}

/// Restarts `service` host by host, and stops at the first failure.
async fn rolling_restart(run: &mut Run, service: Service) -> Result<(), RunError> {
    if service == Service::Quorum {
        check_planned_voter_restarts(run)?;
    }
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    for host in run.hosts.iter_mut().filter(|h| h.failure.is_none()) {
        if units::was_active(host, service)
            && let Err(error) = start(host, &[service], deadline, &observer).await
        {
            host.fail(error, &*observer);
            break;
        }
    }
    run.check_reachable_hosts()
}

/// Starts or restarts those units of `services` for which the host has a planned start or restart,
/// and waits until they are ready.
async fn start(
    host: &mut HostRun,
    services: &[Service],
    deadline: Duration,
    observer: &Arc<dyn RunObserver>,
) -> Result<(), RunError> {
    let units: Vec<StartUnit> = units::of_services(host, services)
        .into_iter()
        .filter(|unit| has_start_change(host, &unit.name))
        .collect();
    units::start(host, units, deadline, observer).await
}

/// Whether the changes of the host contain the start or restart of `unit`.
fn has_start_change(host: &HostRun, unit: &str) -> bool {
    host.changes.iter().any(|change| change.kind.is_start() && change.subject == unit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::limited_run;
    use mesoform_plan::{Change, ChangeKind, ResourceKind, UnitState};

    /// Three running voters; those in `lost` cannot be reached.
    fn run(lost: &[&str]) -> Run {
        let mut run = limited_run("[masters]\nh[1:3]\n", &["h1", "h2", "h3"]);
        for host in &mut run.hosts {
            let up = UnitState { active: "active".into(), ..UnitState::default() };
            host.observed.units.insert(Service::Quorum.unit(), up);
            if lost.contains(&host.spec.name.as_str()) {
                host.failure = Some(RunError::Unreachable("timed out".into()));
            }
        }
        run
    }

    fn voter_restart() -> Change {
        Change {
            step: 0,
            kind: ChangeKind::Restart,
            resource: ResourceKind::Unit,
            subject: Service::Quorum.unit(),
            reasons: Vec::new(),
            diff: None,
        }
    }

    #[test]
    fn voters_with_exact_majority_are_not_restarted() {
        for (lost, allowed) in [(&[][..], true), (&["h3"], false), (&["h2", "h3"], false)] {
            let mut run = run(lost);
            assert_eq!(check_planned_voter_restarts(&run), Ok(()), "nothing restarts");
            run.hosts[0].changes = vec![voter_restart()];
            let result = check_planned_voter_restarts(&run);
            assert_eq!(result.is_ok(), allowed, "{result:?}");
            if let Err(error) = result {
                assert!(matches!(error, RunError::Unreachable(_)), "{error:?}");
                assert!(error.to_string().contains("majority would be lost"), "{error}");
            }
            // Starting a stopped voter does not reduce the number of votes.
            run.hosts[0].observed.units.clear();
            assert_eq!(check_planned_voter_restarts(&run), Ok(()));
        }
    }

    #[test]
    fn running_voters_stay_up_if_starting_stopped_voters_restored_the_majority() {
        let mut run = run(&["h3"]);
        assert!(running_voters_may_restart(&run).is_err());
        run.hosts[1].observed.units.clear();
        assert_eq!(running_voters_may_restart(&run), Ok(false));
        run.hosts[2].failure = None;
        assert_eq!(running_voters_may_restart(&run), Ok(true));
    }
}
