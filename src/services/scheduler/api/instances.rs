//! `/mesoform/instances`: the tasks of `/v2/tasks` in pages, for apps with thousands of instances.

use super::app_json::task_json;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::View;
use crate::model::{Instance, Task};
use axum::response::{IntoResponse, Response};
use mesoform_api::routes::ListInstances;
use mesoform_gateway::paging::{ListQuery, Order, compare_names};
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

pub async fn serve(handle: &LeaderHandle, request: ApiRequest) -> Response {
    let view = handle.view();
    handle.responses.build(move || list(&view, &request).into_response()).await
}

fn list(view: &View, request: &ApiRequest) -> HandlerResult {
    let query = ListQuery::of(&request.uri)?;
    let instances: Vec<_> = match request.param("app").filter(|app| !app.is_empty()) {
        Some(app) => {
            let id = app_id(&[app.trim_matches('/')])?;
            view.state.apps.get(&id).ok_or_else(|| ErrorResponse::no_such_app(&id))?;
            view.state.instances_of(&id).collect()
        }
        None => view.state.app_instances().collect(),
    };
    let entries = instances.into_iter().map(|instance| (&**instance, view.state_of(instance)));
    let entries = entries.filter(|(instance, state)| {
        query.matches(|| [instance.task_id(), instance.host.clone(), state.to_string()])
    });
    let orders: [Order<(&Instance, TaskState)>; 5] = [
        ("id", |a, b| a.0.id.cmp(&b.0.id)),
        ("host", |a, b| compare_names(&a.0.host, &b.0.host)),
        ("state", |a, b| a.1.cmp(&b.1)),
        ("started", |a, b| a.0.staged_at.cmp(&b.0.staged_at)),
        ("version", |a, b| a.0.version.cmp(&b.0.version)),
    ];
    let page =
        query.page(entries.collect(), &orders, |(instance, _)| instance_json(view, instance))?;
    Ok(reply::answer(ListInstances, page))
}

/// Marathon's task with the address of its host, and for a pod its containers.
fn instance_json(view: &View, instance: &Instance) -> Value {
    let mut task = task_json(view, instance);
    let container = |it: &Task| {
        let id = instance.task_id_of(&it.name);
        json!({ "id": id, "name": it.name, "state": it.state, "healthy": it.healthy })
    };
    task["address"] = json!(instance.address);
    if !instance.tasks.is_empty() {
        task["containers"] = instance.tasks.iter().map(container).collect();
    }
    task
}
