use super::app_json::task_json;
use super::apps::{deployment_response, internal_error};
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use super::task_counts::{is_running, is_staged};
use crate::core::{Command, CommandResult, KillScope, View};
use crate::model::{AppDefinition, AppId, Instance, InstanceId, Problems};
use axum::response::Response;
use http::StatusCode;
use serde_json::{Value, json};
use std::fmt::Write;
use std::sync::Arc;

/// `GET /v2/tasks`.
pub fn list(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let view = handle.view();
    if request.wants_text() {
        return Ok(list_as_text(&view, view.state.apps.values().filter(|app| app.is_app())));
    }
    let is_requested = |name: &str| {
        let mut statuses = request.params("status").chain(request.params("status[]"));
        statuses.any(|status| status.eq_ignore_ascii_case(name))
    };
    // Marathon ignores all other values.
    let (running, staging) = (is_requested("running"), is_requested("staging"));
    let is_selected = |instance: &Instance| match (running, staging) {
        (false, false) => true,
        _ => running && is_running(&view, instance) || staging && is_staged(instance),
    };
    let instances = view.state.app_instances().filter(|instance| instance.tasks.is_empty());
    Ok(reply::list("tasks", instances.filter(|i| is_selected(i)).map(|i| task_json(&view, i))))
}

/// `GET /v2/apps/<path>/tasks`: the tasks of an app, or of all apps in a group if `path` ends with
/// `*`.
pub fn list_of_app(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let view = handle.view();
    let apps: Vec<&Arc<AppDefinition>> = match path {
        [group @ .., "*"] => {
            let group = format!("/{}", group.join("/"));
            view.state
                .apps
                .values()
                .filter(|app| request.includes(app) && app.id.is_within(&group))
                .collect()
        }
        _ => {
            let id = app_id(path)?;
            vec![view.state.apps.get(&id).ok_or_else(|| ErrorResponse::no_such_app(&id))?]
        }
    };
    if request.wants_text() {
        return Ok(list_as_text(&view, apps));
    }
    let instances = apps.into_iter().flat_map(|app| view.state.instances_of(&app.id));
    Ok(reply::list("tasks", instances.map(|i| task_json(&view, i))))
}

/// The name in the inventory need not resolve. The format has no place for addresses of IPv6.
fn reachable_host(instance: &Instance) -> &str {
    instance.address.as_deref().filter(|address| !address.contains(':')).unwrap_or(&instance.host)
}

/// A line for each service port, in the format of Marathon's old HAProxy bridge: app, port, and the
/// addresses of the tasks.
fn list_as_text<'a>(
    view: &View,
    apps: impl IntoIterator<Item = &'a Arc<AppDefinition>>,
) -> Response {
    let mut text = String::new();
    for app in apps {
        let running: Vec<&Arc<Instance>> =
            view.state.instances_of(&app.id).filter(|i| is_running(view, i)).collect();
        let name = app.id.safe_path();
        let ports = app.service_ports();
        if ports.is_empty() {
            let hosts: String = running.iter().map(|i| format!("{}\t", i.host)).collect();
            let _ = writeln!(text, "{name}\t \t{hosts}");
        }
        for (index, port) in ports.into_iter().enumerate() {
            let host_port = |i: &Instance| app.assigned_ports(i).get(index)?.host;
            let addresses = running.iter().filter_map(|i| Some((reachable_host(i), host_port(i)?)));
            let addresses: String =
                addresses.map(|(host, port)| format!("{host}:{port}\t")).collect();
            let _ = writeln!(text, "{name}\t{port}\t{addresses}");
        }
    }
    reply::text(text)
}

/// `DELETE /v2/apps/<app>/tasks`.
pub async fn kill_all(handle: &LeaderHandle, request: &ApiRequest, app: &[&str]) -> HandlerResult {
    let host = request.param("host").map(str::to_owned);
    let scope = KillScope::App { app: app_id(app)?, host };
    kill(handle, request, scope).await
}

/// `DELETE /v2/apps/<app>/tasks/<task>`.
pub async fn kill_one(
    handle: &LeaderHandle,
    request: &ApiRequest,
    app: &[&str],
    task: &str,
) -> HandlerResult {
    let view = handle.view();
    let found = find_instance(&view, task);
    let id = match found.as_ref().filter(|instance| is_go_marathon_path(app, instance)) {
        Some(instance) => instance.app.clone(),
        None => app_id(app)?,
    };
    if !view.state.apps.contains_key(&id) {
        return Err(ErrorResponse::no_such_app(&id));
    }
    let Some(instance) = found.filter(|instance| instance.app == id) else {
        return Err(ErrorResponse::not_found(format!("Task '{task}' does not exist")));
    };
    let scope = KillScope::Tasks(vec![instance.task_id()]);
    let scale = request.flag_or("scale", false);
    let response = kill(handle, request, scope).await?;
    Ok(if scale { response } else { reply::ok(json!({ "task": task_json(&view, &instance) })) })
}

/// `POST /v2/tasks/delete`.
pub async fn kill_by_id(handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let body = request.json()?;
    let ids: Option<Vec<String>> =
        body["ids"].as_array().and_then(|l| l.iter().map(|v| v.as_str().map(Into::into)).collect());
    let Some(ids) = ids else {
        return Err(Problems::single("/ids", "error.expected.jsarray").into());
    };
    if let Some(invalid) = ids.iter().find(|id| InstanceId::of_task(id).is_none()) {
        let message = format!("Invalid task id '{invalid}'.");
        return Err(ErrorResponse::new(StatusCode::BAD_REQUEST, message));
    }
    kill(handle, &request, KillScope::Tasks(ids)).await
}

async fn kill(handle: &LeaderHandle, request: &ApiRequest, scope: KillScope) -> HandlerResult {
    let (scale, wipe) = (request.flag_or("scale", false), request.flag_or("wipe", false));
    if scale && wipe {
        let message = "You cannot use scale and wipe at the same time.";
        return Err(ErrorResponse::new(StatusCode::BAD_REQUEST, message));
    }
    let view = handle.view();
    let command = match wipe {
        true => Command::Wipe { scope },
        false => Command::Kill { scope, scale, force: request.flag_or("force", false) },
    };
    match handle.execute(request, command).await? {
        CommandResult::Killing(instances) => {
            let tasks: Vec<Value> = instances.iter().map(|i| task_json(&view, i)).collect();
            Ok(reply::ok(json!({ "tasks": tasks })))
        }
        result @ CommandResult::Deploying { .. } => deployment_response(result),
        _ => Err(internal_error()),
    }
}

/// go-marathon derives an app's path from the id of a task, and keeps a part of the id:
/// `/shop/web.instance-<uuid>./app`.
fn is_go_marathon_path(path: &[&str], instance: &Instance) -> bool {
    let path = format!("/{}", path.join("/"));
    let rest = path.strip_prefix(instance.app.as_str());
    rest.is_some_and(|rest| rest.starts_with(".instance-") && rest.ends_with("./app"))
}

fn find_instance(view: &View, task: &str) -> Option<Arc<Instance>> {
    let (id, app): (InstanceId, AppId) = InstanceId::of_task(task)?;
    view.state.any_instance(&app, &id).cloned()
}
