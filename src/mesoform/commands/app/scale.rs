//! `mesoform app scale`, `restart` and `promote`.

use super::goal::Goal;
use super::lookup::find_app;
use super::wait;
use crate::cli::{ChangeOptions, WaitOptions};
use crate::commands::session::Session;
use crate::exit::Exit;
use mesoform_api::Route as _;
use mesoform_api::apps::AppState;
use mesoform_api::routes::{ChangeApp, PauseScaling, PromoteCanary, RestartApp};
use mesoform_api::scaling::Pause;
use serde_json::json;

pub async fn run(
    session: &Session,
    id: &str,
    instances: u32,
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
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

pub async fn restart(session: &Session, id: &str, options: &ChangeOptions) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
    let started = session.change(RestartApp.at(&[&app.id]).with("force", options.force)).await?;
    let goal = Goal::running(&app.id, &started.version);
    wait::finish(session, Some(&started.deployment_id), &[goal], options.wait).await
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
