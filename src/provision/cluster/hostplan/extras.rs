//! Files and units that the operator adds, and the order in which all units of a host start.

use super::accounts::Accounts;
use super::{HostContext, PlanBuilder, services};
use crate::spec::{ExtraUnit, Extras};
use crate::{HostPaths, HostPlanError, HostSpec, Service, graph};
use mesoform_plan::{Ownership, Step, unit_file};
use std::path::PathBuf;

/// Drop-in with the additional dependencies of a unit.
const DROP_IN: &str = "10-mesoform-needs.conf";

/// The units of mesoform and of the operator, in the order of their dependencies.
pub(super) fn units(
    builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    let extras = &host_context.host.extras;
    let waves = graph::start_order(&extras.unit_dependencies(&host_context.host.services))?;
    let mut steps = Vec::new();
    for name in waves.into_iter().flatten() {
        steps.extend(needs_drop_in(extras, host_context.host, &name));
        match name.parse::<Service>() {
            Ok(service) => steps.extend(services::unit(builder, host_context, service, accounts)?),
            Err(_) => steps.extend(extra_unit(extras, &name)),
        }
    }
    Ok(steps)
}

fn extra_unit(extras: &Extras, name: &str) -> Vec<Step> {
    let Some(ExtraUnit { name, content, enabled }) = extras.units.iter().find(|u| u.name == name)
    else {
        return Vec::new();
    };
    let path = unit_file(name);
    let file = Step::File {
        path: path.clone(),
        ownership: Ownership::root(0o644),
        content: content.clone(),
    };
    vec![file, Step::Unit { name: name.clone(), enabled: *enabled, inputs: vec![path] }]
}

/// Writes a drop-in with `Wants=` and `After=` for the unit's dependencies from
/// `mesoform_unit_needs`. Dependencies on services of other hosts are omitted. If no dependency is
/// left, an earlier drop-in is removed.
fn needs_drop_in(extras: &Extras, host: &HostSpec, name: &str) -> Vec<Step> {
    let is_on_host = |need: &&String| match need.parse::<Service>() {
        Ok(service) => host.runs(service),
        Err(_) => extras.units.iter().any(|unit| unit.name == **need),
    };
    let wanted = extras.needs.get(name).into_iter().flatten().filter(is_on_host);
    let units: Vec<String> = wanted.map(|need| unit_name(need)).collect();
    let folder = drop_in_folder(name);
    if units.is_empty() {
        return vec![Step::Absent { path: folder.join(DROP_IN), recursive: false }];
    }
    let units = units.join(" ");
    let content = format!(
        "# Dependencies from mesoform_unit_needs. Written by mesoform: change the inventory, not this file.\n[Unit]\nWants={units}\nAfter={units}\n"
    );
    vec![
        Step::Directory { path: folder.clone(), ownership: Ownership::root(0o755) },
        Step::File { path: folder.join(DROP_IN), ownership: Ownership::root(0o644), content },
    ]
}

/// The unit of a service, or the operator's unit `name`.
fn unit_name(name: &str) -> String {
    match name.parse::<Service>() {
        Ok(service) => service.unit(),
        Err(_) => name.to_owned(),
    }
}

fn drop_in_folder(name: &str) -> PathBuf {
    unit_file(&format!("{}.d", unit_name(name)))
}

/// Removes the operator's extra files and units. Keeps folders, which may contain other files.
pub(super) fn remove(host: &HostSpec, paths: &HostPaths) -> Vec<Step> {
    let extras = &host.extras;
    let units = || extras.units.iter().map(|unit| &unit.name).rev();
    let mut steps: Vec<Step> =
        units().map(|name| Step::UnitAbsent { name: name.clone() }).collect();
    let files = extras.files.iter().filter_map(|step| match step {
        Step::File { path, .. } => Some(path.clone()),
        _ => None,
    });
    let unit_files = units().map(|name| paths.units.join(name));
    let absent = |path| Step::Absent { path, recursive: false };
    steps.extend(unit_files.chain(files).map(absent));
    steps.extend(
        extras
            .needs
            .keys()
            .map(|name| Step::Absent { path: drop_in_folder(name), recursive: true }),
    );
    steps
}
