//! `/mesoform/volumes`: the persistent volumes of all apps, and those that no app uses.

use super::reply::{self, ErrorResponse, HandlerResult, READ_METHODS};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Command, View};
use crate::model::{AppId, Claim, Instance, InstanceId, LocalVolume, Timestamp};
use axum::Json;
use axum::response::IntoResponse;
use http::{Method, StatusCode};
use serde::Serialize;
use serde_json::{Value, json};

/// The methods for the volumes of one instance.
const INSTANCE_METHODS: &str = "DELETE, OPTIONS";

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
    Ok(reply::list("volumes", instances.iter().flat_map(|instance| rows(view, instance))))
}

async fn delete(handle: &LeaderHandle, request: &ApiRequest, instance: &str) -> HandlerResult {
    let force = request.flag_or("force", false);
    let command = Command::DeleteVolumes { instance: instance.to_owned(), force };
    handle.execute(request, command).await?;
    let view = handle.view();
    let found =
        InstanceId::of_task(instance).and_then(|(id, app)| view.state.any_instance(&app, &id));
    let volumes: Vec<Value> = found.into_iter().flat_map(|it| rows(&view, it)).collect();
    Ok((StatusCode::ACCEPTED, Json(json!({ "volumes": volumes }))).into_response())
}

fn rows<'a>(view: &View, instance: &'a Instance) -> impl Iterator<Item = Value> + use<'a> {
    let is_created = instance.reservation.as_ref().is_some_and(|it| it.is_created);
    let (state, delete_at) = match instance.claim() {
        Some(Claim::Retained { until, .. }) => ("retained", Some(until)),
        Some(Claim::Unknown) => ("unknown", None),
        Some(Claim::Deleting) => ("deleting", None),
        _ if view.lacks_volumes(instance) => ("missing", None),
        _ if !instance.is_stopped() => ("in-use", None),
        _ if !is_created && instance.is_active() => ("creating", None),
        _ => ("stopped", None),
    };
    instance.volumes().iter().map(move |volume| {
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
            delete_at,
        })
    })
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
