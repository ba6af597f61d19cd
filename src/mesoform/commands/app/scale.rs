//! `mesoform app scale` and `mesoform app restart`.

use super::goal::Goal;
use super::lookup::find_app;
use super::session::{Session, Started};
use super::wait;
use crate::cli::ChangeOptions;
use crate::exit::Exit;
use axum::http::Method;
use serde_json::json;

pub async fn run(
    session: &Session,
    id: &str,
    instances: u32,
    options: ChangeOptions,
) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
    let is_autoscaled = app.is_autoscaled();
    // An app for every agent that matches none wants no instance, but is not suspended.
    let awaits_agent = app.wanted == 0 && app.waiting.is_some();
    if app.wanted == instances as usize && !is_autoscaled && !awaits_agent {
        let goal = Goal::running(&app.id, &app.version.unwrap_or_default());
        return wait::finish(session, None, &[goal], options).await;
    }
    let path = format!("/mesoform/apps{}?force={}", app.id, options.force);
    let body = json!({ "instances": instances });
    let mut started: Started = session.change(Method::PATCH, &path, Some(&body)).await?;
    if is_autoscaled {
        // If the app already had this number, the scheduler has neither paused it nor made a version.
        let (path, body) = (format!("/mesoform/scaling{}", app.id), json!({ "paused": true }));
        session.change::<serde_json::Value>(Method::PATCH, &path, Some(&body)).await?;
        started.version = find_app(&session.client, id).await?.version.unwrap_or_default();
        let resume = session.command(&format!("autoscale {} --resume", app.id));
        session.warn(&format!("autoscaling is paused, until {resume}"));
    }
    // A scale that replaces another deployment also has to finish that one's work.
    let only_stops = (instances as usize) < app.wanted && app.deployment.is_none();
    let goal = Goal { only_stops, ..Goal::running(&app.id, &started.version) };
    wait::finish(session, Some(&started.deployment_id), &[goal], options).await
}

pub async fn restart(session: &Session, id: &str, options: ChangeOptions) -> anyhow::Result<Exit> {
    let app = find_app(&session.client, id).await?;
    let path = format!("/mesoform/apps{}/restart?force={}", app.id, options.force);
    let started: Started = session.change(Method::POST, &path, None).await?;
    let goal = Goal::running(&app.id, &started.version);
    wait::finish(session, Some(&started.deployment_id), &[goal], options).await
}
