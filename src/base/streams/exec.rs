//! A session with a command that runs in a task. Scheduler and agent relay the frames unchanged.
//!
//! A frame is a length (4 bytes, big-endian), a kind (1 byte) and the payload. The kinds 0 to 2 carry
//! the bytes of the file descriptor with that number, and kind 3 a [`Message`] as JSON.
//!
//! The executor acknowledges each frame of input once the command has taken it, and the client sends
//! at most [`INPUT_WINDOW`] frames ahead. So the executor can always read the connection, and notices
//! its end even if the command reads no input.

use bytes::{Buf as _, Bytes};
use futures::StreamExt as _;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};

/// The value of the header `Upgrade`.
pub const PROTOCOL: &str = "mesoform-exec";
/// The maximum size of the payload of input and output, in bytes.
pub const CHUNK_SIZE: usize = 32 << 10;
/// The maximum number of frames of input that are not acknowledged.
pub const INPUT_WINDOW: usize = 16;
/// After this time without a frame, the other side counts as gone.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);
/// The exit status of a session that failed for a reason outside of the command, as with `docker run`.
pub const SESSION_FAILED: u8 = 125;

const PING_INTERVAL: Duration = Duration::from_secs(5);
/// Large enough for the longest command line that fits into a URL.
const MAX_FRAME_SIZE: usize = 128 << 10;

const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const MESSAGE: u8 = 3;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The program and its arguments.
    pub arguments: Vec<String>,
    /// `None`: the command gets three pipes.
    pub terminal: Option<Terminal>,
    #[serde(default)]
    pub overrides: Overrides,
}

impl Command {
    /// A custom command must never reach an older service, which would ignore its overrides. So each hop has a separate
    /// path or message for it.
    pub fn is_custom(&self) -> bool {
        self.overrides != Overrides::default()
    }
}

/// Where a command differs from its task.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overrides {
    pub user: Option<String>,
    pub variables: BTreeMap<String, String>,
    pub workdir: Option<String>,
}

/// The values of variables may be secrets, so `Debug` does not show them.
impl fmt::Debug for Overrides {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Overrides")
            .field("user", &self.user)
            .field("variables", &self.variables.keys())
            .field("workdir", &self.workdir)
            .finish()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terminal {
    /// The value of the variable `TERM`.
    pub name: String,
    pub size: WindowSize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowSize {
    pub rows: u16,
    pub columns: u16,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    Stdin(Bytes),
    /// With a terminal, all output of the command.
    Stdout(Bytes),
    Stderr(Bytes),
    Message(Message),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Message {
    /// The first frame, from the agent to the executor.
    Start(Command),
    /// Replaces `Start` for a custom command. The executor confirms it with a `Ping`; an older one closes the connection.
    StartCustom(Command),
    Resize(WindowSize),
    EndOfInput,
    /// Acknowledges one frame of input.
    InputTaken,
    /// The last message of the executor, after which the client closes the connection. `code` is the
    /// exit status as a shell reports it. `error` says why the command did not start, or was lost.
    Exit {
        code: u8,
        error: Option<String>,
    },
    Ping,
    /// A message of a newer version.
    #[serde(other)]
    Unknown,
}

impl From<Message> for Frame {
    fn from(message: Message) -> Self {
        Self::Message(message)
    }
}

impl Frame {
    /// # Errors
    /// The connection has failed.
    pub async fn write_to(&self, writer: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let (kind, payload) = match self {
            Self::Stdin(bytes) => (STDIN, bytes.clone()),
            Self::Stdout(bytes) => (STDOUT, bytes.clone()),
            Self::Stderr(bytes) => (STDERR, bytes.clone()),
            Self::Message(message) => (MESSAGE, serde_json::to_vec(message)?.into()),
        };
        let length = u32::try_from(payload.len() + 1).map_err(io::Error::other)?;
        writer.write_all(&[&length.to_be_bytes()[..], &[kind], &payload].concat()).await?;
        writer.flush().await
    }

    fn parse(mut bytes: Bytes) -> io::Result<Self> {
        Ok(match bytes.try_get_u8().map_err(io::Error::other)? {
            STDIN => Self::Stdin(bytes),
            STDOUT => Self::Stdout(bytes),
            STDERR => Self::Stderr(bytes),
            MESSAGE => Self::Message(serde_json::from_slice(&bytes)?),
            _ => Self::Message(Message::Unknown),
        })
    }
}

/// Writes `frames`, and pings during pauses, until all senders are dropped.
/// # Errors
/// The connection has failed.
pub async fn write_frames(
    mut writer: impl AsyncWrite + Unpin,
    mut frames: mpsc::Receiver<Frame>,
) -> io::Result<()> {
    let ping = || Some(Message::Ping.into());
    while let Some(frame) = timeout(PING_INTERVAL, frames.recv()).await.unwrap_or_else(|_| ping()) {
        frame.write_to(&mut writer).await?;
    }
    Ok(())
}

pub struct FrameReader<R>(FramedRead<R, LengthDelimitedCodec>);

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub fn new(reader: R) -> Self {
        Self(LengthDelimitedCodec::builder().max_frame_length(MAX_FRAME_SIZE).new_read(reader))
    }

    /// # Errors
    /// The connection has ended, is silent for [`SILENCE_TIMEOUT`], or carries another protocol.
    pub async fn read(&mut self) -> io::Result<Frame> {
        let frame = timeout(SILENCE_TIMEOUT, self.0.next()).await?;
        Frame::parse(frame.ok_or(io::ErrorKind::UnexpectedEof)??.freeze())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn block_on<T>(work: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
    }

    async fn read_all(bytes: &[u8]) -> Vec<Frame> {
        let (mut reader, mut frames) = (FrameReader::new(bytes), Vec::new());
        while let Ok(frame) = reader.read().await {
            frames.push(frame);
        }
        frames
    }

    fn frame() -> impl Strategy<Value = Frame> {
        let bytes = || vec(any::<u8>(), 0..64).prop_map(Bytes::from);
        let start = |arguments| Message::Start(Command { arguments, ..Command::default() }).into();
        prop_oneof![
            bytes().prop_map(Frame::Stdin),
            bytes().prop_map(Frame::Stdout),
            bytes().prop_map(Frame::Stderr),
            vec(any::<String>(), 0..3).prop_map(start),
            any::<u8>().prop_map(|code| Message::Exit { code, error: None }.into()),
        ]
    }

    proptest! {
        #[test]
        fn frames_are_read_as_they_were_written(frames in vec(frame(), 0..8)) {
            let mut bytes = Vec::new();
            for frame in &frames {
                block_on(frame.write_to(&mut bytes)).unwrap();
            }
            prop_assert_eq!(block_on(read_all(&bytes)), frames);
        }
    }

    #[test]
    fn frames_of_newer_versions_are_skipped_and_invalid_ones_end_the_session() {
        let unknown = block_on(read_all(b"\0\0\0\x02\x09x\0\0\0\x0d\x03{\"type\":\"x\"}"));
        assert_eq!(unknown, [Message::Unknown.into(), Message::Unknown.into()]);
        for invalid in [&b"\0\0\0\0"[..], b"\0\0\0\x02\x03{", b"HTTP/1.1 200 OK"] {
            assert_eq!(block_on(read_all(invalid)), []);
        }
    }
}
