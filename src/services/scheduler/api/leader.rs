use super::reply::{self, ErrorResponse};
use super::role::LeaderHandle;
use super::server::ApiServer;
use axum::response::{IntoResponse, Response};
use serde_json::json;

/// `GET /v2/leader`.
pub fn show(api: &ApiServer) -> Response {
    match api.leader() {
        Some(leader) => reply::ok(json!({ "leader": leader.http })),
        None => ErrorResponse::not_found("There is no leader").into_response(),
    }
}

/// `DELETE /v2/leader`: this scheduler gives up its leadership.
pub fn abdicate(handle: &LeaderHandle) -> Response {
    handle.abdicate.cancel();
    reply::ok(json!({ "message": "Leadership abdicated" }))
}
