use super::reply;
use super::role::Role;
use super::server::ApiServer;
use super::task_counts::{is_running, is_staged};
use crate::core::View;
use crate::model::Timestamp;
use axum::response::Response;
use serde_json::{Value, json};

/// Maximum length of each list of apps or jobs.
const MAX_APPS: usize = 100;

/// `GET /mesoform/status`, for `mesoform status`.
pub fn show(api: &ApiServer) -> Response {
    let mut body = json!({
        "cluster": api.cluster,
        "host": api.own_candidate.host,
        "leading": false,
        "leader": api.leader(),
        "framework_id": null,
        "connected_master": null,
        "refused": null,
        "apps": null,
        "instances": null,
        "deployments": null,
        "waiting": [],
        "drained": [],
        "apps_with_problems": 0,
        "app_problems": [],
        "jobs_with_problems": 0,
        "job_problems": [],
    });
    if let Role::Leading(handle) = api.role() {
        let view = handle.view();
        body["leading"] = true.into();
        body["framework_id"] = view.state.framework_id.clone().into();
        body["connected_master"] = view.master.clone().into();
        body["refused"] = handle.read_only_reason.clone().into();
        body["serves_endpoints"] = handle.read_only_reason.is_none().into();
        body["apps"] = view.state.apps.len().into();
        body["instances"] = instances(&view);
        body["deployments"] = view.state.deployments().len().into();
        body["waiting"] = waiting(&view);
        body["drained"] = drained(&view);
        super::volumes::add_to_status(&view, &mut body);
        let invalid = view.violations().take(MAX_APPS);
        let invalid: Vec<_> =
            invalid.map(|(app, cause)| json!({ "app": app, "cause": cause })).collect();
        if !invalid.is_empty() {
            body["invalid_apps"] = invalid.into();
        }
        let problems: Vec<_> = view.app_problems(Timestamp::now()).collect();
        body["apps_with_problems"] = problems.len().into();
        body["app_problems"] = problems.iter().take(MAX_APPS).map(|found| json!(found)).collect();
        let problems: Vec<_> = view.job_problems(Timestamp::now()).collect();
        body["jobs_with_problems"] = problems.len().into();
        body["job_problems"] = problems.iter().take(MAX_APPS).map(|found| json!(found)).collect();
    }
    reply::ok(body)
}

/// Apps that lack instances, and why.
fn waiting(view: &View) -> Value {
    let waiting = view.waiting(Timestamp::now()).take(MAX_APPS).map(|waiting| {
        json!({
            "app": waiting.app,
            "instances": waiting.instances,
            "reason": waiting.reason,
            "since": waiting.since,
        })
    });
    waiting.collect()
}

/// Drained hosts, and how many instances are left on each.
fn drained(view: &View) -> Value {
    let drained = view.state.drained.values().map(|drained| {
        let instances = view.state.instances_on(&drained.host).count();
        json!({ "host": drained.host, "since": drained.since, "instances": instances })
    });
    drained.collect()
}

fn instances(view: &View) -> Value {
    let all = || view.state.app_instances();
    let wanted: usize =
        view.state.apps.values().map(|app| view.state.expected_instances(app)).sum();
    json!({
        "wanted": wanted,
        "running": all().filter(|i| is_running(view, i)).count(),
        "staged": all().filter(|i| is_staged(i)).count(),
        "total": all().count(),
        "queued": view.queue().map(|item| item.count).sum::<usize>(),
    })
}
