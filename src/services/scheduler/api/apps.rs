use super::app_json::{Embed, app_json};
use super::app_list;
use super::labels::Selector;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Change, Command, CommandResult, View};
use crate::model::{AppDefinition, AppId, AppUpdate, Extent, Problems};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

/// `GET /v2/apps`.
pub fn list(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let view = handle.view();
    let selector = request.param("label").map(Selector::parse).transpose()?;
    let contains = |text: &str, part: &str| text.to_lowercase().contains(&part.to_lowercase());
    let is_selected = |app: &AppDefinition| {
        let cmd = app.cmd.as_deref().unwrap_or_default();
        request.includes(app)
            && request.param("cmd").is_none_or(|part| contains(cmd, part))
            && request.param("id").is_none_or(|part| contains(app.id.as_str(), part))
            && selector.as_ref().is_none_or(|selector| selector.matches(&app.labels))
    };
    Ok(reply::list("apps", selected_apps_json(&view, Embed::of(request), is_selected)))
}

/// `GET /v2/apps/<group>/*`. As in Marathon, the key of the list in the response is `*`.
pub fn list_in_group(handle: &LeaderHandle, request: &ApiRequest, group: &[&str]) -> Response {
    let group = format!("/{}", group.join("/"));
    reply::list(
        "*",
        selected_apps_json(&handle.view(), Embed::SINGLE, |app| {
            request.includes(app) && app.id.is_within(&group)
        }),
    )
}

fn selected_apps_json(
    view: &View,
    embed: Embed,
    is_selected: impl Fn(&AppDefinition) -> bool,
) -> impl Iterator<Item = Value> {
    let apps = view.state.apps.values().filter(move |app| is_selected(app));
    apps.map(move |app| app_json(view, app, embed))
}

/// `GET /v2/apps/<app>`.
pub fn show(handle: &LeaderHandle, request: &ApiRequest, app: &[&str]) -> HandlerResult {
    let id = app_id(app)?;
    let view = handle.view();
    let app = view.state.apps.get(&id).ok_or_else(|| ErrorResponse::no_such_app(&id))?;
    let embed = Embed { stats: Embed::of(request).stats, ..Embed::SINGLE };
    Ok(reply::ok(json!({ "app": app_json(&view, app, embed) })))
}

/// `POST /v2/apps`.
pub async fn create(handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    let (app, update) = AppUpdate::read_with_id(&request.json()?, "/", Extent::Complete)?;
    // The scheduler assigns the version.
    let change = Change { app, update: AppUpdate { version: None, ..update } };
    let existing_app = None;
    let warnings = change.update.warnings_for(existing_app);
    let change = Box::new(change);
    let command = Command::Create { change, force: request.flag_or("force", false) };
    match handle.execute(&request, command).await? {
        CommandResult::Created { app, deployment } => {
            Ok(reply::with_warnings(created_response(&app, &deployment), &warnings))
        }
        _ => Err(internal_error()),
    }
}

fn created_response(app: &AppDefinition, deployment: &str) -> Response {
    let mut body = app.to_json();
    for count in ["tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy"] {
        body[count] = 0.into();
    }
    body["deployments"] = json!([{ "id": deployment }]);
    body["tasks"] = json!([]);
    let location = [(header::LOCATION, app.id.to_string())];
    let response = (StatusCode::CREATED, location, Json(body)).into_response();
    reply::with_deployment(response, deployment)
}

/// `PUT` and `PATCH /v2/apps/<app>`. Only `PUT` may create the app.
pub async fn update(
    handle: &LeaderHandle,
    request: ApiRequest,
    app: &[&str],
    may_create: bool,
) -> HandlerResult {
    // `PUT` may create the app, so an invalid id is a validation error, not an unknown app.
    let app = AppId::parse(&app.join("/")).map_err(|e| with_invalid_id(&request, e))?;
    let update = AppUpdate::read(&request.json()?)?;
    let location = app.to_string();
    let response = change(handle, &request, vec![Change { app, update }], may_create).await?;
    if response.status() != StatusCode::CREATED {
        return Ok(response);
    }
    Ok(([(header::LOCATION, location)], response).into_response())
}

/// The problems of a request with an invalid id in its path: `message`, and those of its body.
fn with_invalid_id(request: &ApiRequest, message: String) -> Problems {
    let mut problems = Problems::single("/id", message);
    match request.json().map(|body| AppUpdate::read(&body)) {
        Ok(Ok(update)) => return update.with_rule_violations(problems, Extent::Partial),
        Ok(Err(in_body)) => problems.extend(in_body),
        Err(_) => {}
    }
    problems
}

/// `PUT` and `PATCH /v2/apps`, with a list of apps.
pub async fn update_many(
    handle: &LeaderHandle,
    request: ApiRequest,
    may_create: bool,
) -> HandlerResult {
    let body = request.body.clone();
    // Thousands of apps take long to parse: do not block a thread that serves connections.
    let changes =
        spawn_blocking(move || app_list::read(&body)).await.map_err(|_| internal_error())??;
    let response = change(handle, &request, changes, may_create).await?;
    let (mut parts, body) = response.into_parts();
    // Marathon answers 201 only to requests for a single app.
    parts.status = StatusCode::OK;
    Ok(Response::from_parts(parts, body))
}

async fn change(
    handle: &LeaderHandle,
    request: &ApiRequest,
    changes: Vec<Change>,
    may_create: bool,
) -> HandlerResult {
    // `PATCH`, which does not create apps, always keeps the other fields.
    let partial = request.flag_or("partialUpdate", true) || !may_create;
    // Only a partial update can select an older version. A complete definition gets a new version.
    let version = |update: &AppUpdate| update.version.filter(|_| partial);
    let with_version = |change: Change| Change {
        update: AppUpdate { version: version(&change.update), ..change.update },
        ..change
    };
    let changes: Vec<Change> = changes.into_iter().map(with_version).collect();
    let force = request.flag_or("force", false);
    let warnings = warnings(handle, &changes, partial);
    let command = Command::Update { changes, partial, may_create, force };
    let result = handle.execute(request, command).await?;
    Ok(reply::with_warnings(deployment_response(result)?, &warnings))
}

/// Warnings about fields without effect. If `partial` is set, the fields that a change omits are
/// taken from the existing app.
fn warnings(handle: &LeaderHandle, changes: &[Change], partial: bool) -> Vec<String> {
    let view = handle.view();
    let warnings = |Change { app, update }: &Change| {
        let current = view.state.apps.get(app).filter(|_| partial);
        if view.was_invalid(app) {
            let base = current
                .map_or_else(|| AppDefinition::with_defaults(app.clone()), |it| (**it).clone());
            return update
                .clone()
                .apply_with(base, &view.state.apps)
                .map(|it| it.1)
                .unwrap_or_default();
        }
        update.warnings_for(current.map(|current| &**current))
    };
    changes.iter().flat_map(warnings).collect()
}

/// `DELETE /v2/apps/<app>`.
pub async fn delete(handle: &LeaderHandle, request: &ApiRequest, app: &[&str]) -> HandlerResult {
    // As in Marathon, a deletion replaces running deployments of the app by default.
    let command = Command::Delete { app: app_id(app)?, force: request.flag_or("force", true) };
    deployment_response(handle.execute(request, command).await?)
}

/// `POST /v2/apps/<app>/restart`.
pub async fn restart(handle: &LeaderHandle, request: &ApiRequest, app: &[&str]) -> HandlerResult {
    let command = Command::Restart { app: app_id(app)?, force: request.flag_or("force", false) };
    deployment_response(handle.execute(request, command).await?)
}

/// The response to a change that starts a deployment.
pub fn deployment_response(result: CommandResult) -> HandlerResult {
    let CommandResult::Deploying { deployment, version, created } = result else {
        return Err(internal_error());
    };
    let status = if created { StatusCode::CREATED } else { StatusCode::OK };
    Ok(reply::deployment(status, &deployment, version))
}

pub fn internal_error() -> ErrorResponse {
    ErrorResponse::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        "the scheduler returned an unexpected answer; this is a bug",
    )
}
