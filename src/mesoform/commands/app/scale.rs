//! `mesoform app scale`, `restart` and `promote`.

use super::goal::Goal;
use super::lookup::{absolute, find_app, project};
use super::{history, wait};
use crate::cli::{ChangeOptions, WaitOptions};
use crate::commands::session::Session;
use crate::exit::Exit;
use mesoform_api::Route as _;
use mesoform_api::apps::{AppState, AppStatus};
use mesoform_api::labels::{PLAIN, PRE_DEPLOY};
use mesoform_api::routes::{
    ChangeApp, ListCommands, ListSecrets, PauseScaling, PromoteCanary, RestartApp,
};
use mesoform_api::scaling::Pause;
use mesoform_cluster::RunError;
use mesoform_compose::labels_for_old_proxy;
use serde_json::{Value, json};

pub async fn run(
    session: &Session,
    id: &str,
    instances: u32,
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
    let has_ended =
        app.state == AppState::Finished || app.state == AppState::Failing && app.wanted == 0;
    if instances > 0 && has_ended {
        let version = app.version.as_deref().unwrap_or_default();
        let definition = history::definition(&session.client, &app.id, version).await?;
        let run = session.command(&format!("run {} --migration", app.id));
        anyhow::ensure!(
            !is_migration(&definition),
            "{} is a migration, and has no instances; {run} repeats it",
            app.id
        );
        // Instances that have ended still count towards `instances`, so scaling to the same number would start none.
        if definition["instances"] == instances {
            return restart(session, &app.id, options).await;
        }
    }
    let is_autoscaled = app.is_autoscaled();
    // An app for every agent that matches none wants no instance, but is not suspended.
    let awaits_agent = app.wanted == 0 && app.waiting.is_some();
    if app.wanted == instances as usize
        && !is_autoscaled
        && !awaits_agent
        && app.state != AppState::Finished
    {
        let goal = Goal::running(&app.id, &app.version.unwrap_or_default());
        return wait::finish(session, None, &[goal], options.wait).await;
    }

    let call = ChangeApp.at(&[&app.id]).with("force", options.force);
    let mut started = session.change(call.body(&json!({ "instances": instances }))).await?;
    if is_autoscaled {
        // If the app already had this number, the scheduler has neither paused it nor made a version.
        session.change(PauseScaling.at(&[&app.id]).body(&Pause { paused: true })).await?;
        started.version = find_app(&session.client, id).await?.version.unwrap_or_default();
        let resume = session.command(&format!("autoscale {} --resume", app.id));
        session.warn(&format!("autoscaling is paused, until {resume}"));
    }
    if app.deployment.as_ref() == Some(&started.deployment_id) {
        let line = format!("{} scales to {instances} while its release goes on", app.id);
        return session
            .say(&line, "summary", json!({ "deployment": app.deployment, "finished": false }))
            .map(|()| Exit::Success);
    }
    // A scale that replaces another deployment also has to finish that one's work.
    let only_stops = (instances as usize) < app.wanted && app.deployment.is_none();
    let goal = Goal { only_stops, ..Goal::running(&app.id, &started.version) };
    wait::finish(session, Some(&started.deployment_id), &[goal], options.wait).await
}

/// Whether it is a Compose service that runs once. An instance would repeat its command for ever.
pub fn is_migration(definition: &Value) -> bool {
    definition["labels"][PRE_DEPLOY.name] == "[]" && definition["labels"][PLAIN.name] == "true"
}

pub async fn restart(session: &Session, id: &str, options: &ChangeOptions) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
    check_restart(session, &app, options).await?;
    let started = session.change(RestartApp.at(&[&app.id]).with("force", options.force)).await?;
    let goal = Goal::running(&app.id, &started.version);
    wait::finish(session, Some(&started.deployment_id), &[goal], options.wait).await
}

async fn check_restart(
    session: &Session,
    app: &AppStatus,
    options: &ChangeOptions,
) -> anyhow::Result<()> {
    let (client, id) = (&session.client, &app.id);
    if app.state == AppState::Finished {
        let runs = client.ask(ListCommands.at(&[id])).await;
        if runs.is_ok_and(|it| it.commands.iter().any(|it| it.is_migration)) {
            session.warn(&format!(
                "a restart repeats no migration; {} does",
                session.command(&format!("run {id} --migration"))
            ));
        }
    }
    if app.running > 0 && !options.force && !options.wait.no_wait {
        // Not every token and version can list them.
        let secrets = client.ask(ListSecrets.call()).await.map(|it| it.secrets).unwrap_or_default();
        if let Some(secret) = secrets.iter().find(|it| it.problem.is_some() && it.apps.contains(id))
        {
            anyhow::bail!(RunError::Failed(format!(
                "{id} could not start without the secret {}, so it was not restarted; set that first, or add --force",
                secret.name
            )));
        }
    }
    Ok(())
}

/// A proxy that has run since version 0.4 would keep the address of the instance that a restart of `backend` ends.
pub async fn update_old_proxies(
    session: &Session,
    backend: &str,
    options: &ChangeOptions,
) -> anyhow::Result<()> {
    let (client, backend) = (&session.client, absolute(backend));
    let group = backend.rsplit_once('/').map_or("", |(group, _)| group);
    if group.is_empty()
        || options.wait.no_wait
        || !project(client, group).await.is_ok_and(|it| it.addresses.contains_key(&backend))
    {
        return Ok(());
    }
    let all: Value = client.get(&format!("/v2/apps?id={group}/")).await?;
    for app in all["apps"].as_array().into_iter().flatten() {
        let Some((id, labels)) = app["id"].as_str().zip(labels_for_old_proxy(app, &backend)) else {
            continue;
        };
        if announce_restart_of_proxy(session, id).await? {
            let started =
                session.change(ChangeApp.at(&[id]).body(&json!({ "labels": labels }))).await?;
            let goals = [Goal::running(id, &started.version)];
            wait::finish(session, Some(&started.deployment_id), &goals, options.wait).await?;
        }
    }
    Ok(())
}

/// Returns false for a proxy that has a problem: its restart would fail, and block a change that may correct it.
pub async fn announce_restart_of_proxy(session: &Session, id: &str) -> anyhow::Result<bool> {
    let app = find_app(&session.client, id).await?;
    if app.wanted == 0 || app.unhealthy > 0 || app.deployment.is_some() || app.trouble().is_some() {
        return Ok(false);
    }
    let line = format!("{id}: restarting it first, so that it learns the virtual IPs");
    session.say(&line, "step", json!({ "message": line })).map(|()| true)
}

pub async fn promote(session: &Session, id: &str, options: WaitOptions) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
    if let Some(trouble) = app.trouble().filter(|_| app.canary.is_some()) {
        session.warn(trouble);
    }
    let started = session.change(PromoteCanary.at(&[&app.id])).await?;
    let goals = [Goal::running(&app.id, &started.version)];
    wait::finish(session, Some(&started.deployment_id), &goals, options).await
}
