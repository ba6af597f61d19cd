use super::app_json::deployment_json;
use super::apps::{deployment_response, internal_error};
use super::reply::{self, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Command, CommandResult};
use axum::response::{IntoResponse, Response};
use http::StatusCode;

/// `GET /v2/deployments`.
pub fn list(handle: &LeaderHandle) -> Response {
    let view = handle.view();
    let deployments = view.state.deployments().values();
    reply::ok(deployments.map(|deployment| deployment_json(&view, deployment)).collect())
}

/// `DELETE /v2/deployments/<id>`.
pub async fn cancel(handle: &LeaderHandle, request: &ApiRequest, id: &str) -> HandlerResult {
    let force = request.flag_or("force", false);
    let command = Command::Cancel { deployment: id.to_owned(), force };
    match handle.execute(request, command).await? {
        CommandResult::Done => Ok(StatusCode::ACCEPTED.into_response()),
        result @ CommandResult::Deploying { .. } => deployment_response(result),
        _ => Err(internal_error()),
    }
}
