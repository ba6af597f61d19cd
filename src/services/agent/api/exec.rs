//! Connects the scheduler to the executor of a task, which runs a command in it.

use super::Api;
use crate::executor::{Exit, session, short_path};
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Json};
use http::{HeaderMap, StatusCode};
use hyper::upgrade::OnUpgrade;
use mesoform_http::{Caller, error_response};
use mesoform_streams::agent::Exec;
use mesoform_streams::exec::{Command, Frame, Message, PROTOCOL, SILENCE_TIMEOUT};
use mesoform_streams::upgrade::Upgrade;
use std::io;
use std::path::Path;
use std::sync::Arc;
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The maximum number of sessions in all tasks together.
pub const MAX_SESSIONS: usize = 64;

pub async fn open(
    State(api): State<Arc<Api>>,
    Extension(sessions): Extension<Arc<Semaphore>>,
    Extension(caller): Extension<Caller>,
    connection: Option<Extension<OnUpgrade>>,
    headers: HeaderMap,
    Json(mut exec): Json<Exec>,
) -> Result<Response, Response> {
    let upgrade = Upgrade::of(PROTOCOL, &headers, connection.map(|connection| connection.0))
        .map_err(|message| error_response(StatusCode::BAD_REQUEST, message))?;
    let permit = sessions.try_acquire_owned().map_err(|_| {
        let message = format!("{MAX_SESSIONS} commands run on this agent already; end one of them");
        error_response(StatusCode::TOO_MANY_REQUESTS, message)
    })?;
    api.select_latest_runs(vec![&mut exec.task]).await?;
    let key = super::task_key(&exec.task);
    let dir = api.paths.task(&key);
    let started = timeout(SILENCE_TIMEOUT, start(&dir, exec.command)).await;
    let executor = started
        .unwrap_or_else(|elapsed| Err(elapsed.into()))
        .map_err(|error| error_response(StatusCode::CONFLICT, explain(&error, &dir)))?;
    tracing::info!(task = key.task, %caller, "running a command in the task");
    Ok(upgrade.relay_to(executor, SILENCE_TIMEOUT, permit))
}

async fn start(dir: &Path, command: Command) -> io::Result<UnixStream> {
    let socket = short_path(&session::socket_path(dir))?;
    let mut executor = UnixStream::connect(&socket.path).await?;
    if !command.is_custom() {
        Frame::from(Message::Start(command)).write_to(&mut executor).await?;
        return Ok(executor);
    }
    Frame::from(Message::StartCustom(command)).write_to(&mut executor).await?;
    // Reads exactly the frame of the confirmation. The following ones are for the client.
    let length = executor.read_u32().await?;
    tokio::io::copy(&mut (&mut executor).take(length.into()), &mut tokio::io::sink()).await?;
    Ok(executor)
}

fn explain(error: &io::Error, dir: &Path) -> String {
    if !dir.exists() || Exit::path(dir).exists() {
        "the task does not run".to_owned()
    } else if error.kind() == io::ErrorKind::NotFound {
        "an older version of mesoform has started the task; restart its app".to_owned()
    } else if error.kind() == io::ErrorKind::UnexpectedEof {
        "an older version of mesoform has started the task, and cannot set a command's user, \
         variables or folder; restart its app"
            .to_owned()
    } else {
        format!("the task's executor does not answer: {error}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_streams::exec::{FrameReader, Overrides};

    #[tokio::test]
    async fn an_older_executor_gets_no_command_whose_user_it_would_ignore() {
        let dir = tempfile::tempdir().unwrap();
        let listener = tokio::net::UnixListener::bind(session::socket_path(dir.path())).unwrap();
        // It closes the connection unless the first frame is `Start`.
        let executor = async { FrameReader::new(listener.accept().await?.0).read().await };
        let overrides = Overrides { user: Some("postgres".into()), ..Overrides::default() };
        let command = Command { overrides, ..Command::default() };
        let (first, started) = tokio::join!(executor, start(dir.path(), command));
        assert!(matches!(first.unwrap(), Frame::Message(Message::StartCustom(_))));
        assert!(explain(&started.unwrap_err(), dir.path()).ends_with("restart its app"));
    }
}
