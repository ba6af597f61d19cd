use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use serde_json::json;

/// `GET /mesoform/rollbacks`: the latest deployments that have missed their deadline, newest first.
pub fn serve(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    if !request.is_read() {
        return Err(ErrorResponse::method_not_allowed("GET, HEAD"));
    }
    let view = handle.view();
    Ok(reply::ok(json!({ "rollbacks": view.state.rollbacks.values().rev().collect::<Vec<_>>() })))
}
