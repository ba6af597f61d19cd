//! Starts units in the order of their dependencies, in waves: groups of services that do not depend
//! on each other. Each wave waits until the previous one is ready.

use super::voter_stops::{self, Restart};
use super::{membership, units};
use crate::graph;
use crate::membership::{MembershipChange, Stop, VoterPlan};
use crate::run::{HostRun, Run, RunError};
use crate::{RunObserver, Service};
use mesoform_plan::{StartUnit, UnitState};
use std::sync::Arc;
use std::time::Duration;

/// Starts all enabled units, and restarts those whose input files (settings, binary, unit file)
/// have changed.
pub(super) async fn start_in_waves(run: &mut Run) -> Result<(), RunError> {
    let waves = graph::start_order(&graph::service_dependencies())
        .map_err(|e| RunError::Refused(e.to_string()))?;
    for wave in waves {
        let services: Vec<Service> = wave.iter().filter_map(|name| name.parse().ok()).collect();
        if services.contains(&Service::Quorum) {
            // A voter that was still starting at the inspection may have become a part of the majority.
            let starting = changed_voters(run, |unit| unit.is_up() && unit.active != "active");
            voter_stops::check_again(run, Stop::Restart, &starting).await?;
        }
        // Start stopped voters together first, since no voter becomes ready without a majority.
        start_in_parallel(run, &services, Instances::Stopped).await?;
        if services.contains(&Service::Quorum) {
            membership::make_changes(run).await?;
        }
        for service in services {
            match service {
                // Tasks survive a restart of their agent, so all agents can restart at once.
                // DNS and overlay serve only their own host.
                Service::Agent | Service::Overlay | Service::Dns => {
                    start_in_parallel(run, &[service], Instances::Running).await?
                }
                Service::Quorum => {
                    let running = changed_voters(run, |unit| unit.active == "active");
                    voter_stops::restart(run, running, Restart::Changed).await?;
                    run.check_reachable_hosts()?;
                }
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

/// Refuses a run whose removals and restarts of voters (the servers of the key-value store) would
/// lose the majority.
pub(super) async fn check_planned_voter_stops(run: &mut Run) -> Result<(), RunError> {
    let has_new_certificate =
        |name: &String| run.hosts.iter().any(|h| h.spec.name == *name && h.needs_signature());
    let mut repaired = changed_voters(run, |_| true);
    repaired.retain(has_new_certificate);
    let plan = VoterPlan {
        started: changed_voters(run, |unit| unit.active != "active"),
        repaired,
        changes: run.membership_changes.clone(),
        restarted: changed_voters(run, |unit| unit.active == "active"),
        wanted: run.spec.voters().iter().map(|host| host.name.clone()).collect(),
    };
    let removes = |change: &MembershipChange| matches!(change, MembershipChange::RemoveVoter(_));
    if plan.restarted.is_empty() && !plan.changes.iter().any(removes) {
        return Ok(());
    }
    voter_stops::check_before_changes(run, |voters| plan.check(voters.clone())).await.map(drop)
}

/// The reachable hosts whose voters the run starts or restarts, and whose units `wanted` selects.
fn changed_voters(run: &Run, wanted: impl Fn(&UnitState) -> bool) -> Vec<String> {
    let (unit, missing) = (Service::Quorum.unit(), UnitState::default());
    let hosts = run.hosts.iter().filter(|host| {
        let state = host.observed.units.get(&unit).unwrap_or(&missing);
        host.failure.is_none() && has_start_change(host, &unit) && wanted(state)
    });
    hosts.map(|host| host.spec.name.clone()).collect()
}

/// Restarts `service` host by host, and stops at the first failure.
async fn rolling_restart(run: &mut Run, service: Service) -> Result<(), RunError> {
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

/// Whether the current batch still has to start or restart `unit` on the host.
fn has_start_change(host: &HostRun, unit: &str) -> bool {
    host.in_batch
        && !host.started_units.contains(unit)
        && host.changes.iter().any(|change| change.kind.is_start() && change.subject == unit)
}
