//! `/mesoform/volumes`: the persistent volumes of all apps, and those that no app uses.

use super::backups::Backups;
use super::reply::{self, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{AppChange, Command, View};
use crate::model::{Claim, Instance, InstanceId, LocalVolume};
use axum::response::Response;
use mesoform_api::routes::{DeleteVolumes, ListVolumes};
use mesoform_api::volumes::{Volume, VolumeList, VolumeState};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub fn list(view: &View, backups: Option<&Backups>, request: &ApiRequest) -> HandlerResult {
    let mut instances = match request.param("app") {
        Some(app) => view.state.with_reservation_of(&app_id(&[app])?).cloned().collect(),
        None => view.state.with_reservation(),
    };
    instances.retain(|instance| request.param("host").is_none_or(|host| instance.host == host));
    instances.sort_by(|a, b| a.id.cmp(&b.id));
    let unused = view.state.unused_volumes().into_iter();
    let unused = unused.map(|(_, volume)| volume.persistence_id.as_str()).collect();
    let mut volumes = Vec::from_iter(instances.iter().flat_map(|it| rows(view, it, &unused)));
    for volume in
        volumes.iter_mut().filter(|volume| volume.is_current() && volume.host_path().is_none())
    {
        volume.backed_up_at = backups.and_then(|backups| backups.time_of(volume, &view.state));
    }
    Ok(reply::answer(ListVolumes, VolumeList { volumes }))
}

pub async fn delete(handle: &LeaderHandle, request: &ApiRequest, instance: &str) -> HandlerResult {
    let force = request.flag_or("force", false);
    let command = Command::DeleteVolumes { instance: instance.to_owned(), force };
    handle.execute(request, command).await?;
    let view = handle.view();
    let found =
        InstanceId::of_task(instance).and_then(|(id, app)| view.state.any_instance(&app, &id));
    let volumes = found.map(|it| rows(&view, it, &BTreeSet::new())).unwrap_or_default();
    Ok(reply::answer(DeleteVolumes, VolumeList { volumes }))
}

/// `unused` has the ids of the volumes that no app uses or waits to take.
fn rows(view: &View, instance: &Instance, unused: &BTreeSet<&str>) -> Vec<Volume> {
    let app = view.state.apps.get(&instance.app);
    let owner = app.filter(|_| instance.claim() == Some(Claim::Held));
    let row = |volume: &LocalVolume| {
        let is_unused = unused.contains(volume.persistence_id.as_str());
        let state = match instance.claim() {
            Some(Claim::Deleting) => VolumeState::Deleting,
            Some(Claim::Incomplete { .. }) => VolumeState::Copying,
            Some(Claim::Replaced) => VolumeState::Replaced,
            _ if instance.is_loading() => VolumeState::Loading,
            Some(Claim::Retained { .. }) if is_unused => VolumeState::Retained,
            Some(Claim::Unknown) if is_unused => VolumeState::Unknown,
            _ if view.lacks_volumes(instance) => VolumeState::Missing,
            _ if is_unused => VolumeState::Unused,
            _ if !instance.is_stopped() => VolumeState::InUse,
            _ if !instance.has_created_volumes() && instance.is_active() => VolumeState::Creating,
            _ => VolumeState::Stopped,
        };
        Volume {
            id: volume.persistence_id.clone(),
            app: instance.app.to_string(),
            instance: instance.id.to_string(),
            container_path: volume.container_path.clone(),
            size_mib: volume.size,
            host: instance.host.clone(),
            agent_id: instance.agent_id.clone(),
            task: (!instance.is_stopped()).then(|| instance.task_id()),
            state,
            delete_at: instance.delete_at(),
            retention_seconds: owner.and_then(|app| app.retention_seconds()),
            app_exists: app.is_some(),
            backed_up_at: None,
            history: instance.reservation.as_ref().and_then(|it| it.history.as_deref()).cloned(),
        }
    };
    instance.all_volumes().map(row).collect()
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
