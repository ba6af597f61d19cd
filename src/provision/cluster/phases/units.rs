//! Finds and starts the units in a host's plan.

use crate::run::{HostRun, RunError, event_reporter};
use crate::{RunEvent, RunObserver, Service};
use mesoform_plan::{ChangeKind, StartUnit, Step};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Whether the unit of `service` was active when the host was inspected.
pub(super) fn was_active(host: &HostRun, service: Service) -> bool {
    host.observed.units.get(&service.unit()).is_some_and(|unit| unit.active == "active")
}

/// Starts `units`, restarts those whose input files have changed, and reports the changes.
pub(super) async fn start(
    host: &mut HostRun,
    units: Vec<StartUnit>,
    deadline: Duration,
    observer: &Arc<dyn RunObserver>,
) -> Result<(), RunError> {
    let restart = false;
    start_or_restart(host, units, restart, deadline, observer).await
}

/// Restarts `units`, including those with unchanged input files, and reports the changes.
pub(super) async fn restart(
    host: &mut HostRun,
    units: Vec<StartUnit>,
    deadline: Duration,
    observer: &Arc<dyn RunObserver>,
) -> Result<(), RunError> {
    let restart = true;
    start_or_restart(host, units, restart, deadline, observer).await
}

/// With `restart`, also restarts running units with unchanged input files.
async fn start_or_restart(
    host: &mut HostRun,
    units: Vec<StartUnit>,
    restart: bool,
    deadline: Duration,
    observer: &Arc<dyn RunObserver>,
) -> Result<(), RunError> {
    if units.is_empty() {
        return Ok(());
    }
    let on_event = event_reporter(&host.spec.name, observer, BTreeMap::new());
    host.attempted_units.extend(units.iter().map(|unit| unit.name.clone()));
    let started = host.session()?.start(units, restart, deadline, &on_event).await?;
    host.started_units.extend(started.iter().map(|unit| unit.unit.clone()));
    for unit in started.into_iter().filter(|unit| unit.changed) {
        let planned = host.changes.iter().find(|c| c.kind.is_start() && c.subject == unit.unit);
        let change = match planned {
            Some(change) => change.to_string(),
            None => format!("{} unit {}", ChangeKind::Restart.as_str(), unit.unit),
        };
        let host = host.spec.name.clone();
        observer.on_event(RunEvent::Change { host, change, diff: None });
    }
    Ok(())
}

/// The units of `services` in the host's plan.
pub(super) fn of_services(host: &HostRun, services: &[Service]) -> Vec<StartUnit> {
    let wanted: Vec<String> = services.iter().map(|service| service.unit()).collect();
    matching(host, |unit| wanted.iter().any(|wanted| wanted == unit))
}

/// The units in the host's plan whose names `wanted` selects.
pub(super) fn matching(host: &HostRun, wanted: impl Fn(&str) -> bool) -> Vec<StartUnit> {
    let steps = host.plan.iter().flat_map(|plan| &plan.steps);
    steps
        .filter_map(|step| match step {
            Step::Unit { name, inputs, .. } if wanted(name) => {
                Some(StartUnit { name: name.clone(), inputs: inputs.clone() })
            }
            _ => None,
        })
        .collect()
}
