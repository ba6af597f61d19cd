//! `/v2/pods`. A suffix such as `::status` follows the pod's id without a slash.

mod status;

use super::LeaderHandle;
use super::apps::internal_error;
use super::reply::{self, ErrorResponse, HandlerResult, READ_METHODS};
use super::request::ApiRequest;
use crate::core::{Command, CommandResult, KillScope, State, View};
use crate::model::{AppDefinition, AppId, InstanceId, Pod, Problems, Timestamp};
use axum::Json;
use axum::response::IntoResponse as _;
use http::{Method, StatusCode, header};
use serde_json::json;
use status::{KilledInstance, PodStatus};
use std::sync::Arc;

/// A path below `/v2/pods`, with the id of its pod as the client has sent it.
enum Resource {
    Pods,
    Statuses,
    Pod(String),
    Status(String),
    Versions(String),
    Version(String, String),
    Instances(String),
    Instance(String, String),
}

impl Resource {
    fn parse(parts: &[&str]) -> Option<Self> {
        let path = parts.join("/");
        let Some((id, suffix)) = path.split_once("::") else {
            return Some(if path.is_empty() { Self::Pods } else { Self::Pod(path) });
        };
        let id = id.to_owned();
        Some(match suffix.split('/').collect::<Vec<_>>()[..] {
            ["status"] if id.is_empty() => Self::Statuses,
            ["status"] => Self::Status(id),
            ["versions"] => Self::Versions(id),
            ["versions", version] => Self::Version(id, version.to_owned()),
            ["instances"] => Self::Instances(id),
            ["instances", instance] => Self::Instance(id, instance.to_owned()),
            _ => return None,
        })
    }

    fn allowed_methods(&self) -> &'static str {
        match self {
            Self::Pods => "GET, HEAD, POST, OPTIONS",
            Self::Pod(_) => "GET, HEAD, PUT, DELETE, OPTIONS",
            Self::Instances(_) | Self::Instance(..) => "DELETE, OPTIONS",
            _ => READ_METHODS,
        }
    }
}

pub async fn serve(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let resource = Resource::parse(path).ok_or_else(ErrorResponse::no_such_route)?;
    let allowed = resource.allowed_methods();
    match (&request.method, resource) {
        (&Method::OPTIONS, _) => Ok(reply::options(allowed)),
        (&Method::GET | &Method::HEAD, resource) => {
            let view = handle.view();
            Ok(handle.responses.build(move || read(&view, &resource).into_response()).await)
        }
        (&Method::POST, Resource::Pods) => put(handle, request, None).await,
        (&Method::PUT, Resource::Pod(id)) => put(handle, request, Some(&id)).await,
        (&Method::DELETE, Resource::Pod(id)) => delete(handle, request, &id).await,
        (&Method::DELETE, Resource::Instances(id)) => {
            let ids = serde_json::from_value(request.json()?);
            let ids = ids.map_err(|_| Problems::single("/", "must be a list of instance ids"))?;
            Ok(Json(kill(handle, request, &id, ids).await?).into_response())
        }
        (&Method::DELETE, Resource::Instance(id, instance)) => {
            let unknown = ErrorResponse::not_found(format!("Task '{instance}' does not exist"));
            let killed = kill(handle, request, &id, vec![instance]).await?;
            Ok(Json(killed.first().ok_or(unknown)?).into_response())
        }
        _ => Err(ErrorResponse::method_not_allowed(allowed)),
    }
}

/// Refuses a request for `path` below `/v2/apps` if it names a pod.
pub fn check_is_no_pod(
    state: &State,
    request: &ApiRequest,
    path: &[&str],
) -> Result<(), ErrorResponse> {
    let mut id = String::new();
    for part in path {
        id = format!("{id}/{part}");
        if state.apps.get(id.as_str()).is_some_and(|found| !found.is_app()) {
            let is_put = request.method == Method::PUT;
            let status = if is_put { StatusCode::CONFLICT } else { StatusCode::NOT_FOUND };
            let message = format!("App '{id}' does not exist, but the pod /v2/pods{id} does");
            return Err(ErrorResponse::new(status, message));
        }
    }
    Ok(())
}

fn find<'a>(state: &'a State, id: &str) -> Result<&'a Arc<AppDefinition>, ErrorResponse> {
    let found = AppId::parse(id).ok().and_then(|id| state.apps.get(&id));
    let missing = || format!("Pod '/{}' does not exist", id.trim_end_matches('/'));
    found.filter(|found| !found.is_app()).ok_or_else(|| ErrorResponse::not_found(missing()))
}

fn read(view: &View, resource: &Resource) -> HandlerResult {
    let (state, now) = (&view.state, Timestamp::now());
    let pods = state.apps.values().filter(|definition| !definition.is_app());
    Ok(match resource {
        Resource::Pods => reply::ok(pods.map(|pod| pod.to_json()).collect()),
        Resource::Statuses => {
            Json(pods.map(|pod| PodStatus::of(view, pod, now)).collect::<Vec<_>>()).into_response()
        }
        Resource::Pod(id) => reply::ok(find(state, id)?.to_json()),
        Resource::Status(id) => Json(PodStatus::of(view, find(state, id)?, now)).into_response(),
        Resource::Versions(id) => {
            let versions = state.versions.get(&find(state, id)?.id).into_iter();
            reply::ok(versions.flat_map(|all| all.keys().rev()).map(|it| json!(it)).collect())
        }
        Resource::Version(id, version) => {
            let id = &find(state, id)?.id;
            let found = version.parse::<Timestamp>().ok();
            let found = found.and_then(|version| state.versions.get(id)?.get(&version));
            let missing = || format!("Pod '{id}' does not exist in version {version}");
            reply::ok(found.ok_or_else(|| ErrorResponse::not_found(missing()))?.to_json())
        }
        Resource::Instances(_) | Resource::Instance(..) => {
            return Err(ErrorResponse::method_not_allowed(resource.allowed_methods()));
        }
    })
}

/// `PUT` with the `id` in its path, or else `POST`. As in Marathon, both take a complete pod.
async fn put(handle: &LeaderHandle, request: &ApiRequest, id: Option<&str>) -> HandlerResult {
    let (pod, warnings) = Pod::read_with(&request.json()?, "/", &handle.view().state.apps)?;
    if let Some(id) = id.filter(|id| AppId::parse(id).as_ref() != Ok(&pod.id)) {
        let message = format!("'/{id}' does not match definition's id ('{}')", pod.id);
        return Err(ErrorResponse::new(StatusCode::BAD_REQUEST, message));
    }
    let (is_new, force) = (id.is_none(), request.flag_or("force", false));
    let command = Command::PutPod { pod: Box::new(pod), is_new, force };
    let CommandResult::Created { app: pod, deployment } = handle.execute(request, command).await?
    else {
        return Err(internal_error());
    };
    let body = Json(pod.to_json());
    let response = match is_new {
        true => {
            (StatusCode::CREATED, [(header::LOCATION, pod.id.to_string())], body).into_response()
        }
        false => body.into_response(),
    };
    Ok(reply::with_warnings(reply::with_deployment(response, &deployment), &warnings))
}

async fn delete(handle: &LeaderHandle, request: &ApiRequest, id: &str) -> HandlerResult {
    let app = find(&handle.view().state, id)?.id.clone();
    let command = Command::Delete { app, force: request.flag_or("force", false) };
    let CommandResult::Deploying { deployment, .. } = handle.execute(request, command).await?
    else {
        return Err(internal_error());
    };
    Ok(reply::with_deployment(StatusCode::ACCEPTED.into_response(), &deployment))
}

/// Kills those of `ids` that are instances of the pod. They are replaced; with `wipe`, by
/// instances with new volumes.
async fn kill(
    handle: &LeaderHandle,
    request: &ApiRequest,
    pod: &str,
    mut ids: Vec<String>,
) -> Result<Vec<KilledInstance>, ErrorResponse> {
    let pod = find(&handle.view().state, pod)?.clone();
    if let Some(invalid) = ids.iter().find(|id| InstanceId::parse(id).is_none()) {
        return Err(Problems::single("/", format!("'{invalid}' is not an instance id")).into());
    }
    ids.retain(|id| InstanceId::parse(id).is_some_and(|(_, owner)| owner == pod.id));
    let scope = KillScope::Tasks(ids);
    let command = match request.flag_or("wipe", false) {
        true => Command::Wipe { scope },
        false => Command::Kill { scope, scale: false, force: false },
    };
    let CommandResult::Killing(instances) = handle.execute(request, command).await? else {
        return Err(internal_error());
    };
    Ok(instances.iter().map(|instance| KilledInstance::of(&pod, instance)).collect())
}
