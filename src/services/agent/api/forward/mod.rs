//! Connects the scheduler to a TCP port at which an instance listens.
//!
//! The agent does this, and not the executor: the buffers do not count towards the task's memory limit, and tasks that
//! an older version has started can be reached, too.

mod destination;
mod namespace;

use super::Api;
use crate::event::Event;
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Json};
use destination::Destination;
use http::{HeaderMap, StatusCode};
use hyper::upgrade::OnUpgrade;
use mesoform_http::{Caller, error_response};
use mesoform_streams::agent::Forward;
use mesoform_streams::forward::{PROTOCOL, relay};
use mesoform_streams::upgrade::Upgrade;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The maximum number of connections to all tasks together.
pub const MAX_CONNECTIONS: usize = 256;

pub async fn open(
    State(api): State<Arc<Api>>,
    Extension(connections): Extension<Arc<Semaphore>>,
    Extension(caller): Extension<Caller>,
    connection: Option<Extension<OnUpgrade>>,
    headers: HeaderMap,
    Json(Forward { mut tasks, port, is_dry_run }): Json<Forward>,
) -> Result<Response, Response> {
    let upgrade = Upgrade::of(PROTOCOL, &headers, connection.map(|connection| connection.0))
        .map_err(|message| error_response(StatusCode::BAD_REQUEST, message))?;
    let permit = connections.try_acquire_owned().map_err(|_| {
        let message = format!("it forwards {MAX_CONNECTIONS} connections already; close some");
        error_response(StatusCode::TOO_MANY_REQUESTS, message)
    })?;
    api.select_latest_runs(tasks.iter_mut().collect()).await?;
    let keys = Vec::from_iter(tasks.iter().map(super::task_key));
    let mut instance = api.ask(Event::LiveTasks).await?;
    instance.retain(|task| keys.contains(&task.key));
    let conflict = |message| error_response(StatusCode::CONFLICT, message);
    let found = tokio::task::spawn_blocking(move || Destination::find(&instance, port)).await;
    let destination = found.map_err(|error| error.to_string()).flatten().map_err(conflict)?;
    if is_dry_run {
        return Ok(upgrade.accept(|_| async {}));
    }
    let socket = destination.connect().await.map_err(conflict)?;
    let task = keys.first().map(|key| key.task.as_str());
    tracing::debug!(task, port, %caller, "forwarding a connection to the task");
    Ok(upgrade.accept(move |client| async move {
        if let Err(failure) = relay(socket, client).await {
            tracing::debug!(?failure, port, "a forwarded connection has failed");
        }
        drop(permit);
    }))
}
