//! `/mesoform/drained`: hosts that are drained for maintenance, for `mesoform drain`.

use super::reply::{self, ErrorResponse, HandlerResult, READ_METHODS};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Command, View};
use crate::model::{AppId, DrainedHost, Timestamp};
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The methods for a single host.
const HOST_METHODS: &str = "GET, HEAD, PUT, DELETE, OPTIONS";

pub async fn serve(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let host = match path {
        [] => {
            return match request.method {
                Method::GET | Method::HEAD => Ok(list(&handle.view())),
                Method::OPTIONS => Ok(reply::options(READ_METHODS)),
                _ => Err(ErrorResponse::method_not_allowed(READ_METHODS)),
            };
        }
        [host] => (*host).to_owned(),
        _ => return Err(ErrorResponse::no_such_route()),
    };
    match request.method {
        Method::GET | Method::HEAD if request.flag_or("dryRun", false) => {
            Ok(reply::ok(preview(&handle.view(), &host)))
        }
        Method::GET | Method::HEAD => {
            let view = handle.view();
            let drained = view.state.drained.get(host.as_str());
            let drained = drained
                .ok_or_else(|| ErrorResponse::not_found(format!("{host} is not drained")))?;
            Ok(reply::ok(show(&view, drained)))
        }
        Method::PUT => {
            handle.execute(request, Command::Drain { host: host.clone() }).await?;
            let view = handle.view();
            let drained = view.state.drained.get(host.as_str());
            Ok(reply::ok(drained.map(|drained| show(&view, drained)).unwrap_or_default()))
        }
        Method::DELETE => {
            handle.execute(request, Command::Undrain { host }).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        Method::OPTIONS => Ok(reply::options(HOST_METHODS)),
        _ => Err(ErrorResponse::method_not_allowed(HOST_METHODS)),
    }
}

fn list(view: &View) -> Response {
    reply::list("hosts", view.state.drained.values().map(|drained| show(view, drained)))
}

/// What a drain would do to the apps and pods on `host`.
fn preview(view: &View, host: &str) -> Value {
    let ids: BTreeSet<&AppId> = view.state.instances_on(host).map(|it| &it.app).collect();
    let apps = ids.into_iter().filter_map(|id| view.state.apps.get(id)).map(|app| {
        let wanted = view.state.wanted_instances(app);
        let has_one_slot = wanted == 1 && (app.is_single_instance() || app.has_stable_index());
        let effect = if app.is_resident() {
            "waits"
        } else if app.runs_on_every_agent() {
            "stops"
        } else if has_one_slot || app.replacement_strategy().min_healthy(wanted) == 0 {
            "restarts"
        } else {
            "moves"
        };
        let all = || view.state.instances_of(&app.id);
        let running_on: BTreeSet<&String> =
            all().filter(|it| it.is_running()).map(|it| &it.host).collect();
        let instances = all().filter(|it| it.host == host).count();
        json!({ "app": app.id, "instances": instances, "effect": effect, "running_on": running_on })
    });
    json!({ "host": host, "apps": apps.collect::<Vec<_>>() })
}

/// A drained host with its remaining instances, and why their apps still wait for replacements.
fn show(view: &View, drained: &DrainedHost) -> Value {
    let remaining: Vec<_> = view.state.instances_on(&drained.host).collect();
    let apps: BTreeSet<&AppId> = remaining.iter().map(|instance| &instance.app).collect();
    let now = Timestamp::now();
    let waiting = apps.into_iter().filter_map(|app| view.waiting_in_queue(app, now));
    let waiting = waiting.map(|waiting| json!({ "app": waiting.app, "reason": waiting.reason }));
    json!({
        "host": drained.host,
        "since": drained.since,
        "instances": remaining.iter().map(|instance| &instance.id).collect::<Vec<_>>(),
        "waiting": waiting.collect::<Vec<Value>>(),
    })
}
