//! Routes that every master answers itself, leading or not.

use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{redirect as redirect_to, text};
use axum::Json;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use mesoform_mesos::system_metrics;
use mesoform_mesosapi::views;
use serde_json::Value;
use std::collections::BTreeMap;

/// Always returns 200, which shows only that the process responds.
pub async fn health() -> StatusCode {
    StatusCode::OK
}

pub async fn version() -> Json<Value> {
    Json(views::version())
}

/// Redirects to the leading master, even if this master leads.
pub async fn redirect(State(lookup): State<LeaderLookup>) -> Response {
    let leader = match lookup.route() {
        Route::Local(_) => lookup.own_candidate.clone(),
        Route::Remote(leader) => leader.candidate,
        Route::NoLeader => return text(StatusCode::SERVICE_UNAVAILABLE, "No leader elected"),
    };
    redirect_to(&ApiPort::Public.base_url(&leader))
}

/// Concurrent requests with the same `key` share the result of `format`.
pub async fn metrics(
    lookup: &LeaderLookup,
    key: &str,
    format: impl FnOnce(BTreeMap<String, f64>) -> Response + Send + 'static,
) -> Response {
    let (route, started) = (lookup.route(), lookup.started);
    let backlog = if let Route::Local(engine) = &route { engine.backlog() } else { 0 };
    let render = move |leader_metrics: Option<BTreeMap<String, f64>>| {
        let standby_metrics = || BTreeMap::from([("master/elected".to_owned(), 0.0)]);
        let mut metrics = leader_metrics.unwrap_or_else(standby_metrics);
        metrics.insert("master/uptime_secs".to_owned(), started.elapsed().as_secs_f64());
        metrics.extend(system_metrics());
        metrics.insert("master/event_queue_messages".to_owned(), backlog as f64);
        format(metrics)
    };
    match route {
        Route::Local(engine) => {
            // The data source `()` disables caching, since the uptime changes even if the engine's
            // state does not.
            engine.respond(key, (), move |core| render(core.ok().map(|core| core.metrics()))).await
        }
        _ => render(None),
    }
}
