//! `mesoform app exec`: connects standard input and output to a command in an instance.

use super::logs::target;
use super::lookup::with_advice;
use crate::cli::{ExecArgs, ProcessOptions};
use crate::commands::api::{ApiClient, Stream};
use crate::commands::session::Session;
use crate::exit::{CommandError, Exit};
use crate::render::one_line;
use anyhow::{Context as _, bail};
use mesoform_api::routes::{Exec, ExecCustom};
use mesoform_api::tasks::CommandVariables;
use mesoform_api::{Call, Route};
use mesoform_streams::exec::{
    CHUNK_SIZE, Frame, FrameReader, INPUT_WINDOW, Message, PROTOCOL, SESSION_FAILED, WindowSize,
    write_frames,
};
use nix::sys::signal::Signal;
use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use std::future::pending;
use std::io::{self, IsTerminal as _, Write as _};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Semaphore, mpsc};

const DEFAULT_COMMAND: [&str; 3] = ["sh", "-c", "command -v bash >/dev/null && exec bash; exec sh"];
/// The signals that end this process, after it has restored the terminal.
const STOP_SIGNALS: [Signal; 4] =
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT];
/// Ctrl-D.
const END_OF_FILE: &[u8] = b"\x04";

/// How a session has ended.
struct Ending {
    code: u8,
    error: Option<String>,
}

/// A command in an instance.
struct Request<'a> {
    id: &'a str,
    container: Option<&'a str>,
    command: &'a [String],
    process: &'a ProcessOptions,
    has_terminal: bool,
}

pub async fn run(session: &Session, args: &ExecArgs) -> anyhow::Result<Exit> {
    if session.is_json() {
        bail!(CommandError::Usage("`app exec` prints the command's output, and no JSON".into()));
    }
    // A terminal would change the line ends in output that is redirected to a file.
    let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal();
    let has_terminal = args.tty || (is_interactive && !args.no_tty);
    let ExecArgs { id, container, command, process, .. } = args;
    let request = Request { id, container: container.as_deref(), command, process, has_terminal };
    let connection = request.send(&session.client).await?;
    let stopped = stop_signal().context("cannot handle signals")?;
    let raw_mode = has_terminal.then(RawMode::enter);
    let ending = tokio::select! {
        ending = relay(connection, has_terminal, tokio::io::stdin(), tokio::io::stdout()) => ending,
        signal = stopped => Ending::by(signal),
    };
    drop(raw_mode);
    Ok(Exit::Code(ending.report()))
}

/// Runs `command` without a terminal, and returns its exit code. Its standard error, and the cause if the session
/// fails, go to standard error.
pub async fn run_with(
    client: &ApiClient,
    id: &str,
    command: &[String],
    process: &ProcessOptions,
    input: impl AsyncRead + Unpin,
    output: impl AsyncWrite + Unpin,
) -> anyhow::Result<u8> {
    let request = Request { id, container: None, command, process, has_terminal: false };
    Ok(relay(request.send(client).await?, false, input, output).await.report())
}

impl Request<'_> {
    async fn send(&self, client: &ApiClient) -> anyhow::Result<Stream> {
        let ProcessOptions { user, variables, workdir } = self.process;
        let sent = if user.is_none() && variables.is_empty() && workdir.is_none() {
            client.upgrade(&self.call(Exec).target, PROTOCOL).await
        } else {
            let call = self.call(ExecCustom).with_each("user", user).with_each("workdir", workdir);
            let call =
                call.body(&CommandVariables { variables: variables.iter().cloned().collect() });
            client.upgrade_with(&call.target, call.body.as_ref(), PROTOCOL).await
        };
        match sent {
            Ok(connection) => Ok(connection),
            Err(error) => Err(with_advice(client, self.id, error).await),
        }
    }

    fn call<R: Route>(&self, route: R) -> Call<R> {
        let mut call = target(route, self.id, self.container);
        call = match self.command {
            [] => call.with_each("command", DEFAULT_COMMAND),
            command => call.with_each("command", command),
        };
        if self.has_terminal {
            let WindowSize { rows, columns } = window_size();
            let term = std::env::var("TERM").unwrap_or_else(|_| "xterm".to_owned());
            call = call.with("term", term).with("rows", rows).with("columns", columns);
        }
        call
    }
}

async fn relay(
    connection: Stream,
    has_terminal: bool,
    input: impl AsyncRead + Unpin,
    output: impl AsyncWrite + Unpin,
) -> Ending {
    let (reader, writer) = tokio::io::split(connection);
    let (frames, queued) = mpsc::channel(1);
    let window = Semaphore::new(INPUT_WINDOW);
    let send = async {
        // After an error, the exit may still be among the frames that were received.
        let _ = tokio::join!(
            write_frames(writer, queued),
            send_input(input, &frames, &window, has_terminal),
            send_window_sizes(&frames, has_terminal),
        );
        pending().await
    };
    tokio::select! {
        ending = receive(FrameReader::new(reader), output, &window) => ending,
        never = send => never,
    }
}

async fn send_input(
    mut stdin: impl AsyncRead + Unpin,
    frames: &mpsc::Sender<Frame>,
    window: &Semaphore,
    has_terminal: bool,
) {
    let mut buffer = vec![0; CHUNK_SIZE];
    while let Ok(permit) = window.acquire().await {
        permit.forget();
        let frame = match stdin.read(&mut buffer).await {
            Ok(length @ 1..) => {
                let _ = frames.send(Frame::Stdin(buffer[..length].to_vec().into())).await;
                continue;
            }
            _ if has_terminal => Frame::Stdin(END_OF_FILE.into()),
            _ => Message::EndOfInput.into(),
        };
        let _ = frames.send(frame).await;
        return;
    }
}

async fn send_window_sizes(frames: &mpsc::Sender<Frame>, has_terminal: bool) {
    let Ok(mut changes) = signal(SignalKind::window_change()) else { return };
    while has_terminal && frames.send(Message::Resize(window_size()).into()).await.is_ok() {
        changes.recv().await;
    }
}

async fn receive(
    mut reader: FrameReader<impl AsyncRead + Unpin>,
    mut stdout: impl AsyncWrite + Unpin,
    window: &Semaphore,
) -> Ending {
    let mut stderr = tokio::io::stderr();
    loop {
        let written = match reader.read().await {
            Ok(Frame::Stdout(bytes)) => write(&mut stdout, &bytes).await,
            Ok(Frame::Stderr(bytes)) => write(&mut stderr, &bytes).await,
            Ok(Frame::Message(Message::Exit { code, error })) => return Ending { code, error },
            Ok(Frame::Message(Message::InputTaken)) => {
                window.add_permits(1);
                continue;
            }
            Ok(_) => continue,
            Err(error) => {
                return Ending::failed(format!(
                    "the session was lost ({}): the instance has ended, or its agent or a scheduler cannot be reached",
                    mesoform_errors::cause(&error)
                ));
            }
        };
        match written {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                return Ending::by(Signal::SIGPIPE);
            }
            Err(error) => {
                return Ending::failed(format!("cannot write the command's output: {error}"));
            }
        }
    }
}

async fn write(output: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    output.write_all(bytes).await?;
    output.flush().await
}

impl Ending {
    fn by(signal: Signal) -> Self {
        Self { code: 128 + signal as u8, error: None }
    }

    fn failed(error: String) -> Self {
        Self { code: SESSION_FAILED, error: Some(error) }
    }

    /// Prints the error, and returns the exit code.
    fn report(self) -> u8 {
        if let Some(error) = self.error {
            let _ = writeln!(io::stderr().lock(), "mesoform: {}", one_line(&error));
        }
        self.code
    }
}

/// Installs the handlers at once, and returns a future for the first signal.
fn stop_signal() -> io::Result<impl Future<Output = Signal>> {
    let mut waits = Vec::new();
    for number in STOP_SIGNALS {
        let mut signals = signal(SignalKind::from_raw(number as i32))?;
        waits.push(Box::pin(async move {
            signals.recv().await;
            number
        }));
    }
    crate::commands::ctrl_c::leave_to_command();
    Ok(async { futures::future::select_all(waits).await.0 })
}

/// 24 rows of 80 columns if there is no terminal, or if it has no size.
fn window_size() -> WindowSize {
    let size = terminal_size::terminal_size().map(|(width, height)| (height.0, width.0));
    let (rows, columns) = size.unwrap_or((24, 80));
    WindowSize { rows, columns }
}

/// Passes all keys, also Ctrl-C, to the command until it is dropped. `None`: standard input is no terminal.
struct RawMode(Option<Termios>);

impl RawMode {
    fn enter() -> Self {
        Self(tcgetattr(io::stdin()).ok().inspect(|original| {
            let mut raw = original.clone();
            cfmakeraw(&mut raw);
            let _ = tcsetattr(io::stdin(), SetArg::TCSANOW, &raw);
        }))
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        if let Some(original) = &self.0 {
            let _ = tcsetattr(io::stdin(), SetArg::TCSANOW, original);
        }
    }
}
