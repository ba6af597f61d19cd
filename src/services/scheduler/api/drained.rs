//! `/mesoform/drained`: hosts that are drained for maintenance, for `mesoform drain`.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Command, View};
use crate::model::{AppId, DrainedHost, Timestamp};
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use mesoform_api::drain::{
    AffectedApp, BlockedApp, Drain, DrainEffect, DrainList, DrainOrPreview, DrainPreview,
};
use mesoform_api::routes;
use std::collections::BTreeSet;

pub fn list(handle: &LeaderHandle) -> Response {
    let view = handle.view();
    let hosts = view.state.drained.values().map(|drained| describe(&view, drained)).collect();
    reply::answer(routes::ListDrains, DrainList { hosts })
}

pub fn show(handle: &LeaderHandle, request: &ApiRequest, host: &str) -> HandlerResult {
    let body = match request.flag_or("dryRun", false) {
        true => DrainOrPreview::Preview(preview(&handle.view(), host)),
        false => DrainOrPreview::Drain(find(&handle.view(), host)?),
    };
    Ok(reply::answer(routes::ShowDrain, body))
}

pub async fn drain(handle: &LeaderHandle, request: &ApiRequest, host: &str) -> HandlerResult {
    handle.execute(request, Command::Drain { host: host.to_owned() }).await?;
    Ok(reply::answer(routes::Drain, find(&handle.view(), host)?))
}

pub async fn undrain(handle: &LeaderHandle, request: &ApiRequest, host: &str) -> HandlerResult {
    handle.execute(request, Command::Undrain { host: host.to_owned() }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn find(view: &View, host: &str) -> Result<Drain, ErrorResponse> {
    let drained = view.state.drained.get(host).map(|drained| describe(view, drained));
    drained.ok_or_else(|| ErrorResponse::not_found(format!("{host} is not drained")))
}

/// What a drain would do to the apps and pods on `host`.
fn preview(view: &View, host: &str) -> DrainPreview {
    let ids: BTreeSet<&AppId> = view.state.instances_on(host).map(|it| &it.app).collect();
    let apps = ids.into_iter().filter_map(|id| view.state.apps.get(id)).map(|app| {
        let wanted = view.state.wanted_instances(app);
        let has_one_slot = wanted == 1 && (app.is_single_instance() || app.has_stable_index());
        let effect = if app.is_resident() {
            DrainEffect::Waits
        } else if app.runs_on_every_agent() {
            DrainEffect::Stops
        } else if has_one_slot || app.replacement_strategy().min_healthy(wanted) == 0 {
            DrainEffect::Restarts
        } else {
            DrainEffect::Moves
        };
        let all = || view.state.instances_of(&app.id);
        let running_on: BTreeSet<&String> =
            all().filter(|it| it.is_running()).map(|it| &it.host).collect();
        let instances = all().filter(|it| it.host == host).count();
        let running_on = running_on.into_iter().cloned().collect();
        AffectedApp { app: app.id.to_string(), instances, effect, running_on }
    });
    DrainPreview { host: host.to_owned(), apps: apps.collect() }
}

/// A drained host with its remaining instances, and why their apps still wait for replacements.
fn describe(view: &View, drained: &DrainedHost) -> Drain {
    let remaining: Vec<_> = view.state.instances_on(&drained.host).collect();
    let apps: BTreeSet<&AppId> = remaining.iter().map(|instance| &instance.app).collect();
    let now = Timestamp::now();
    let waiting = apps.into_iter().filter_map(|app| view.waiting_in_queue(app, now));
    Drain {
        host: drained.host.clone(),
        since: drained.since,
        instances: remaining.iter().map(|instance| instance.id.to_string()).collect(),
        waiting: waiting
            .map(|it| BlockedApp { app: it.app.to_string(), reason: it.reason })
            .collect(),
    }
}
