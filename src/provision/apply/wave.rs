//! Decides which units to start, and whether they are active. Does not call systemd.

use crate::UnitStatus;
use mesoform_plan::{HostState, StartUnit, StartedUnit, fingerprint};
use std::collections::BTreeMap;

/// A unit with this many automatic restarts counts as failed.
const MAX_RESTARTS: u32 = 3;

type UnitStatuses = BTreeMap<String, UnitStatus>;

/// The action needed to get a unit running with its current input files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartAction {
    /// Only wait: the unit is already running or starting with the current input files.
    Await,
    Start,
    Restart,
}

/// A unit that is being started.
#[derive(Debug, Clone)]
pub struct StartingUnit {
    pub unit: String,
    /// Fingerprint of the current input files.
    pub inputs: Option<String>,
    pub action: StartAction,
    pub last_status: UnitStatus,
    /// Invocation id before the start.
    old_invocation: String,
    /// Number of automatic restarts before the start.
    old_restarts: u32,
    /// The last `Result` other than `success`. systemd resets this property when it restarts a
    /// unit.
    last_failure: String,
    is_up: bool,
}

/// What changed since the last check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnitProgress {
    StatusChanged { unit: String, active: String, status: String },
    Failed { unit: String, cause: String },
}

/// The units of this host that are started together. `up` starts the units of a cluster in several
/// such groups (waves), in dependency order.
#[derive(Debug, Clone, Default)]
pub struct Wave {
    pub units: Vec<StartingUnit>,
}

impl Wave {
    /// `observed` has the units and their input files. With `restart`, all running units restart.
    pub fn new(
        wanted: &[StartUnit],
        observed: &HostState,
        statuses: &UnitStatuses,
        restart: bool,
    ) -> Self {
        let starting_unit = |unit: &StartUnit| {
            let status = statuses.get(&unit.name).cloned().unwrap_or_default();
            let state = observed.units.get(&unit.name).cloned().unwrap_or_default();
            let inputs = fingerprint(&unit.inputs, observed);
            let has_current_inputs = inputs.is_some() && state.inputs_at_last_start == inputs;
            let action = match state.is_up() {
                false => StartAction::Start,
                true if restart || !has_current_inputs => StartAction::Restart,
                true => StartAction::Await,
            };
            let (old_invocation, old_restarts) = (status.invocation, status.restarts);
            // Start with an empty status, so that the first check always reports the unit's state.
            let last_status = UnitStatus::default();
            StartingUnit {
                unit: unit.name.clone(),
                inputs,
                action,
                last_status,
                old_invocation,
                old_restarts,
                last_failure: String::new(),
                is_up: false,
            }
        };
        Self { units: wanted.iter().map(starting_unit).collect() }
    }

    pub fn units_with(&self, action: StartAction) -> Vec<String> {
        self.units.iter().filter(|u| u.action == action).map(|u| u.unit.clone()).collect()
    }

    /// Stores the current state of the units, and returns what has changed.
    pub fn update(&mut self, statuses: &UnitStatuses) -> Vec<UnitProgress> {
        let no_status = UnitStatus::default();
        let waiting = self.units.iter_mut().filter(|unit| !unit.is_up);
        waiting
            .flat_map(|unit| unit.update(statuses.get(&unit.unit).unwrap_or(&no_status)))
            .collect()
    }

    /// The first unit that is not active yet. `None` if all are.
    pub fn first_waiting(&self) -> Option<&StartingUnit> {
        self.units.iter().find(|unit| !unit.is_up)
    }

    /// The result for each unit, after all have become active.
    pub fn started(&self) -> Vec<StartedUnit> {
        let started = |unit: &StartingUnit| StartedUnit {
            unit: unit.unit.clone(),
            changed: unit.action != StartAction::Await,
        };
        self.units.iter().map(started).collect()
    }
}

impl StartingUnit {
    fn update(&mut self, current: &UnitStatus) -> Vec<UnitProgress> {
        let mut progress = Vec::new();
        let summary = |current: &UnitStatus| (current.state.active.clone(), current.status.clone());
        if summary(current) != summary(&self.last_status) {
            let (active, status) = summary(current);
            progress.push(UnitProgress::StatusChanged { unit: self.unit.clone(), active, status });
        }
        self.last_status = current.clone();
        if !matches!(current.result.as_str(), "" | "success") {
            self.last_failure.clone_from(&current.result);
        }
        // A manual start resets systemd's restart counter.
        self.old_restarts = self.old_restarts.min(current.restarts);
        self.is_up = current.state.active == "active" && self.has_restarted(current);
        if let Some(cause) = self.failure_reason(current) {
            progress.push(UnitProgress::Failed { unit: self.unit.clone(), cause });
        }
        progress
    }

    /// Whether the requested restart has happened. Always true if no restart was requested.
    fn has_restarted(&self, current: &UnitStatus) -> bool {
        match self.action {
            // systemd before version 232 has no invocation ids.
            StartAction::Restart if current.invocation.is_empty() => !current.pending,
            StartAction::Restart => current.invocation != self.old_invocation,
            StartAction::Start | StartAction::Await => true,
        }
    }

    fn failure_reason(&self, current: &UnitStatus) -> Option<String> {
        if self.is_up {
            return None;
        }
        if current.restarts >= self.old_restarts + MAX_RESTARTS {
            return Some(format!(
                "systemd restarted it {MAX_RESTARTS} times ({})",
                self.last_failure
            ));
        }
        // systemd has not finished its job for the unit.
        if current.pending {
            return None;
        }
        match current.state.active.as_str() {
            "failed" => Some(format!("it failed ({})", current.result)),
            "inactive" | "" if !current.state.loaded => Some("systemd has no such unit".to_owned()),
            "inactive" => Some(format!("it ended ({})", current.result)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
