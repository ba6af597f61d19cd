//! Says where a task listens, so that the scheduler can compare a new instance with an old one.

use super::Api;
use crate::sockets;
use axum::Json;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use mesoform_http::error_response;
use mesoform_streams::agent::Listeners;
use std::sync::Arc;

pub async fn show(
    State(api): State<Arc<Api>>,
    Json(task): Json<String>,
) -> Result<Json<Listeners>, Response> {
    let view = api.view().await?;
    let pid = view.tasks.iter().filter(|it| it.key.task == task).find_map(|it| it.pid);
    let pid = pid.ok_or_else(|| error_response(StatusCode::CONFLICT, "the task does not run"))?;
    let read = tokio::task::spawn_blocking(move || of_process(pid)).await;
    read.map(Json)
        .map_err(|error| error_response(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}

fn of_process(pid: i32) -> Listeners {
    let mut listeners = Listeners::default();
    for socket in sockets::tcp_listeners(&pid.to_string()) {
        if socket.local.ip().is_loopback() {
            listeners.on_loopback.insert(socket.local.port());
        } else {
            listeners.open.insert(socket.local.port());
        }
    }
    listeners
}
