//! Sessions of `mesoform app exec`: commands in the task, whose input and output go to a client.
//! The executor runs them, and not the agent, so that they get exactly the user, mounts and control
//! group of the task, and end if the agent dies. Each session is a connection to `exec.sock` in the
//! task's folder, with the frames of [`mesoform_streams::exec`].

mod process;

use super::background::Background;
use super::events::EventSender;
use super::{TaskFile, runtime, socket, tree};
use bytes::{Bytes, BytesMut};
use mesoform_streams::exec::{
    CHUNK_SIZE, Command, Frame, FrameReader, INPUT_WINDOW, Message, SESSION_FAILED, WindowSize,
    write_frames,
};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio_util::sync::CancellationToken;

/// The buffers of sessions count towards the memory limit of the task.
const MAX_SESSIONS: usize = 16;
/// Frames that wait for the client.
const MAX_QUEUED_FRAMES: usize = 2;
/// Time between SIGHUP and SIGKILL for a command whose client is gone.
const HANG_UP_GRACE: Duration = Duration::from_secs(1);

pub fn socket_path(dir: &Path) -> PathBuf {
    dir.join("exec.sock")
}

/// Accepts sessions.
pub struct Sessions {
    listener: UnixListener,
    task: Arc<TaskFile>,
    events: EventSender,
    slots: Arc<Semaphore>,
}

/// The client of a session, as the code that runs the command sees it.
pub struct Client {
    pub input: Input,
    pub output: mpsc::Sender<Frame>,
    pub window_size: watch::Receiver<WindowSize>,
    /// Cancelled when the connection has ended. The command must then be ended with [`hang_up`].
    pub gone: CancellationToken,
}

pub struct Input {
    chunks: mpsc::Receiver<Bytes>,
    acknowledgements: mpsc::Sender<Frame>,
}

/// Why a command has no exit status of its own.
pub struct SessionError {
    code: u8,
    message: String,
}

impl<T: ToString> From<T> for SessionError {
    fn from(error: T) -> Self {
        Self { code: SESSION_FAILED, message: error.to_string() }
    }
}

impl Sessions {
    /// `None` if the socket cannot be created, for example on a full disk. The task runs anyway.
    pub fn listen(dir: &Path, task: Arc<TaskFile>, events: EventSender) -> Option<Self> {
        let listener = socket::listen(&socket_path(dir))
            .inspect_err(|error| tracing::warn!(%error, "no commands can be run in the task"));
        let slots = Arc::new(Semaphore::new(MAX_SESSIONS));
        Some(Self { listener: listener.ok()?, task, events, slots })
    }

    /// Starts a session for each waiting connection.
    pub fn accept(&self, background: &mut Background) {
        while let Ok((stream, _)) = self.listener.accept() {
            let permit = self.slots.clone().try_acquire_owned().ok();
            let runner = Runner { task: self.task.clone(), events: self.events.clone(), permit };
            let session = async move {
                if let Err(error) = serve(stream, runner).await {
                    tracing::debug!(%error, "a session has failed");
                }
            };
            if let Err(error) = background.spawn(session) {
                tracing::warn!(%error, "cannot start a thread for a command in the task");
            }
        }
    }
}

impl AsFd for Sessions {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.listener.as_fd()
    }
}

/// Runs the command of one session.
struct Runner {
    task: Arc<TaskFile>,
    events: EventSender,
    /// `None`: there are too many sessions.
    permit: Option<OwnedSemaphorePermit>,
}

impl Runner {
    async fn run(self, command: Command, client: Client) -> Result<u8, SessionError> {
        if self.permit.is_none() {
            let message = format!("{MAX_SESSIONS} commands run in this task already; end one");
            return Err(message.into());
        }
        match &self.task.container {
            Some(container) => runtime::run_in_container(container, command, client).await,
            None if command.overrides.user.is_some() && command.overrides.user != self.task.user => {
                Err("another user needs a container: this app is a plain command, and the user would be one of its host".into())
            }
            None => process::run(&self.events, command, client).await,
        }
    }
}

async fn serve(stream: UnixStream, runner: Runner) -> io::Result<()> {
    stream.set_nonblocking(true)?;
    let (reader, mut writer) = tokio::net::UnixStream::from_std(stream)?.into_split();
    let mut reader = FrameReader::new(reader);
    let command = match reader.read().await? {
        Frame::Message(Message::Start(command)) => command,
        Frame::Message(Message::StartCustom(command)) => {
            Frame::from(Message::Ping).write_to(&mut writer).await?;
            command
        }
        _ => return Err(io::ErrorKind::InvalidData.into()),
    };
    let (output, frames) = mpsc::channel(MAX_QUEUED_FRAMES);
    let (input, chunks) = mpsc::channel(INPUT_WINDOW);
    let size = command.terminal.as_ref().map(|terminal| terminal.size);
    let (resize, window_size) = watch::channel(size.unwrap_or_default());
    let gone = CancellationToken::new();
    let client = Client {
        input: Input { chunks, acknowledgements: output.clone() },
        output: output.clone(),
        window_size,
        gone: gone.clone(),
    };
    // The client closes the connection. If this side did, the last output could be lost.
    let connection = async {
        tokio::select! {
            () = receive(reader, input, resize) => {}
            _ = write_frames(writer, frames) => {}
        }
        gone.cancel();
    };
    let command = async {
        let exit = match runner.run(command, client).await {
            Ok(code) => Message::Exit { code, error: None },
            Err(SessionError { code, message }) => Message::Exit { code, error: Some(message) },
        };
        let _ = output.send(exit.into()).await;
    };
    tokio::join!(connection, command);
    Ok(())
}

/// Handles the client's frames until the connection ends, or the client exceeds its window.
async fn receive(
    mut reader: FrameReader<impl AsyncRead + Unpin>,
    input: mpsc::Sender<Bytes>,
    resize: watch::Sender<WindowSize>,
) {
    let mut input = Some(input);
    while let Ok(frame) = reader.read().await {
        match (frame, &input) {
            (Frame::Stdin(bytes), Some(input)) => {
                if let Err(mpsc::error::TrySendError::Full(_)) = input.try_send(bytes) {
                    return;
                }
            }
            (Frame::Message(Message::EndOfInput), _) => input = None,
            (Frame::Message(Message::Resize(size)), _) => {
                resize.send_replace(size);
            }
            _ => {}
        }
    }
}

impl Input {
    /// Writes the client's input to the command, and closes `stdin` at its end.
    pub async fn copy_to(mut self, mut stdin: impl AsyncWrite + Unpin) {
        while let Some(chunk) = self.chunks.recv().await {
            if stdin.write_all(&chunk).await.is_err() {
                return;
            }
            let _ = self.acknowledgements.send(Message::InputTaken.into()).await;
        }
        let _ = stdin.shutdown().await;
    }
}

/// The next output of a command; `None` at its end. A terminal reports the end as an error.
pub async fn read_chunk(output: &mut (impl AsyncRead + Unpin)) -> Option<Bytes> {
    let mut chunk = BytesMut::with_capacity(CHUNK_SIZE);
    let length = output.read_buf(&mut chunk).await.ok()?;
    (length > 0).then(|| chunk.freeze())
}

/// Ends the command `pid` and its children. SIGHUP lets shells and editors save their state.
pub async fn hang_up(pid: Pid) {
    tree::signal_command(pid, Signal::SIGHUP);
    tokio::time::sleep(HANG_UP_GRACE).await;
    tree::signal_command(pid, Signal::SIGKILL);
}
