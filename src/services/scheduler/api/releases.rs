//! The past of releases: their list, and why they have failed.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Command, Failure, View};
use crate::model::{self, AppId};
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use mesoform_api::apps::{Rollback, RollbackList, Undo};
use mesoform_api::releases::{FailureOutput, ReleaseList, UnsentRelease};
use mesoform_api::routes::{ListReleases, ListRollbacks, ShowFailureOutput};
use std::collections::BTreeSet;

pub fn list(view: &View, path: &[&str]) -> HandlerResult {
    let releases = view.state.list_releases(app_id(path)?.as_str());
    Ok(reply::answer(ListReleases, ReleaseList { releases }))
}

pub fn list_rollbacks(view: &View) -> Response {
    let rollbacks = view.state.rollbacks.values().rev().map(show_rollback).collect();
    reply::answer(ListRollbacks, RollbackList { rollbacks })
}

pub async fn report_unsent(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let release: UnsentRelease =
        serde_json::from_slice(&request.body).map_err(|error| ErrorResponse::bad_json(&error))?;
    let apps = handle.view().state.apps_of_unsent(&release);
    if let Some(app) = apps.first().cloned() {
        // The reason is fixed, since read-only tokens see it, and the client's error may quote a secret.
        let reason =
            "the command has failed, or was refused, before it could send the release".to_owned();
        let failure = Failure { app, reason };
        handle.execute(request, Command::RejectRelease { apps, failure, commit: None }).await?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub fn failure_output(view: &View, deployment: &str) -> HandlerResult {
    let failed = view.state.rollbacks.values().find(|it| it.deployment == deployment);
    let failed = failed.ok_or_else(|| {
        ErrorResponse::not_found(format!("no failed release with the id {deployment} is stored"))
    })?;
    let task = failed.undo.as_ref().and_then(|undo| undo.task.clone());
    let output = task.map(|task| FailureOutput { task: Some(task.id), lines: task.output });
    Ok(reply::answer(ShowFailureOutput, output.unwrap_or_default()))
}

pub fn show_rollback(rollback: &model::Rollback) -> Rollback {
    let model::Rollback { deployment, version, app, timestamp, reason, undo } = rollback.clone();
    let names = |apps: &BTreeSet<AppId>| apps.iter().map(AppId::to_string).collect();
    let undo = undo.map(|undo| Undo {
        restored: names(&undo.restored),
        unprotected: names(&undo.unprotected),
        kept: undo.kept.iter().map(|(app, reason)| (app.to_string(), *reason)).collect(),
        deployment: undo.deployment,
        has_migrated: undo.has_migrated,
        source: undo.source,
    });
    let (version, app) = (version.to_string(), app.to_string());
    Rollback { deployment, version, app, timestamp, reason, undo }
}
