//! Runs the command of a session in a container, like `docker exec`.

use super::exec::{self, POLL_INTERVAL};
use crate::container::Container;
use crate::engine::{Engine, REQUEST_TIMEOUT};
use crate::executor::session::{Client, SessionError, hang_up, read_chunk};
use axum::body::{Body, to_bytes};
use bollard::Docker;
use bollard::exec::ResizeExecOptions;
use bollard::models::ExecConfig;
use http::{Request, StatusCode, header};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use mesoform_streams::exec::{Command, Frame, Overrides, WindowSize};
use serde_json::Value;
use std::path::Path;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

/// Engines always watch the input for keys that detach the client. Their default begins with Ctrl-P,
/// which shells use.
const DETACH_KEYS: &str = "ctrl-^,ctrl-],ctrl-^,ctrl-],ctrl-^";
/// The first byte of the header of a piece of standard error.
const STDERR: u8 = 2;
const MAX_ERROR_BYTES: usize = 8 << 10;

pub async fn run_in_container(
    container: &Container,
    command: Command,
    client: Client,
) -> Result<u8, SessionError> {
    let Client { input, output, window_size, gone } = client;
    let has_terminal = command.terminal.is_some();
    let engine = Engine::connect(&container.engine).await?;
    let config = config(command);
    let create = |docker: Docker| async move { docker.create_exec(&container.name, config).await };
    let id = engine.send_request(REQUEST_TIMEOUT, create).await?.id;
    let run = async {
        let started = timeout(REQUEST_TIMEOUT, start(&container.engine, &id, has_terminal)).await;
        let connection = started.map_err(|_| "the container engine does not answer")??;
        let (from_command, to_command) = tokio::io::split(TokioIo::new(connection));
        let resize = async {
            if has_terminal {
                follow_window_size(&engine, &id, window_size).await;
            }
        };
        let send = async {
            tokio::join!(input.copy_to(to_command), resize);
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = copy_output(from_command, has_terminal, &output) => {}
            () = send => {}
        }
        wait_for_exit(&engine, &id).await
    };
    let result = gone.run_until_cancelled(run).await;
    let result = result.unwrap_or_else(|| Err("the client is gone".into()));
    if result.is_err()
        && let Some(pid) = exec::find_process(&engine, &id).await
    {
        hang_up(pid).await;
    }
    result
}

/// The command has the container's privileges. Without overrides, it also has its user, environment and working directory.
fn config(command: Command) -> ExecConfig {
    let Overrides { user, mut variables, workdir } = command.overrides;
    let terminal = command.terminal.as_ref();
    if let Some(terminal) = terminal {
        variables.entry("TERM".to_owned()).or_insert_with(|| terminal.name.clone());
    }
    let variables = Vec::from_iter(variables.iter().map(|(name, value)| format!("{name}={value}")));
    ExecConfig {
        attach_stdin: Some(true),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        detach_keys: Some(DETACH_KEYS.to_owned()),
        tty: Some(terminal.is_some()),
        env: (!variables.is_empty()).then_some(variables),
        user,
        working_dir: workdir,
        console_size: terminal.map(|it| vec![it.size.rows.into(), it.size.columns.into()]),
        cmd: Some(command.arguments),
        ..ExecConfig::default()
    }
}

/// Starts the command, and returns the connection with its input and output. bollard would take
/// a terminal's output that begins with a byte below 3 for a header, and buffer up to 4 GiB.
async fn start(socket: &Path, id: &str, has_terminal: bool) -> Result<Upgraded, SessionError> {
    let stream = TokioIo::new(UnixStream::connect(socket).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
    let request = Request::post(format!("/exec/{id}/start"))
        .header(header::HOST, "localhost")
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, "tcp")
        .header(header::CONTENT_TYPE, "application/json")
        .body(format!(r#"{{"Detach":false,"Tty":{has_terminal}}}"#))?;
    tokio::spawn(connection.with_upgrades());
    let response = sender.send_request(request).await?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let status = response.status();
        let body = to_bytes(Body::new(response.into_body()), MAX_ERROR_BYTES).await;
        let body: Value = serde_json::from_slice(&body.unwrap_or_default()).unwrap_or_default();
        let cause = body["message"].as_str().map_or_else(|| status.to_string(), str::to_owned);
        return Err(format!("the container engine does not start the command: {cause}").into());
    }
    Ok(hyper::upgrade::on(response).await?)
}

/// Also sets the first size, since Docker before version 23 ignores the one in the configuration.
async fn follow_window_size(engine: &Engine, id: &str, mut size: watch::Receiver<WindowSize>) {
    size.mark_changed();
    while size.changed().await.is_ok() {
        let WindowSize { rows: height, columns: width } = *size.borrow_and_update();
        let options = ResizeExecOptions { height, width };
        let resize = |docker: Docker| async move { docker.resize_exec(id, options).await };
        // This fails if the command has ended.
        let _ = engine.send_request(REQUEST_TIMEOUT, resize).await;
    }
}

/// Without a terminal, each piece of output has a header of 8 bytes: the stream, padding, and the length.
async fn copy_output(
    mut output: impl AsyncRead + Unpin,
    has_terminal: bool,
    client: &mpsc::Sender<Frame>,
) {
    if has_terminal {
        while let Some(chunk) = read_chunk(&mut output).await {
            let _ = client.send(Frame::Stdout(chunk)).await;
        }
        return;
    }
    let mut header = [0; 8];
    while output.read_exact(&mut header).await.is_ok() {
        let [stream, _, _, _, length @ ..] = header;
        let mut piece = (&mut output).take(u32::from_be_bytes(length).into());
        while let Some(chunk) = read_chunk(&mut piece).await {
            let frame = if stream == STDERR { Frame::Stderr(chunk) } else { Frame::Stdout(chunk) };
            let _ = client.send(frame).await;
        }
    }
}

/// The output may end before the command does.
async fn wait_for_exit(engine: &Engine, id: &str) -> Result<u8, SessionError> {
    loop {
        let command = exec::inspect(engine, id).await?;
        if command.running != Some(true) {
            let code = command.exit_code.and_then(|code| u8::try_from(code).ok());
            return code.ok_or_else(|| "the container engine reports no exit status".into());
        }
        sleep(POLL_INTERVAL).await;
    }
}
