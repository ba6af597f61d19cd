//! What a deployment changes, as the scheduler computes it.

use super::goal::Goal;
use crate::commands::definitions::diff;
use crate::render::{Style, count, one_line};
use mesoform_api::deploy::{Action, AppPlan, DeployPlan, Difference};
use std::collections::BTreeSet;

/// The fields that mean nothing to the author of a Compose file, with the line that stands for them.
const COMPOSE_FIELDS: [(&str, &str); 5] = [
    ("container.volumes", "its mounts change"),
    ("labels.MESOFORM_FILL", "its mounts change"),
    ("labels.MESOFORM_VOLUMES_OF", "its mounts change"),
    ("fetch", "the files that are sent change"),
    ("labels.compose.restarts-with", "a service that it depends on changes"),
];

pub fn goals(plan: &DeployPlan) -> Vec<Goal> {
    let goal = |app: &AppPlan| match &app.version {
        Some(version) => Goal {
            is_new: app.action == Action::Create,
            awaits_promotion: plan.canary.as_ref() == Some(&app.id),
            ..Goal::running(&app.id, version)
        },
        None => Goal::removed(&app.id),
    };
    plan.apps.iter().map(goal).collect()
}

/// Only a check shows the fields of new apps, and says that an app fits.
pub fn text(
    plan: &DeployPlan,
    style: Style,
    is_check: bool,
    canary_percent: Option<u8>,
    is_of_compose: bool,
) -> String {
    let name = |id: &str| style.strong(&one_line(&format!("{id}:")));
    let group = |(id, action): (&String, &Action)| {
        let action = match action {
            Action::Create => "create the group",
            Action::Remove => "remove the group",
            _ => "change the dependencies of the group",
        };
        format!("{} {}\n", name(id), style.changed(action))
    };
    let mut text: String = plan.changed_groups.iter().map(group).collect();
    for app in &plan.apps {
        let instances = count(app.instances, "instance");
        let share = canary_percent.filter(|_| plan.canary.as_ref() == Some(&app.id));
        let share = share.map(|percent| format!("{percent}% of the requests")).unwrap_or_default();
        let action = match app.action {
            Action::None if !share.is_empty() => style.changed(&format!("give the canary {share}")),
            _ if !share.is_empty() => style.changed(&format!("start a canary with {share}")),
            Action::Create => style.changed(&format!("create with {instances}")),
            Action::Update => style.changed("update, and replace all instances"),
            Action::Scale
                if app.differences.iter().all(|it| it.field.starts_with("labels"))
                    && !app.differences.is_empty() =>
            {
                style.changed("update, and keep the instances")
            }
            Action::Scale => style.changed(&format!("scale to {instances}")),
            Action::Remove => style.bad("remove"),
            Action::None if plan.attached_to.is_some() => {
                "unchanged; following its release".to_owned()
            }
            Action::None => "unchanged".to_owned(),
            Action::Unknown => style.changed("change"),
        };
        text += &format!("{} {action}\n", name(&app.id));
        if is_check || app.action != Action::Create {
            let summary = |it: &Difference| {
                COMPOSE_FIELDS
                    .iter()
                    .find(|(start, _)| is_of_compose && it.field.starts_with(start))
                    .map(|(_, line)| *line)
            };
            text += &diff(
                &Vec::from_iter(app.differences.iter().filter(|it| summary(it).is_none()).cloned()),
                style,
            );
            let lines = BTreeSet::from_iter(
                app.differences.iter().filter_map(summary).filter(|_| app.action != Action::Create),
            );
            text.extend(lines.into_iter().map(|line| format!("  {line}\n")));
        }
        text.extend(
            app.old_secrets
                .iter()
                .map(|name| format!("  the secret {} has a new value\n", one_line(name))),
        );
        text.extend(app.pre_deploy_task.iter().map(|_| "  its migration runs first\n"));
        text.extend(
            app.missing_secrets
                .iter()
                .map(|cause| format!("  {} {}\n", style.bad("cannot start:"), one_line(cause))),
        );
        text.extend(app.waits_for_promotion.then_some("  it waits for the promotion\n"));
        for volume in &app.unused_volumes {
            text += &format!("  {} {}\n", style.bad("warning:"), one_line(volume));
        }
        match &app.fit {
            Some(fit) if !fit.fits => {
                let reason = one_line(fit.reason.as_deref().unwrap_or_default());
                let share = format!("{} of {}", fit.placed, count(fit.needed, "new instance"));
                text += &format!("  {} room for {share}; {reason}\n", style.bad("does not fit:"));
            }
            Some(fit) if is_check => {
                let instances = count(fit.needed, "new instance");
                text += &format!("  {} room for {instances}\n", style.good("fits:"));
            }
            _ => {}
        }
    }
    // A check, and a release of only jobs, describe them in full.
    let jobs = plan
        .jobs
        .iter()
        .filter(|job| job.change != Action::None && !is_check && !plan.apps.is_empty());
    text.extend(jobs.map(|job| {
        format!("{} {} the job when the apps are ready\n", name(&job.name), job.change)
    }));
    text
}
