//! The HTTP API on the public port, with the paths of Mesos: `/x` and `/master/x`. The version and the views of
//! the state also have paths with `.json`, for older tools.

pub mod lists;
mod local;
pub mod scheduler;
mod status;
mod teardown;
mod views;

use crate::core::Core;
use crate::leader_lookup::{ApiPort, LeaderLookup};
use axum::Router;
use axum::routing::{any, get, post};
use mesoform_mesos::ReservationList;
use serde_json::Value;

type View = fn(&Core) -> Value;

/// The endpoints that show a part of the master's state.
const VIEWS: [(&str, View); 6] = [
    ("state", Core::state_json),
    ("state-summary", Core::state_summary_json),
    ("slaves", Core::slaves_json),
    ("frameworks", Core::frameworks_json),
    ("tasks", Core::tasks_json),
    ("roles", Core::roles_json),
];

/// The routes of the internal port from which schedulers read the unused and the reserved resources.
pub fn resources_router(lookup: LeaderLookup) -> Router {
    let show = |lookup, uri| views::show(lookup, uri, "unused", Core::unused_resources_json);
    let list: View = |core| serde_json::json!(core.reservation_list());
    let show_reserved = move |lookup, uri| views::show(lookup, uri, "reserved", list);
    Router::new()
        .route("/mesoform/unused-resources", get(show))
        .route(ReservationList::PATH, get(show_reserved))
        .with_state(lookup)
}

/// The routes of the public port 5050.
pub fn router(lookup: LeaderLookup) -> Router {
    let mut router = Router::new().route("/mesoform/status", get(status::status));
    // Datadog's check mistakes mesoform's version number for an old Mesos, which serves its metrics
    // at `/stats.json`.
    for path in ["/metrics/snapshot", "/stats.json", "/master/stats.json"] {
        router = router.route(path, get(local::metrics));
    }
    for path in ["/version", "/master/version", "/version.json"] {
        router = router.route(path, get(local::version));
    }
    for path in ["/health", "/master/health"] {
        router = router.route(path, get(local::health));
    }
    for path in ["/redirect", "/master/redirect"] {
        router = router.route(path, any(local::redirect));
    }
    for path in ["/teardown", "/master/teardown"] {
        router = router.route(path, post(teardown::teardown));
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
