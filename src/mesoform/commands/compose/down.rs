//! `mesoform compose down`.

use super::instances::nothing_to_do;
use super::project::{Deployed, Service};
use crate::cli::{ChangeOptions, ComposeDownArgs, WipeArgs};
use crate::commands::app::goal::Goal;
use crate::commands::app::group::dependencies_first;
use crate::commands::app::{remove, volumes, wipe};
use crate::commands::session::Locked;
use crate::exit::{CommandError, Exit};
use crate::render::count;
use anyhow::{bail, ensure};
use mesoform_api::volumes::{ANCHOR, Volume};
use mesoform_compose::Project;
use std::collections::BTreeSet;

/// `down -v` is a habit from laptops, so it is not enough, even with `--yes`.
pub fn check(args: &ComposeDownArgs) -> Result<(), CommandError> {
    if args.volumes && !args.delete_volumes {
        return Err(CommandError::Usage(
            "-v would delete the project's data on the cluster; nothing was changed. Leave it out to keep the data, or add --delete-volumes".to_owned(),
        ));
    }
    Ok(())
}

pub async fn run(
    project: &Deployed,
    args: &ComposeDownArgs,
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    let (session, mut removed) = (&project.session, project.named_or_active(&args.services)?);
    if let Some(files) = project.files.as_ref().filter(|_| args.remove_orphans) {
        let is_known =
            |name| files.service_names().chain(files.inactive_names()).any(|it| it == name);
        removed.extend(project.services.iter().filter(|service| !is_known(&*service.name)));
    }
    let ids = BTreeSet::from_iter(removed.iter().map(|service| service.app.id.clone()));
    let staying = Vec::from_iter(project.services.iter().filter(|it| !ids.contains(&it.app.id)));
    let mut deleted = Vec::new();
    if args.delete_volumes {
        deleted = volumes::read(&session.client, &project.group).await?;
        let is_whole = args.services.is_empty() && staying.is_empty();
        deleted.retain(|it| ids.contains(&it.app) || is_whole && !is_inactive(project, it));
        leave_out_kept(project, &mut deleted)?;
    }
    if ids.is_empty() && deleted.is_empty() {
        return nothing_to_do(project, &format!("{} has nothing to remove", project.name));
    }
    if !args.yes {
        let apps = removed
            .iter()
            .map(|it| format!("{} with {}", it.app.id, count(it.app.running, "instance")));
        let mut data = Vec::from_iter(
            deleted.iter().map(|it| format!("{} with its data", volumes::describe(it))),
        );
        if deleted.is_empty() {
            let goals = Vec::from_iter(ids.iter().map(|id| Goal::removed(id)));
            data = volumes::after_removal(&session.client, &goals).await?;
        }
        session.confirm_removal(apps.chain(data).collect()).await?;
    }
    remove_in_order(project, &removed, staying.is_empty(), options).await?;
    for id in BTreeSet::from_iter(deleted.into_iter().map(|volume| volume.app)) {
        let (risks, api) = (options.risks.clone(), session.options.clone());
        let args =
            WipeArgs { id, instances: Vec::new(), yes: true, force: options.force, risks, api };
        wipe::run(session, &args).await?;
    }
    if args.services.is_empty() && !staying.is_empty() {
        let names = Vec::from_iter(staying.iter().map(|service| service.name.as_str())).join(" ");
        let down = project.command(&format!("down {names}"));
        session.warn(&format!("orphans and services of other profiles stay; {down} removes them"));
    }
    Ok(Exit::Success)
}

/// A service may need those that it depends on until it has ended, such as for its last writes.
async fn remove_in_order(
    project: &Deployed,
    services: &[&Service],
    is_whole: bool,
    options: &ChangeOptions,
) -> anyhow::Result<()> {
    let running = BTreeSet::from_iter(services.iter().filter_map(|it| it.app.deployment.clone()));
    ensure!(running.is_empty() || options.force, Locked(Vec::from_iter(running)));
    let mut left = dependencies_first(&project.session, services.iter().map(|it| &it.app)).await?;
    while !left.is_empty() {
        let needed = BTreeSet::from_iter(left.iter().flat_map(|it| it.dependencies.clone()));
        let mut ids =
            Vec::from_iter(left.extract_if(.., |it| !needed.contains(&it.id)).map(|it| it.id));
        // Only a cycle leaves none.
        if ids.is_empty() {
            ids.extend(left.drain(..).map(|member| member.id));
        }
        if is_whole && left.is_empty() {
            ids = vec![project.group.clone()];
        }
        remove::run(&project.session, &ids, true, options).await?;
    }
    Ok(())
}

/// Whether the volume belongs to a service of another profile.
fn is_inactive(project: &Deployed, volume: &Volume) -> bool {
    let mut names = project.files.iter().flat_map(Project::inactive_names);
    names.any(|name| project.record.iter().any(|it| it.services.get(name) == Some(&volume.app)))
}

/// Leaves out the data that Compose would keep. The volumes of an app can only be deleted together.
fn leave_out_kept(project: &Deployed, all: &mut Vec<Volume>) -> anyhow::Result<()> {
    let is_kept = |it: &Volume| Project::outlives_down(project.files.as_ref(), &it.container_path);
    let kept = Vec::from_iter(all.extract_if(.., |volume| is_kept(volume)));
    all.retain(|it| it.container_path != ANCHOR || kept.iter().all(|kept| kept.app != it.app));
    for volume in &kept {
        let (what, options) = (volumes::describe(volume), project.session.client.options());
        let wipe = format!("`mesoform volume wipe {}{options}`", volume.app);
        if all.iter().any(|other| other.app == volume.app) {
            bail!(
                "Compose would keep {what}, but the volumes of a service can only be deleted together; nothing was changed. After `down` without -v, {wipe} deletes all of them"
            );
        }
        project.session.warn(&format!("{what} stays, as under Compose; {wipe} deletes it"));
    }
    Ok(())
}
