//! `mesoform compose start`, `stop`, `restart` and `scale`.

use super::project::{Deployed, Service};
use crate::cli::ChangeOptions;
use crate::commands::app::group::{Member, dependencies_first};
use crate::commands::app::history::{self, History};
use crate::commands::app::scale;
use crate::commands::find_cluster::note;
use crate::exit::Exit;
use crate::render::count;
use anyhow::{bail, ensure};
use mesoform_api::apps::AppState;
use serde_json::json;

pub async fn stop(
    project: &Deployed,
    names: &[String],
    is_confirmed: bool,
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    ensure!(!project.services.is_empty(), project.absence());
    let mut services = project.named_or_active(names)?;
    services.retain(|service| !service.is_stopped());
    if services.is_empty() {
        return nothing_to_do(project, "the services are already stopped");
    }
    if !is_confirmed {
        let describe = |Service { app, .. }: &&Service| {
            format!("{} with {}", app.id, count(app.running, "instance"))
        };
        project.session.confirm("stops on", services.iter().map(describe).collect()).await?;
    }
    for member in in_order(project, &services).await?.iter().rev() {
        scale::run(&project.session, &member.id, 0, options).await?;
    }
    Ok(Exit::Success)
}

pub async fn start(
    project: &Deployed,
    names: &[String],
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    ensure!(!project.services.is_empty(), project.absence());
    let selected = project.named_or_active(names)?;
    let mut needed = Vec::from_iter(selected.iter().map(|service| service.app.id.clone()));
    let all = in_order(project, &project.named_or_all(&[])?).await?;
    for member in all.iter().rev() {
        if needed.contains(&member.id) {
            needed.extend(member.dependencies.iter().cloned());
        }
    }
    let mut stopped = Vec::new();
    for member in all.iter().filter(|member| needed.contains(&member.id)) {
        let Some(service) = service_of(project, member) else { continue };
        let is_named = names.contains(&service.name);
        if is_named {
            refuse_migration(project, service, member)?;
        }
        // A command that has run to its end, and a service that never had instances, start only by their names.
        if service.is_stopped() && (is_named || service.app.state != AppState::Finished) {
            let number = last_number(project, &member.id).await?.or(is_named.then_some(1));
            stopped.extend(number.map(|number| (&member.id, number)));
        }
    }
    if stopped.is_empty() {
        return nothing_to_do(project, "no service is stopped");
    }
    for (id, number) in stopped {
        scale::run(&project.session, id, number, options).await?;
    }
    Ok(Exit::Success)
}

/// As in Compose, this starts a stopped service. Beside running ones, that needs its name: somebody has stopped it on purpose.
pub async fn restart(
    project: &Deployed,
    names: &[String],
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    ensure!(!project.services.is_empty(), project.absence());
    let mut services = project.named_or_active(names)?;
    if names.is_empty() && services.iter().all(|service| service.is_stopped()) {
        return start(project, names, options).await;
    }
    for service in services.extract_if(.., |service| names.is_empty() && service.is_stopped()) {
        if service.app.state != AppState::Finished {
            let start = project.command(&format!("start {}", service.name));
            note(&format!("{} stays stopped; {start} starts it", service.name));
        }
    }
    let members = in_order(project, &services).await?;
    let pairs =
        Vec::from_iter(members.iter().filter_map(|it| Some((service_of(project, it)?, it))));
    pairs.iter().try_for_each(|(service, member)| refuse_migration(project, service, member))?;
    for (service, Member { id, .. }) in pairs {
        if service.is_stopped() {
            let number = last_number(project, id).await?.unwrap_or(1);
            scale::run(&project.session, id, number, options).await?;
        } else {
            scale::update_old_proxies(&project.session, id, options).await?;
            scale::restart(&project.session, id, options).await?;
        }
    }
    Ok(Exit::Success)
}

pub async fn scale(
    project: &Deployed,
    replicas: &[(String, u32)],
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    let names = Vec::from_iter(replicas.iter().map(|(name, _)| name.clone()));
    let mut changes = Vec::new();
    for member in in_order(project, &project.named_or_all(&names)?).await? {
        let Some(service) = service_of(project, &member) else { continue };
        refuse_migration(project, service, &member)?;
        let last = replicas.iter().rfind(|(name, _)| *name == service.name);
        changes.extend(last.map(|(_, count)| (member.id, *count)));
    }
    for (id, count) in changes {
        scale::run(&project.session, &id, count, options).await?;
    }
    Ok(Exit::Success)
}

async fn in_order(project: &Deployed, services: &[&Service]) -> anyhow::Result<Vec<Member>> {
    dependencies_first(&project.session, services.iter().map(|service| &service.app)).await
}

fn service_of<'a>(project: &'a Deployed, member: &Member) -> Option<&'a Service> {
    project.services.iter().find(|service| service.app.id == member.id)
}

fn refuse_migration(project: &Deployed, service: &Service, member: &Member) -> anyhow::Result<()> {
    if scale::is_migration(&member.definition) {
        let run = project.command(&format!("run {}", service.name));
        bail!("{} is a migration, and has no instances; {run} repeats it", service.name);
    }
    Ok(())
}

/// The number of instances of the last version that had any.
async fn last_number(project: &Deployed, id: &str) -> anyhow::Result<Option<u32>> {
    let client = &project.session.client;
    for version in History::read(client, id).await?.versions() {
        let number = history::definition(client, id, version).await?["instances"].as_u64();
        if let Some(number @ 1..) = number.and_then(|number| u32::try_from(number).ok()) {
            return Ok(Some(number));
        }
    }
    Ok(None)
}

pub fn nothing_to_do(project: &Deployed, reason: &str) -> anyhow::Result<Exit> {
    let line = format!("{reason}; nothing was changed");
    project.session.say(&line, "summary", json!({ "changed": 0, "finished": true }))?;
    Ok(Exit::Success)
}
