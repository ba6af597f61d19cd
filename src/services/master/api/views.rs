use crate::core::{Core, JsonText, Selection};
use crate::engine::EngineError;
use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{redirect_to_leader, text};
use axum::extract::{OriginalUri, Query, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};

/// Shows a part of the leading master's state. Requests with the same `name` share the response until the state
/// changes.
pub async fn show(
    State(lookup): State<LeaderLookup>,
    OriginalUri(uri): OriginalUri,
    name: &'static str,
    view: impl FnOnce(&Core, &Selection) -> JsonText + Send + 'static,
) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        other => return redirect_to_leader(&other, ApiPort::Public, &uri),
    };
    let selection: Selection = Query::try_from_uri(&uri).map(|query| query.0).unwrap_or_default();
    let key = format!("{name} {selection:?}");
    let build = move |core: Result<Box<Core>, EngineError>| match core {
        Ok(core) => {
            ([(header::CONTENT_TYPE, "application/json")], view(&core, &selection).into_bytes())
                .into_response()
        }
        Err(failure) => text(StatusCode::SERVICE_UNAVAILABLE, failure.to_string()),
    };
    engine.respond(&key, engine.changes(), build).await
}
