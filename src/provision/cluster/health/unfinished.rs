//! Warns of a change that `up` has begun and not completed.

use super::{Health, HealthProblem};
use crate::{HostPaths, host_list};
use mesoform_plan::{HostState, Plan, Step, fingerprint};
use std::collections::BTreeMap;

const REMEDY: &str = "repeat the last `mesoform up` for all hosts, with the same options";

/// A host with the state of the units in its plan.
pub(crate) struct InspectedHost<'a> {
    pub arch: &'a str,
    pub plan: &'a Plan,
    pub observed: &'a HostState,
}

impl Health {
    #[must_use]
    pub(crate) fn with_unfinished_change(mut self, hosts: &[InspectedHost]) -> Self {
        let findings = pending_restarts(hosts).into_iter().chain(mixed_binaries(hosts));
        let warning = |it| HealthProblem::new(format!("a change is unfinished: {it}"), REMEDY);
        self.warnings.extend(findings.map(warning));
        self
    }
}

/// Compares like `up` when it decides to restart a unit.
fn pending_restarts(hosts: &[InspectedHost]) -> Option<String> {
    let is_pending = |step: &Step, observed: &HostState| {
        let Step::Unit { name, inputs, .. } = step else { return None };
        let unit = observed.units.get(name).filter(|unit| unit.is_up())?;
        Some(*unit.inputs_at_last_start.as_ref()? != fingerprint(inputs, observed)?)
    };
    let pending = hosts.iter().filter(|host| {
        host.plan.steps.iter().any(|step| is_pending(step, host.observed) == Some(true))
    });
    let names: Vec<&str> = pending.map(|host| host.plan.host.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "`up` has not restarted all services on {} with their new binary or settings",
            host_list(names)
        )
    })
}

/// Names two hosts of the same architecture whose services have different binaries.
fn mixed_binaries(hosts: &[InspectedHost]) -> Option<String> {
    let (links, mut first) = (HostPaths::system().bin, BTreeMap::new());
    hosts.iter().find_map(|host| {
        let mut paths = host.observed.paths.iter().filter(|(path, _)| path.starts_with(&links));
        let binary = paths.find_map(|(_, link)| link.target.as_ref())?;
        let name = &host.plan.host;
        let (other, other_binary) = *first.entry(host.arch).or_insert((name, binary));
        (other_binary != binary).then(|| format!("{other} and {name} have different binaries"))
    })
}
