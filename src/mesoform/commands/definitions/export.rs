//! Definitions that another cluster has exported: deploys them without running them, and checks the valid ones.

use crate::commands::definitions::read::{Definition, Mistake};
use mesoform_api::deploy::{Action, DeployPlan};
use mesoform_api::jobs::JobPlan;
use mesoform_api::labels::{EVERY_AGENT, PRE_DEPLOY, SCALE_METRIC};
use serde_json::Value;

/// The lists in a group.
const MEMBERS: [&str; 3] = ["apps", "pods", "groups"];

/// Sets the instances of all apps and pods to 0. Returns the labels that would start something nevertheless.
pub fn suspend(definitions: &mut [Definition]) -> Vec<Mistake> {
    let mut mistakes = Vec::new();
    for definition in definitions {
        let message = "starts tasks also with --suspended; add this label when the app should run";
        let labels = suspend_member(&mut definition.value, "");
        mistakes.extend(labels.iter().map(|path| definition.mistake(path, message)));
    }
    mistakes
}

fn suspend_member(value: &mut Value, path: &str) -> Vec<String> {
    let Some(fields) = value.as_object_mut() else { return Vec::new() };
    let is_group = path.rsplit('/').nth(1) == Some("groups")
        || MEMBERS.iter().any(|it| fields.contains_key(*it));
    if is_group {
        let lists = fields.iter_mut().filter(|(name, _)| MEMBERS.contains(&name.as_str()));
        let members = lists.flat_map(|(name, list)| {
            let items = list.as_array_mut().into_iter().flatten().enumerate();
            items.flat_map(move |(index, it)| suspend_member(it, &format!("{path}/{name}/{index}")))
        });
        return members.collect();
    }
    match fields.contains_key("containers") {
        true => fields
            .insert("scaling".to_owned(), serde_json::json!({ "kind": "fixed", "instances": 0 })),
        false => fields.insert("instances".to_owned(), 0.into()),
    };
    let labels = [EVERY_AGENT.name, PRE_DEPLOY.name, SCALE_METRIC.name].into_iter();
    labels
        .filter(|name| value["labels"].get(name).is_some())
        .map(|name| format!("{path}/labels/{name}"))
        .collect()
}

pub fn disable(jobs: &mut [Definition]) {
    for fields in jobs.iter_mut().filter_map(|job| job.value.as_object_mut()) {
        fields.insert("disabled".to_owned(), true.into());
    }
}

/// A second deployment of an export must not stop the apps that have moved already.
pub fn refuse_to_stop(plan: &DeployPlan) -> anyhow::Result<()> {
    let existing = plan.apps.iter().filter(|app| app.action != Action::Create);
    let is_count = |field: &str| ["instances", "scaling.instances"].contains(&field);
    let stopped = existing.filter(|app| app.differences.iter().any(|it| is_count(&it.field)));
    let ids = Vec::from_iter(stopped.map(|app| app.id.as_str())).join(", ");
    anyhow::ensure!(
        ids.is_empty(),
        "--suspended would stop {ids} on this cluster; nothing was changed. Add --yes if that is meant"
    );
    Ok(())
}

/// The list `all` without the apps, pods and groups that have a mistake at one of the scheduler's `paths`, such as
/// `(0)/apps(2)/cmd`. An app with an unsupported field loses only that.
pub fn without<'a>(mut all: Value, paths: impl Iterator<Item = &'a str>) -> Value {
    for path in paths {
        let mut steps = path.split(['/', '(', ')']).filter(|step| !step.is_empty()).peekable();
        let mut pointer = format!("/{}", steps.next().unwrap_or_default());
        while let Some(list) = steps.next_if(|step| MEMBERS.contains(step)) {
            pointer += &format!("/{list}/{}", steps.next().unwrap_or_default());
        }
        pointer.extend(
            steps.next_if(|step| ["gpus", "executor"].contains(step)).map(|it| format!("/{it}")),
        );
        all.pointer_mut(&pointer).map(Value::take);
    }
    remove_nulls(&mut all);
    all
}

fn remove_nulls(list: &mut Value) {
    let Some(items) = list.as_array_mut() else { return };
    items.retain(|item| !item.is_null());
    let fields = items.iter_mut().filter_map(Value::as_object_mut).flatten();
    fields
        .filter(|(name, _)| MEMBERS.contains(&name.as_str()))
        .for_each(|(_, list)| remove_nulls(list));
}

/// What the comparison with the cluster has found, without the warnings about single fields.
pub fn obstacles(plan: &DeployPlan) -> impl Iterator<Item = String> {
    let of_apps = plan.apps.iter().flat_map(|app| {
        let misfit = app.fit.iter().filter(|it| !it.fits).flat_map(|it| &it.reason);
        let misfit = misfit.map(|reason| format!("{}: does not fit: {reason}", app.id));
        misfit.chain(
            app.missing_secrets.iter().map(|cause| format!("{}: cannot start: {cause}", app.id)),
        )
    });
    plan.warnings.iter().filter(|it| !it.starts_with('(')).cloned().chain(of_apps)
}

/// Nor must it disable the jobs that have moved.
pub fn refuse_to_disable(plans: &[JobPlan]) -> anyhow::Result<()> {
    let disabled =
        plans.iter().filter(|job| job.differences.iter().any(|it| it.field == "disabled"));
    let names = Vec::from_iter(disabled.map(|job| job.name.as_str())).join(", ");
    anyhow::ensure!(
        names.is_empty(),
        "--suspended would disable {names} on this cluster; nothing was changed. Leave moved jobs out, or disable them first"
    );
    Ok(())
}
