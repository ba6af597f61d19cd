//! `mesoform app exec`: connects standard input and output to a command in an instance.

use super::logs::target;
use crate::cli::ExecArgs;
use crate::commands::api::Stream;
use crate::commands::session::Session;
use crate::exit::{CommandError, Exit};
use crate::render::one_line;
use anyhow::{Context as _, bail};
use mesoform_api::routes::Exec;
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

pub async fn run(session: &Session, args: &ExecArgs) -> anyhow::Result<Exit> {
    if session.is_json() {
        bail!(CommandError::Usage("`app exec` prints the command's output, and no JSON".into()));
    }
    // A terminal would change the line ends in output that is redirected to a file.
    let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal();
    let has_terminal = args.tty || (is_interactive && !args.no_tty);
    let connection = session.client.upgrade(&path(args, has_terminal), PROTOCOL).await?;
    let stopped = stop_signal().context("cannot handle signals")?;
    let raw_mode = has_terminal.then(RawMode::enter);
    let Ending { code, error } = tokio::select! {
        ending = relay(connection, has_terminal) => ending,
        signal = stopped => Ending::by(signal),
    };
    drop(raw_mode);
    if let Some(error) = error {
        let _ = writeln!(io::stderr().lock(), "mesoform: {}", one_line(&error));
    }
    Ok(Exit::Code(code))
}

fn path(args: &ExecArgs, has_terminal: bool) -> String {
    let mut call = target(Exec, &args.id, args.container.as_deref());
    call = match args.command.is_empty() {
        true => call.with_each("command", DEFAULT_COMMAND),
        false => call.with_each("command", &args.command),
    };
    if has_terminal {
        let WindowSize { rows, columns } = window_size();
        let term = std::env::var("TERM").unwrap_or_else(|_| "xterm".to_owned());
        call = call.with("term", term).with("rows", rows).with("columns", columns);
    }
    call.target
}

async fn relay(connection: Stream, has_terminal: bool) -> Ending {
    let (reader, writer) = tokio::io::split(connection);
    let (frames, queued) = mpsc::channel(1);
    let window = Semaphore::new(INPUT_WINDOW);
    let send = async {
        // After an error, the exit may still be among the frames that were received.
        let _ = tokio::join!(
            write_frames(writer, queued),
            send_input(&frames, &window, has_terminal),
            send_window_sizes(&frames, has_terminal),
        );
        pending().await
    };
    tokio::select! {
        ending = receive(FrameReader::new(reader), &window) => ending,
        never = send => never,
    }
}

async fn send_input(frames: &mpsc::Sender<Frame>, window: &Semaphore, has_terminal: bool) {
    let (mut stdin, mut buffer) = (tokio::io::stdin(), vec![0; CHUNK_SIZE]);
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

async fn receive(mut reader: FrameReader<impl AsyncRead + Unpin>, window: &Semaphore) -> Ending {
    let (mut stdout, mut stderr) = (tokio::io::stdout(), tokio::io::stderr());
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
