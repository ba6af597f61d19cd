//! `mesoform app rollback`.

use super::definitions::Definition;
use super::deploy::{self, Mode};
use super::goal::Goal;
use super::lookup::find_app;
use super::session::{Session, Started};
use super::wait;
use crate::cli::RollbackArgs;
use crate::commands::api::{ApiClient, query_value};
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::{Context as _, bail};
use axum::http::Method;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
struct Versions {
    versions: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Deployment {
    id: String,
    affected_apps: Vec<String>,
    affected_pods: Vec<String>,
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    actions: Vec<Action>,
}

#[derive(Deserialize)]
struct Action {
    action: String,
    #[serde(alias = "pod")]
    app: String,
}

pub async fn run(session: &Session, args: &RollbackArgs) -> anyhow::Result<Exit> {
    let client = &session.client;
    let app = find_app(client, &args.id).await?;
    if let (Some(deployment), None) = (&app.deployment, &args.version) {
        return undo_deployment(session, deployment, args).await;
    }
    let all = versions(client, &app.id).await?;
    let version = match &args.version {
        Some(start) => named(&app.id, &all, start)?,
        None => previous(session, &app.id, &all).await?,
    };
    if !session.is_json() {
        render::print_result(&format!("returning to the version {}\n", one_line(version)))?;
    }
    let definition = Definition::new(version, definition(client, &app.id, version).await?);
    let mode = Mode { check: false, is_confirmed: args.yes, change: args.change };
    deploy::apply(session, &[definition], mode).await
}

/// The stored versions of an app, beginning with the current one.
pub async fn versions(client: &ApiClient, app: &str) -> anyhow::Result<Vec<String>> {
    Ok(client.get::<Versions>(&format!("/mesoform/apps{app}/versions")).await?.versions)
}

pub async fn definition(client: &ApiClient, app: &str, version: &str) -> anyhow::Result<Value> {
    client.get(&format!("/mesoform/apps{app}/versions/{}", query_value(version))).await
}

fn named<'a>(app: &str, versions: &'a [String], start: &str) -> anyhow::Result<&'a str> {
    let matching: Vec<&String> = versions.iter().filter(|it| it.starts_with(start)).collect();
    match matching[..] {
        [version] => Ok(version),
        [] => bail!("{app} has no version {start}; it has:\n  {}", versions.join("\n  ")),
        _ => bail!("several versions of {app} begin with {start}:\n  {}", versions.join("\n  ")),
    }
}

/// The latest version with another definition. A restart creates a version with the same one.
async fn previous<'a>(
    session: &Session,
    app: &str,
    versions: &'a [String],
) -> anyhow::Result<&'a str> {
    let mut current = None;
    for version in versions {
        let mut fields = definition(&session.client, app, version).await?;
        if let Some(fields) = fields.as_object_mut() {
            fields.retain(|name, _| !["version", "versionInfo"].contains(&name.as_str()));
        }
        if *current.get_or_insert_with(|| fields.clone()) != fields {
            return Ok(version);
        }
    }
    let remove = session.command(&format!("remove {app}"));
    bail!("{app} has no earlier version that differs; {remove} removes the app")
}

async fn undo_deployment(session: &Session, id: &str, args: &RollbackArgs) -> anyhow::Result<Exit> {
    let running: Vec<Deployment> = session.client.get("/v2/deployments").await?;
    let deployment = running.into_iter().find(|deployment| deployment.id == id);
    let deployment = deployment.context("the deployment has just ended; nothing was changed")?;
    let affected = [&deployment.affected_apps[..], &deployment.affected_pods].concat();
    let actions = deployment.steps.iter().flat_map(|step| &step.actions);
    let created: Vec<&String> =
        actions.filter(|it| it.action.starts_with("Start")).map(|it| &it.app).collect();
    if !created.is_empty() && !args.yes {
        let line = |app: &&String| format!("{app}, which the running deployment has created");
        let removed: Vec<Goal> = created.iter().map(|app| Goal::removed(app)).collect();
        let volumes = super::volumes::after_removal(&session.client, &removed).await?;
        session.confirm_removal(created.iter().map(line).chain(volumes).collect()).await?;
    }
    if !session.is_json() {
        let apps = one_line(&affected.join(", "));
        render::print_result(&format!("undoing the running deployment of {apps}\n"))?;
    }
    let path = format!("/v2/deployments/{}", query_value(id));
    let started: Started = session.change(Method::DELETE, &path, None).await?;
    let goal = |app: &String| match created.contains(&app) {
        true => Goal::removed(app),
        false => Goal::running(app, &started.version),
    };
    let goals: Vec<Goal> = affected.iter().map(goal).collect();
    wait::finish(session, Some(&started.deployment_id), &goals, args.change).await
}
