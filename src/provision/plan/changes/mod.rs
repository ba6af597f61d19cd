//! Compares a plan with a host.
//!
//! The steps are compared in order with an expected state, which each step updates. So a step sees
//! the effect of earlier ones: a unit restarts because an earlier step changes a file that it
//! reads.

mod accounts;
mod certificate;
mod engine;
mod files;
mod packages;
mod units;
mod versions;

use crate::{Change, ChangeKind, Diff, HostState, Plan, ResourceKind, Step};
use jiff::Timestamp;

/// Returns the changes that applying `plan` to a host would make, in order. The list is empty if
/// the host matches the plan.
pub fn changes(plan: &Plan, observed: &HostState, now: Timestamp) -> Vec<Change> {
    let mut expected = ExpectedState { host: observed.clone(), plan, now };
    let mut all = Vec::new();
    for (number, step) in plan.steps.iter().enumerate() {
        all.extend(expected.apply_step(step).into_iter().map(|found| found.in_step(number)));
    }
    all
}

/// The state that the host would have after the steps compared so far. Each `apply_…` method
/// simulates one step on this state, and returns the differences from the previous state.
struct ExpectedState<'a> {
    host: HostState,
    plan: &'a Plan,
    now: Timestamp,
}

impl ExpectedState<'_> {
    fn apply_step(&mut self, step: &Step) -> Vec<Difference> {
        match step {
            Step::User { name, .. } => self.apply_user(name),
            Step::UserAbsent { name } => self.apply_user_absent(name),
            Step::Directory { path, ownership } => self.apply_directory(path, ownership),
            Step::File { path, ownership, content } => self.apply_file(path, ownership, content),
            Step::Credential { path, ownership, sha256, .. } => {
                self.apply_credential(path, ownership, sha256)
            }
            Step::Binary { path, sha256, .. } => self.apply_binary(path, sha256),
            Step::Link { path, target } => self.apply_link(path, target),
            Step::Absent { path, .. } => self.apply_absent(path),
            Step::Certificate { dir, role, .. } => self.apply_certificate(step, dir, role),
            Step::Unit { name, enabled, inputs } => self.apply_unit(name, *enabled, inputs),
            Step::UnitAbsent { name } => self.apply_unit_absent(name),
            Step::Versions { dir, unused_to_keep, .. } => self.apply_versions(dir, *unused_to_keep),
            Step::Packages { names, unless } => self.apply_packages(names, unless),
            Step::EngineSettings { registries } => self.apply_engine_settings(registries),
            Step::Engine { settings } => self.apply_engine(*settings),
        }
    }
}

/// A [`Change`] without its step index.
struct Difference {
    kind: ChangeKind,
    resource: ResourceKind,
    subject: String,
    reasons: Vec<String>,
    diff: Option<Diff>,
}

impl Difference {
    fn new(kind: ChangeKind, resource: ResourceKind, subject: impl ToString) -> Self {
        Self { kind, resource, subject: subject.to_string(), reasons: Vec::new(), diff: None }
    }

    fn with_reasons(mut self, reasons: Vec<String>) -> Self {
        self.reasons = reasons;
        self
    }

    fn in_step(self, step: usize) -> Change {
        let Self { kind, resource, subject, reasons, diff } = self;
        Change { step, kind, resource, subject, reasons, diff }
    }
}

#[cfg(test)]
mod tests;
