//! Finds the function that handles a request to the leader for the API of Marathon or Chronos.

use super::reply::{self, ErrorResponse, HandlerResult, READ_METHODS};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use super::{apps, deployments, events, groups, leader, pods, queue, tasks, versions};
use crate::model::GroupId;
use axum::response::{IntoResponse, Response};
use http::Method;

/// Responses about apps with more instances than this are built on a blocking thread, so that they do not
/// stall other connections.
const MANY_INSTANCES: usize = 100;

/// Handles the requests that only the leader can answer.
pub async fn route(handle: &LeaderHandle, mut request: ApiRequest) -> HandlerResult {
    let path = request.path.clone();
    let parts: Vec<&str> = path.iter().map(String::as_str).collect();
    if let Some(result) = super::jobs::serve(handle, &request).await {
        return result;
    }
    match parts[..] {
        ["v2", "pods", ref rest @ ..] => return pods::serve(handle, &request, rest).await,
        ["v2", "apps", ref rest @ ..] => {
            pods::check_is_no_pod(&handle.view().state, &request, rest)?
        }
        _ => {}
    }
    let (["v2", resource, rest @ ..] | ["mesoform", resource @ "apps", rest @ ..]) = &parts[..]
    else {
        return Err(ErrorResponse::no_such_route());
    };
    let Some(allowed) = allowed_methods(resource, rest) else {
        return Err(ErrorResponse::no_such_route());
    };
    if request.method == Method::OPTIONS {
        return Ok(reply::options(allowed));
    }
    // The HTTP server removes the body from the response.
    if request.method == Method::HEAD {
        request.method = Method::GET;
    }
    let served = match request.method {
        Method::GET if *resource == "events" => Some(events::open(handle, &request)),
        Method::GET if is_large(handle, resource, rest) => {
            Some(Ok(read_shared(handle, request, allowed).await))
        }
        Method::GET => read(handle, &request),
        _ => change(handle, request, resource, rest).await,
    };
    served.unwrap_or_else(|| Err(ErrorResponse::method_not_allowed(allowed)))
}

/// Whether an app, a pod or a group has this path. It then takes precedence over the task or the
/// version that a path such as `celery/tasks/mail` could also name.
fn exists(handle: &LeaderHandle, path: &[&str]) -> bool {
    let state = &handle.view().state;
    app_id(path).is_ok_and(|id| {
        state.apps.contains_key(&id) || state.has_group(&GroupId::with_path_of(&id))
    })
}

/// Whether the response may contain many apps or instances.
fn is_large(handle: &LeaderHandle, resource: &str, rest: &[&str]) -> bool {
    match (resource, rest) {
        ("apps", [] | [.., "*"] | [.., "*", "tasks"]) => true,
        ("apps", [app @ .., "tasks"] | app) => {
            let instances =
                app_id(app).ok().map(|app| handle.view().state.instances_of(&app).count());
            instances.is_some_and(|instances| instances > MANY_INSTANCES)
        }
        _ => true,
    }
}

/// Handles an expensive read. Concurrent requests for the same URL share the response.
async fn read_shared(
    handle: &LeaderHandle,
    request: ApiRequest,
    allowed: &'static str,
) -> Response {
    let key = format!("{} {}", request.wants_text(), request.uri);
    let reader = handle.clone();
    let build = move |()| {
        let served = read(&reader, &request);
        let served = served.unwrap_or_else(|| Err(ErrorResponse::method_not_allowed(allowed)));
        served.unwrap_or_else(ErrorResponse::into_response)
    };
    // Pass `()` as the data source, since the state may change at any time. Requests then share a
    // response only if they arrive before its build begins.
    handle.responses.get(key, (), async {}, build).await
}

/// The supported methods of a resource; `None` if it does not exist.
fn allowed_methods(resource: &str, rest: &[&str]) -> Option<&'static str> {
    Some(match (resource, rest) {
        ("apps", []) => "GET, HEAD, POST, PUT, PATCH, OPTIONS",
        ("apps", [.., "*"]) => READ_METHODS,
        ("apps", [_, .., "restart"]) => "POST, OPTIONS",
        ("apps", [_, .., "tasks"]) => "GET, HEAD, DELETE, OPTIONS",
        ("apps", [_, .., "versions"]) => READ_METHODS,
        ("apps", _) => "GET, HEAD, PUT, PATCH, DELETE, OPTIONS",
        ("tasks" | "deployments" | "queue" | "events", []) => READ_METHODS,
        ("groups", [.., "versions"] | [.., "versions", _] | [.., "apps"]) => READ_METHODS,
        ("groups", _) => "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS",
        ("tasks", ["delete"]) => "POST, OPTIONS",
        ("deployments", [_]) | ("queue", [.., "delay"]) => "DELETE, OPTIONS",
        ("leader", []) => "GET, HEAD, DELETE, OPTIONS",
        _ => return None,
    })
}

/// Handles a read from the committed state. `None`: the resource cannot be read.
fn read(handle: &LeaderHandle, request: &ApiRequest) -> Option<HandlerResult> {
    let parts = request.parts();
    let [_, resource, rest @ ..] = &parts[..] else { return None };
    Some(match (*resource, rest) {
        ("apps", []) => apps::list(handle, request),
        ("apps", [group @ .., "*"]) => Ok(apps::list_in_group(handle, request, group)),
        ("apps", [_, .., "restart"]) => return None,
        ("apps", [app @ .., "tasks"]) if !app.is_empty() => {
            tasks::list_of_app(handle, request, app)
        }
        ("apps", [app @ .., "versions"]) if !app.is_empty() => versions::list(handle, request, app),
        ("apps", [app @ .., "versions", version]) if !app.is_empty() && !exists(handle, rest) => {
            versions::show(handle, app, version)
        }
        ("apps", app) => apps::show(handle, request, app),
        ("tasks", []) => tasks::list(handle, request),
        ("deployments", []) => Ok(deployments::list(handle)),
        ("queue", []) => Ok(queue::list(handle, request)),
        ("groups", group) => groups::show(handle, request, group),
        _ => return None,
    })
}

/// Handles a change. `None`: the resource does not support the method.
async fn change(
    handle: &LeaderHandle,
    request: ApiRequest,
    resource: &str,
    rest: &[&str],
) -> Option<HandlerResult> {
    let method = request.method.clone();
    Some(match (resource, &method, rest) {
        ("apps", ..) => return change_apps(handle, request, rest).await,
        ("tasks", &Method::POST, ["delete"]) => tasks::kill_by_id(handle, request).await,
        ("deployments", &Method::DELETE, [id]) => deployments::cancel(handle, &request, id).await,
        ("queue", &Method::DELETE, [app @ .., "delay"]) => {
            queue::reset_delay(handle, &request, app).await
        }
        ("groups", _, [.., "versions"] | [.., "versions", _]) if !exists(handle, rest) => {
            return None;
        }
        ("groups", &Method::POST | &Method::PUT, _) => {
            let create = method == Method::POST;
            groups::change(handle, request, rest, create).await
        }
        ("groups", &Method::PATCH, [_, ..]) => groups::patch(handle, &request, rest),
        ("groups", &Method::DELETE, _) => groups::delete(handle, &request, rest).await,
        ("leader", &Method::DELETE, []) => Ok(leader::abdicate(handle)),
        _ => return None,
    })
}

/// Handles a change below `/v2/apps`. An app's path may contain the segments `restart`, `tasks` and
/// `versions`, but cannot end with them.
async fn change_apps(
    handle: &LeaderHandle,
    request: ApiRequest,
    rest: &[&str],
) -> Option<HandlerResult> {
    let method = request.method.clone();
    let may_create = method == Method::PUT;
    Some(match (&method, rest) {
        (&Method::POST, []) => apps::create(handle, request).await,
        (&Method::PUT | &Method::PATCH, []) => apps::update_many(handle, request, may_create).await,
        (_, [.., "*"]) => return None,
        (&Method::POST, [app @ .., "restart"]) if !app.is_empty() => {
            apps::restart(handle, &request, app).await
        }
        (&Method::DELETE, [app @ .., "tasks"]) if !app.is_empty() => {
            tasks::kill_all(handle, &request, app).await
        }
        (_, [_, .., "restart" | "tasks" | "versions"]) => return None,
        (&Method::DELETE, [app @ .., "tasks", task])
            if !app.is_empty() && !exists(handle, rest) =>
        {
            tasks::kill_one(handle, &request, app, task).await
        }
        (&Method::PUT | &Method::PATCH, app) => {
            apps::update(handle, request, app, may_create).await
        }
        (&Method::DELETE, app) if !app.is_empty() => apps::delete(handle, &request, app).await,
        _ => return None,
    })
}
