//! Routes that every master answers itself, leading or not.

use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{redirect as redirect_to, text};
use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use mesoform_mesos::system_metrics;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Always returns 200, which shows only that the process responds.
pub async fn health() -> StatusCode {
    StatusCode::OK
}

pub async fn version() -> Json<Value> {
    Json(json!({ "version": env!("CARGO_PKG_VERSION"), "name": "mesoform" }))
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

pub async fn metrics(State(lookup): State<LeaderLookup>) -> Response {
    let (route, started) = (lookup.route(), lookup.started);
    let render = move |leader_metrics: Option<BTreeMap<String, f64>>| {
        let standby_metrics = || BTreeMap::from([("master/elected".to_owned(), 0.0)]);
        let mut metrics = leader_metrics.unwrap_or_else(standby_metrics);
        metrics.insert("master/uptime_secs".to_owned(), started.elapsed().as_secs_f64());
        metrics.extend(system_metrics());
        Json(metrics).into_response()
    };
    match route {
        Route::Local(engine) => {
            // The data source `()` disables caching, since the uptime changes even if the engine's
            // state does not.
            engine
                .respond("metrics", (), move |core| render(core.ok().map(|core| core.metrics())))
                .await
        }
        _ => render(None),
    }
}
