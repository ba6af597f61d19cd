use crate::core::Core;
use crate::engine::EngineError;
use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{redirect_to_leader, text};
use axum::Json;
use axum::extract::{OriginalUri, State};
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use serde_json::Value;

/// Shows a part of the leading master's state. Requests with the same `name` share the response until the state
/// changes.
pub async fn show(
    State(lookup): State<LeaderLookup>,
    OriginalUri(uri): OriginalUri,
    name: &'static str,
    view: fn(&Core) -> Value,
) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        other => return redirect_to_leader(&other, ApiPort::Public, &uri),
    };
    let build = move |core: Result<Box<Core>, EngineError>| match core {
        Ok(core) => Json(view(&core)).into_response(),
        Err(failure) => text(StatusCode::SERVICE_UNAVAILABLE, failure.to_string()),
    };
    engine.respond(name, engine.changes(), build).await
}
