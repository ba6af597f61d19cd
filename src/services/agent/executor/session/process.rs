//! Runs the command of a session beside a plain process, with pipes or a pseudo-terminal.

use super::{Client, SessionError, hang_up, read_chunk};
use crate::executor::Outcome;
use crate::executor::events::{Event, EventSender, Spawn, Spawned};
use bytes::Bytes;
use mesoform_streams::exec::{Command, Frame, WindowSize};
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::pty::{Winsize, posix_openpt, ptsname_r, unlockpt};
use nix::sys::stat::Mode;
use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::time::Duration;
use tokio::net::unix::pipe;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// Limits for the output after the command's exit, since a child of it may keep the stream open: the
/// total time of waiting, and a size that no pipe exceeds.
const LAST_OUTPUT_TIMEOUT: Duration = Duration::from_millis(500);
const LAST_OUTPUT_BYTES: usize = 2 << 20;
const TASK_ENDED: &str = "the task has ended";

/// The executor's ends of a command's standard streams.
struct Streams {
    stdin: pipe::Sender,
    stdout: pipe::Receiver,
    stderr: Option<pipe::Receiver>,
    terminal: Option<OwnedFd>,
}

pub async fn run(
    events: &EventSender,
    command: Command,
    client: Client,
) -> Result<u8, SessionError> {
    let Client { input, output, mut window_size, gone } = client;
    let (Streams { stdin, stdout, stderr, terminal }, stdio) = match &command.terminal {
        Some(terminal) => open_terminal(terminal.size),
        None => open_pipes(),
    }
    .map_err(|error| format!("cannot create the command's input and output: {error}"))?;
    let Spawned { pid, outcome } = spawn(events, command, stdio).await?;
    let exited = CancellationToken::new();
    let wait = async {
        let outcome = outcome.await;
        exited.cancel();
        outcome
    };
    let copy_stderr = async {
        if let Some(stderr) = stderr {
            copy_output(stderr, Frame::Stderr, &output, &exited).await;
        }
    };
    let copy_stdout = copy_output(stdout, Frame::Stdout, &output, &exited);
    let resize = async {
        while let Some(terminal) = &terminal
            && window_size.changed().await.is_ok()
        {
            set_window_size(terminal, *window_size.borrow());
        }
    };
    let send = async {
        tokio::join!(input.copy_to(stdin), resize);
        std::future::pending().await
    };
    let finished = tokio::select! {
        (outcome, (), ()) = async { tokio::join!(wait, copy_stdout, copy_stderr) } => Some(outcome),
        never = send => never,
        () = gone.cancelled() => None,
    };
    match finished {
        Some(Ok(Outcome::Code(code))) => Ok(code as u8),
        Some(Ok(Outcome::Signal(signal))) => Ok((128 + signal) as u8),
        Some(_) => Err(TASK_ENDED.into()),
        None => {
            hang_up(pid).await;
            Err("the client is gone".into())
        }
    }
}

/// Only the main thread may start processes.
async fn spawn(
    events: &EventSender,
    command: Command,
    stdio: [OwnedFd; 3],
) -> Result<Spawned, SessionError> {
    let program = command.arguments.first().cloned().unwrap_or_default();
    let workdir = command.overrides.workdir.clone();
    let (reply, spawned) = oneshot::channel();
    events.send(Event::Spawn(Spawn { command, stdio, reply })).await;
    // The exit codes are those of a shell.
    spawned.await.map_err(|_| TASK_ENDED)?.map_err(|error| match (error.kind(), workdir) {
        (io::ErrorKind::NotADirectory, Some(folder)) => {
            let message = format!("{folder}: no such folder, or the task's user may not enter it");
            SessionError { code: 126, message }
        }
        (io::ErrorKind::NotFound, _) => {
            SessionError { code: 127, message: format!("command not found: {program}") }
        }
        _ => SessionError { code: 126, message: format!("{program}: cannot be run: {error}") },
    })
}

async fn copy_output(
    mut stream: pipe::Receiver,
    frame: fn(Bytes) -> Frame,
    client: &mpsc::Sender<Frame>,
    exited: &CancellationToken,
) {
    while let Some(chunk) = exited.run_until_cancelled(read_chunk(&mut stream)).await {
        let Some(chunk) = chunk else { return };
        let _ = client.send(frame(chunk)).await;
    }
    // The time that a slow client takes does not count.
    let (mut waited, mut bytes) = (Duration::ZERO, 0);
    while bytes < LAST_OUTPUT_BYTES && waited < LAST_OUTPUT_TIMEOUT {
        let start = Instant::now();
        let read = timeout(LAST_OUTPUT_TIMEOUT - waited, read_chunk(&mut stream));
        let Ok(Some(chunk)) = read.await else { return };
        (waited, bytes) = (waited + start.elapsed(), bytes + chunk.len());
        let _ = client.send(frame(chunk)).await;
    }
}

/// Returns the executor's ends, and the command's.
fn open_pipes() -> io::Result<(Streams, [OwnedFd; 3])> {
    let pipe = || nix::unistd::pipe2(OFlag::O_CLOEXEC);
    let ((command_in, stdin), (stdout, command_out), (stderr, command_err)) =
        (pipe()?, pipe()?, pipe()?);
    let streams = Streams {
        stdin: pipe::Sender::from_owned_fd(stdin)?,
        stdout: pipe::Receiver::from_owned_fd(stdout)?,
        stderr: Some(pipe::Receiver::from_owned_fd(stderr)?),
        terminal: None,
    };
    Ok((streams, [command_in, command_out, command_err]))
}

/// Does not use `openpty`, whose descriptors would leak into a process that starts at the same time.
fn open_terminal(size: WindowSize) -> io::Result<(Streams, [OwnedFd; 3])> {
    let flags = OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC;
    let master = posix_openpt(flags)?;
    unlockpt(&master)?;
    let slave = nix::fcntl::open(ptsname_r(&master)?.as_str(), flags, Mode::empty())?;
    let master = master.as_fd().try_clone_to_owned()?;
    fcntl(&master, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    set_window_size(&master, size);
    let streams = Streams {
        stdin: pipe::Sender::from_owned_fd_unchecked(master.try_clone()?)?,
        stdout: pipe::Receiver::from_owned_fd_unchecked(master.try_clone()?)?,
        stderr: None,
        terminal: Some(master),
    };
    Ok((streams, [slave.try_clone()?, slave.try_clone()?, slave]))
}

fn set_window_size(terminal: &OwnedFd, size: WindowSize) {
    let size = Winsize { ws_row: size.rows, ws_col: size.columns, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: the descriptor is open, and the call only reads `size`.
    unsafe { libc::ioctl(terminal.as_raw_fd(), libc::TIOCSWINSZ, &raw const size) };
}
