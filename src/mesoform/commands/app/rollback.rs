//! `mesoform app rollback`. The scheduler chooses the versions.

use super::goal::Goal;
use super::history::{self, History};
use super::release::{Mode, Release};
use super::status::{self, Detail};
use super::{lookup, older_cluster, wait};
use crate::cli::RollbackArgs;
use crate::commands::api::query_value;
use crate::commands::session::Session;
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::{Context as _, bail};
use axum::http::Method;
use mesoform_api::apps::AppStatus;
use mesoform_api::deploy::Started;
use mesoform_api::releases::{RollbackPlan, RollbackRequest};
use serde::Deserialize;
use serde_json::json;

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

pub enum Attempt {
    Made(Exit),
    /// The last release has failed and left no trace, so nothing was changed.
    AlreadyUndone(RollbackPlan),
}

/// `id` is absolute.
pub async fn attempt(session: &Session, id: &str, args: &RollbackArgs) -> anyhow::Result<Attempt> {
    let client = &session.client;
    let mut apps = status::read(client, &[id], Detail::Counts).await?;
    apps.retain(|app| app.version.is_some() && lookup::is_at(&app.id, id));
    if apps.is_empty() || id == "/" {
        return Err(lookup::not_found(client, id).await);
    }
    // The undo of a failed release is no deployment to roll back.
    let is_undo = |app: &AppStatus| {
        let undo = app.rollback.as_ref().and_then(|rollback| rollback.undo.as_ref());
        undo.is_some_and(|undo| undo.deployment == app.deployment)
    };
    let running = apps.iter().filter(|app| !is_undo(app)).find_map(|app| app.deployment.as_ref());
    if let (Some(deployment), None) = (running, &args.version) {
        return undo_deployment(session, deployment, args).await.map(Attempt::Made);
    }
    if history::releases(client, id).await?.is_none() {
        let definition = older_cluster::earlier_version(session, id, &apps, args).await?;
        return Release::new(session, Mode::of_rollback(args), vec![definition], 0)
            .apply()
            .await
            .map(Attempt::Made);
    }
    let mut release = Release::new(session, Mode::of_rollback(args), Vec::new(), 0);
    let (version, keep_instances) = (args.version.clone(), args.keep_instances);
    release.request.roll_back =
        Some(RollbackRequest { id: id.to_owned(), version, keep_instances });
    let chosen = release.validate(|_| {}).await?.rollback.unwrap_or_default();
    if !chosen.already_undone {
        if let Some(version) = chosen.version.filter(|_| !session.is_json()) {
            render::print_result(&format!("returning to the version {}\n", one_line(&version)))?;
        }
        return release.apply().await.map(Attempt::Made);
    }
    Ok(Attempt::AlreadyUndone(chosen))
}

pub async fn run(session: &Session, args: &RollbackArgs) -> anyhow::Result<Exit> {
    let id = lookup::absolute(&lookup::resolve(&session.client, &args.id).await);
    let chosen = match attempt(session, &id, args).await? {
        Attempt::Made(exit) => return Ok(exit),
        Attempt::AlreadyUndone(chosen) => chosen,
    };
    let further = chosen.version.as_ref().map(|version| {
        format!(
            "; to go further back, run {}",
            session.command(&format!("rollback {id} {version}"))
        )
    });
    let mut line = format!(
        "the last release of {id} has failed, and was undone or refused; nothing was changed{}",
        further.unwrap_or_default()
    );
    for (app, version) in &chosen.kept {
        let command = session.command(&format!("rollback {app} {version}"));
        line += &format!(
            "; {app} has kept its new version, and {command} returns it to the one before"
        );
    }
    session.say(&line, "summary", json!({ "changed": 0, "finished": true, "rollback": chosen }))?;
    Ok(Exit::Success)
}

async fn undo_deployment(session: &Session, id: &str, args: &RollbackArgs) -> anyhow::Result<Exit> {
    let running: Vec<Deployment> = session.client.get("/v2/deployments").await?;
    let deployment = running.into_iter().find(|deployment| deployment.id == id);
    let deployment = deployment.context("the deployment has just ended; nothing was changed")?;
    let affected = [&deployment.affected_apps[..], &deployment.affected_pods].concat();
    let actions = deployment.steps.iter().flat_map(|step| &step.actions);
    let created: Vec<&String> =
        actions.filter(|it| it.action.starts_with("Start")).map(|it| &it.app).collect();
    if let [app] = &affected[..]
        && created.is_empty()
        && History::read(&session.client, app).await?.usable_versions().next().is_none()
    {
        bail!(older_cluster::no_version(session, app));
    }
    if args.keep_instances {
        session.warn("--keep-instances has no effect on the rollback of a running deployment");
    }
    if !created.is_empty() && !args.yes {
        let line = |app: &&String| format!("{app}, which the running deployment has created");
        let removed: Vec<Goal> = created.iter().map(|app| Goal::removed(app)).collect();
        let volumes = super::volumes::after_removal(&session.client, &removed).await?;
        session.confirm_removal(created.iter().map(line).chain(volumes).collect()).await?;
    } else if affected.len() > 1 && !args.yes {
        let line = format!(
            "This undoes the running deployment for all of its apps: {}",
            affected.join(", ")
        );
        anyhow::ensure!(
            crate::commands::confirm::confirm_on_terminal(vec![line]).await,
            "not confirmed; nothing was changed"
        );
    }
    let path = format!("/v2/deployments/{}", query_value(id));
    let started: Started = session.change_at(Method::DELETE, &path, None).await?;
    if !session.is_json() {
        let apps = one_line(&affected.join(", "));
        render::print_result(&format!("undoing the running deployment of {apps}\n"))?;
    }

    let goal = |app: &String| match created.contains(&app) {
        true => Goal::removed(app),
        false => Goal::running(app, &started.version),
    };
    let goals: Vec<Goal> = affected.iter().map(goal).collect();
    wait::finish(session, Some(&started.deployment_id), &goals, args.change.wait).await
}
