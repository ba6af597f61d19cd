//! The routes for jobs: those of Chronos, and our own below `/mesoform/`.

mod chronos;
pub mod events;
pub mod metrics;
pub mod own;
mod statistics;
mod views;

use super::reply::{ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Command, CommandResult, JobCommand, JobResult};
use crate::model::job::Dialect;

/// `None` if the request is for no route of Chronos.
pub async fn serve(handle: &LeaderHandle, request: &ApiRequest) -> Option<HandlerResult> {
    Some(match request.parts()[..] {
        ["scheduler", ref path @ ..] => chronos::serve(handle, request, Dialect::V2, path).await,
        ["v1", "scheduler", ref path @ ..] => {
            chronos::serve(handle, request, Dialect::V3, path).await
        }
        _ => return None,
    })
}

async fn execute(
    handle: &LeaderHandle,
    request: &ApiRequest,
    command: JobCommand,
) -> Result<JobResult, ErrorResponse> {
    match handle.execute(request, Command::Job(command)).await? {
        CommandResult::Job(result) => Ok(result),
        _ => Ok(JobResult::Done),
    }
}
