//! The HTTP API on the public port, with the paths of Mesos: `/x` and `/master/x`. The version and the views of
//! the state also have paths with `.json`, for older tools.

mod endpoints;
pub mod lists;
mod local;
mod operator;
mod policy_calls;
pub mod scheduler;
mod status;
mod views;

use crate::core::{Core, JsonText, Selection};
use crate::leader_lookup::{ApiPort, LeaderLookup};
use axum::extract::State;
use axum::response::IntoResponse as _;
use axum::routing::{any, get, post};
use axum::{Json, Router};
use mesoform_api::Route as _;
use mesoform_api::routes::{ListReservations, ShowStatus};
use mesoform_mesosapi::views::system_statistics;
use mesoform_mesosapi::{OPERATOR_PATHS, prometheus};
use serde_json::json;

type View = fn(&Core, &Selection) -> JsonText;

/// The endpoints that show a part of the master's state.
const VIEWS: [(&str, View); 7] = [
    ("flags", |core, _| json!({ "flags": core.flags() }).into()),
    ("state", |core, _| core.state_json()),
    ("state-summary", |core, _| core.state_summary_json()),
    ("slaves", Core::slaves_json),
    ("frameworks", Core::frameworks_json),
    ("tasks", Core::tasks_json),
    ("roles", |core, _| core.roles_json().into()),
];

/// The routes of the internal port from which schedulers read their tasks, and the unused and the reserved resources.
pub fn resources_router(lookup: LeaderLookup) -> Router {
    let show =
        |lookup, uri| views::show(lookup, uri, "unused", |core, _| core.unused_resources_json());
    let list: View = |core, _| JsonText::of(&core.reservation_list());
    let show_reserved = move |lookup, uri| views::show(lookup, uri, "reserved", list);
    let show_tasks =
        |lookup, uri| views::show(lookup, uri, "live", |core, _| core.live_tasks_json());
    Router::new()
        .route("/mesoform/live-tasks", get(show_tasks))
        .route("/mesoform/unused-resources", get(show))
        .route(ListReservations::PATH, get(show_reserved))
        .with_state(lookup)
}

/// The routes of the public port 5050.
pub fn router(lookup: LeaderLookup) -> Router {
    let mut router = Router::new().route(ShowStatus::PATH, get(status::status));
    let as_json = async |State(lookup): State<LeaderLookup>| {
        local::metrics(&lookup, "metrics", |all| Json(all).into_response()).await
    };
    let as_text = async |State(lookup): State<LeaderLookup>| {
        local::metrics(&lookup, "prometheus", |all| prometheus(&all)).await
    };
    for path in ["/metrics/snapshot", "/stats.json", "/master/stats.json"] {
        router = router.route(path, get(as_json));
    }
    router = router
        .route("/metrics", get(as_text))
        .route("/metrics/prometheus", get(as_text))
        .route("/system/stats.json", get(async || Json(system_statistics())))
        .route("/help", get(include_str!("help.txt")))
        .route("/files/debug", get(Json(json!({}))))
        .route("/files/{action}", get(async || operator::no_files()))
        .merge(endpoints::router())
        .nest("/master", endpoints::router());
    for path in ["/version", "/master/version", "/version.json"] {
        router = router.route(path, get(local::version));
    }
    for path in ["/health", "/master/health"] {
        router = router.route(path, get(local::health));
    }
    for path in ["/redirect", "/master/redirect"] {
        router = router.route(path, any(local::redirect));
    }
    for path in OPERATOR_PATHS {
        router = router.route(path, post(operator::call));
    }
    for (name, view) in VIEWS {
        for path in [format!("/{name}"), format!("/master/{name}")] {
            let show = get(move |lookup, uri| views::show(lookup, uri, name, view));
            router = router.route(&format!("{path}.json"), show.clone()).route(&path, show);
        }
    }
    let scheduler = scheduler::router(lookup.clone(), ApiPort::Public);
    router.with_state(lookup).merge(scheduler)
}
