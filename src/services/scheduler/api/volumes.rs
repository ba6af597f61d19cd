//! `/mesoform/volumes`: the persistent volumes of all apps, and those that no app uses.

use super::reply::{self, ErrorResponse, HandlerResult, READ_METHODS};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{AppChange, Command, View};
use crate::model::{AppId, Claim, Instance, InstanceId, LocalVolume, Timestamp};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The methods for the volumes of one instance.
const INSTANCE_METHODS: &str = "DELETE, OPTIONS";
/// Maximum number of unused volumes that `/mesoform/status` lists.
const MAX_IN_STATUS: usize = 10;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct VolumeRow<'a> {
    id: &'a str,
    app: &'a AppId,
    instance: &'a InstanceId,
    container_path: &'a str,
    #[serde(rename = "sizeMiB")]
    size: u64,
    host: &'a str,
    agent_id: &'a str,
    task: Option<String>,
    state: &'static str,
    delete_at: Option<Timestamp>,
    retention_seconds: Option<u64>,
    app_exists: bool,
}

pub async fn serve(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    match (path, &request.method) {
        ([], &Method::GET | &Method::HEAD) => list(&handle.view(), request),
        ([], &Method::OPTIONS) => Ok(reply::options(READ_METHODS)),
        ([], _) => Err(ErrorResponse::method_not_allowed(READ_METHODS)),
        ([instance], &Method::DELETE) => delete(handle, request, instance).await,
        ([_], &Method::OPTIONS) => Ok(reply::options(INSTANCE_METHODS)),
        ([_], _) => Err(ErrorResponse::method_not_allowed(INSTANCE_METHODS)),
        _ => Err(ErrorResponse::no_such_route()),
    }
}

fn list(view: &View, request: &ApiRequest) -> HandlerResult {
    let mut instances = match request.param("app") {
        Some(app) => view.state.with_reservation_of(&app_id(&[app])?).cloned().collect(),
        None => view.state.with_reservation(),
    };
    instances.retain(|instance| request.param("host").is_none_or(|host| instance.host == host));
    instances.sort_by(|a, b| a.id.cmp(&b.id));
    let unused = view.state.unused_volumes().into_iter();
    let unused = unused.map(|(_, volume)| volume.persistence_id.as_str()).collect();
    Ok(reply::list("volumes", instances.iter().flat_map(|it| rows(view, it, &unused))))
}

async fn delete(handle: &LeaderHandle, request: &ApiRequest, instance: &str) -> HandlerResult {
    let force = request.flag_or("force", false);
    let command = Command::DeleteVolumes { instance: instance.to_owned(), force };
    handle.execute(request, command).await?;
    let view = handle.view();
    let found =
        InstanceId::of_task(instance).and_then(|(id, app)| view.state.any_instance(&app, &id));
    let volumes: Vec<Value> = found.map(|it| rows(&view, it, &BTreeSet::new())).unwrap_or_default();
    Ok((StatusCode::ACCEPTED, Json(json!({ "volumes": volumes }))).into_response())
}

/// `unused` has the ids of the volumes that no app uses or waits to take.
fn rows(view: &View, instance: &Instance, unused: &BTreeSet<&str>) -> Vec<Value> {
    let app = view.state.apps.get(&instance.app);
    let owner = app.filter(|_| instance.claim() == Some(Claim::Held));
    let row = |volume: &LocalVolume| {
        let is_unused = unused.contains(volume.persistence_id.as_str());
        let state = match instance.claim() {
            Some(Claim::Deleting) => "deleting",
            Some(Claim::Retained { .. }) if is_unused => "retained",
            Some(Claim::Unknown) if is_unused => "unknown",
            _ if view.lacks_volumes(instance) => "missing",
            _ if is_unused => "unused",
            _ if !instance.is_stopped() => "in-use",
            _ if !instance.has_created_volumes() && instance.is_active() => "creating",
            _ => "stopped",
        };
        json!(VolumeRow {
            id: &volume.persistence_id,
            app: &instance.app,
            instance: &instance.id,
            container_path: &volume.container_path,
            size: volume.size,
            host: &instance.host,
            agent_id: &instance.agent_id,
            task: (!instance.is_stopped()).then(|| instance.task_id()),
            state,
            delete_at: instance.delete_at(),
            retention_seconds: owner.and_then(|app| app.retention_seconds()),
            app_exists: app.is_some(),
        })
    };
    instance.all_volumes().map(row).collect()
}

/// Adds the unused volumes to the body of `/mesoform/status`: first those that are deleted first.
pub fn add_to_status(view: &View, body: &mut Value) {
    let mut unused = view.state.unused_volumes();
    unused.sort_by_key(|(instance, _)| instance.delete_at().unwrap_or(Timestamp::NEVER));
    let listed = unused.iter().take(MAX_IN_STATUS).map(|(instance, volume)| {
        let (path, delete_at) = (&volume.container_path, instance.delete_at());
        json!({ "app": instance.app, "path": path, "host": instance.host, "delete_at": delete_at })
    });
    body["unused_volume_count"] = unused.len().into();
    body["unused_volumes"] = listed.collect();
}

/// If `response` names a running deployment, warns of the volumes that this leaves without an app.
pub fn with_warnings(handle: &LeaderHandle, response: Response) -> Response {
    let id = response.headers().get(reply::DEPLOYMENT_ID).and_then(|id| id.to_str().ok());
    let Some(id) = id else { return response };
    let view = handle.view();
    let state = &view.state;
    let originals = state.deployments().get(id).into_iter().flat_map(|it| &it.originals);
    let changes = originals.map(|original| AppChange {
        app: original.app.clone(),
        action: None,
        before: state.definition_of(original),
        after: state.apps.get(&original.app).cloned(),
    });
    let warnings: Vec<String> = changes.flat_map(|it| state.volumes_left_by(&it)).collect();
    reply::with_warnings(response, &warnings)
}

/// The field `localVolumes` of a task.
pub fn local_volumes(instance: &Instance) -> Vec<Value> {
    let show = |volume: &LocalVolume| {
        json!({
            "runSpecId": instance.app,
            "containerPath": volume.container_path,
            "uuid": volume.persistence_id.rsplit('#').next(),
            "persistenceId": volume.persistence_id,
        })
    };
    instance.volumes().iter().map(show).collect()
}
