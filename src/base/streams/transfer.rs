//! Carries the data of volumes between the command line, the leading scheduler and agents.
//!
//! It uses the frames of [`crate::exec`], so the output of a command in a task is a stream like any other: `Stdout` has
//! data, `Stderr` a remark, and `Exit` ends one stream, with the reason if it is incomplete. Several streams may follow
//! each other. A stream without data is a request or an acknowledgement.

use crate::exec::{Frame, FrameReader, Message, SESSION_FAILED, write_frames};
use bytes::{Buf as _, Bytes};
use serde::{Deserialize, Serialize};
use std::io::{self, Read, Write};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// The value of the header `Upgrade`.
pub const PROTOCOL: &str = "mesoform-volume";
/// A POST to an agent with an [`OpenVolume`], which upgrades the connection.
pub const VOLUME_PATH: &str = "/mesoform/volume";
pub const CHUNK_SIZE: usize = 120 << 10;
/// How long the writers of volumes may be paused for a snapshot.
pub const MAX_PAUSE: Duration = Duration::from_secs(2);
/// The cure if no snapshot is possible.
pub const OTHER_METHODS: &str = "the label MESOFORM_BACKUP offers other methods: postgres or mysql for a dump, stop, or live for files of no database";
/// What the agent reports after it has unpacked an archive with the files of PostgreSQL or MySQL.
pub const POSTGRES_FILES: &str = "postgres";
pub const MYSQL_FILES: &str = "mysql";

/// The limit for a side that sends only pings, for example since its disk hangs.
const STALL_TIMEOUT: Duration = Duration::from_secs(900);
const REMARK_BYTES: usize = 1000;
const QUEUE: usize = 16;

#[derive(Debug, Serialize, Deserialize)]
pub struct OpenVolume {
    pub id: String,
    pub direction: Direction,
    /// A name in the volume. The archives have only the content of that folder.
    pub subfolder: Option<String>,
    /// For [`Direction::Snapshot`]: the other volumes of the instance.
    #[serde(default)]
    pub further_ids: Vec<String>,
    /// Asks for a remark after each archive. When reading, it names a database's file that has changed meanwhile. When
    /// writing, it is [`POSTGRES_FILES`] or [`MYSQL_FILES`].
    #[serde(default)]
    pub finds_databases: bool,
    /// For [`Direction::Guard`]: what is known to be written.
    #[serde(default)]
    pub expected_bytes: u64,
    /// For [`Direction::Guard`]: an app is going to use the copy, so it may take a part of the last tenth of the disk.
    #[serde(default)]
    pub is_for_use: bool,
}

impl OpenVolume {
    pub fn new(id: String, direction: Direction) -> Self {
        Self {
            id,
            direction,
            subfolder: None,
            further_ids: Vec::new(),
            finds_databases: false,
            expected_bytes: 0,
            is_for_use: false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// The agent answers each request with a tar archive: first of all files, and then of the changes.
    Read,
    /// The volume must be empty. The agent acknowledges each archive when it is on the disk.
    Write,
    /// A request with data updates a copy on the agent's disk, and is acknowledged. An empty one gets the archive of that copy.
    Stage,
    /// The agent copies the volumes on its disk. With a stream that has data, it asks for its turn to pause their writers; a
    /// request grants that, and an empty stream reports the end of the pause. This may repeat. An empty stream in place
    /// of the question says that the copies are of one moment. Then each request gets the archive of the next volume.
    Snapshot,
    /// The agent sends an error as soon as the disk has no more room for the copy, and kills its writers. Before that, it sends
    /// one empty stream.
    Guard,
}

/// One end of a connection. Errors begin with the name of the other end.
pub struct Channel {
    pub sender: Sender,
    pub receiver: Receiver,
}

#[derive(Clone)]
pub struct Sender {
    peer: String,
    frames: mpsc::Sender<Frame>,
    runtime: Handle,
}

pub struct Receiver {
    peer: String,
    frames: mpsc::Receiver<Frame>,
    /// The end of the remarks, which explains the failure of a command.
    remark: Vec<u8>,
    runtime: Handle,
}

/// One stream, for blocking code.
pub struct Reader<'a> {
    receiver: &'a mut Receiver,
    /// `None` at the end.
    chunk: Option<Bytes>,
    patience: Duration,
}

impl Channel {
    pub fn new(connection: impl AsyncRead + AsyncWrite + Send + 'static, peer: &str) -> Self {
        let ((outgoing, to_write), (read, incoming)) = (mpsc::channel(QUEUE), mpsc::channel(QUEUE));
        let (reader, mut writer) = tokio::io::split(connection);
        let reading = async move {
            let mut reader = FrameReader::new(reader);
            while let Ok(frame) = reader.read().await {
                if frame != Message::Ping.into() {
                    let _ = read.send(frame).await;
                }
            }
        };
        let writing = async move {
            let _ = write_frames(&mut writer, to_write).await;
            let _ = writer.shutdown().await;
            // Closing a connection with unread data would discard the last frames, which may explain a failure.
            // So the other side closes it, when it has read them. With a slow disk, that can take minutes.
            sleep(STALL_TIMEOUT).await;
        };
        tokio::spawn(async {
            tokio::select! { () = reading => {} () = writing => {} }
        });
        let (peer, runtime) = (peer.to_owned(), Handle::current());
        Self {
            sender: Sender { peer: peer.clone(), frames: outgoing, runtime: runtime.clone() },
            receiver: Receiver { peer, frames: incoming, remark: Vec::new(), runtime },
        }
    }

    /// Sends the next stream of `source`, and waits for the acknowledgement. Returns the number of bytes.
    pub async fn deliver(&mut self, source: &mut Receiver) -> io::Result<u64> {
        let sending = async {
            let bytes = self.sender.forward(source).await?;
            self.sender.end(Ok(())).await.map(|()| bytes)
        };
        let mut acknowledged = std::pin::pin!(self.receiver.finish());
        let bytes = tokio::select! {
            biased;
            early = &mut acknowledged => return early.and(Err(lost(&self.sender.peer))),
            sent = sending => sent?,
        };
        timeout(STALL_TIMEOUT, acknowledged).await?.map(|()| bytes)
    }
}

fn lost(peer: &str) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, format!("the connection to {peer} was lost"))
}

impl Sender {
    pub async fn send(&self, frame: Frame) -> io::Result<()> {
        self.frames.send_timeout(frame, STALL_TIMEOUT).await.map_err(|_| lost(&self.peer))
    }

    pub async fn end(&self, result: io::Result<()>) -> io::Result<()> {
        let code = if result.is_ok() { 0 } else { SESSION_FAILED };
        let error = result.err().map(|error| error.to_string().chars().take(4000).collect());
        self.send(Message::Exit { code, error }.into()).await
    }

    /// Sends the data of the next stream of `source`, without its end. Returns the number of bytes.
    pub async fn forward(&self, source: &mut Receiver) -> io::Result<u64> {
        let mut bytes = 0;
        while let Some(chunk) = timeout(STALL_TIMEOUT, source.data()).await?? {
            bytes += chunk.len() as u64;
            self.send(Frame::Stdout(chunk)).await?;
        }
        Ok(bytes)
    }

    /// Returns when the connection has ended.
    pub async fn closed(&self) -> io::Error {
        self.frames.closed().await;
        lost(&self.peer)
    }

    /// Sends what `write` writes as one stream. It blocks the thread.
    pub fn write_stream(
        &self,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut writer = io::BufWriter::with_capacity(CHUNK_SIZE, self);
        let result = write(&mut writer).and_then(|()| writer.flush());
        drop(writer);
        self.runtime.block_on(self.end(result))
    }
}

impl Write for &Sender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = &bytes[..bytes.len().min(CHUNK_SIZE)];
        self.runtime
            .block_on(self.send(Frame::Stdout(Bytes::copy_from_slice(chunk))))
            .map(|()| chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Receiver {
    pub fn last_remark(&self) -> Option<String> {
        String::from_utf8_lossy(&self.remark).trim().lines().last().map(str::to_owned)
    }

    /// `None` at the end of a complete stream.
    pub async fn frame(&mut self) -> io::Result<Option<Frame>> {
        match self.frames.recv().await.ok_or_else(|| lost(&self.peer))? {
            Frame::Message(Message::Exit { code: 0, error: None }) => Ok(None),
            Frame::Message(Message::Exit { code, error }) => {
                let of_command = || {
                    format!("exit code {code}: {}", String::from_utf8_lossy(&self.remark).trim())
                };
                Err(io::Error::other(format!(
                    "{}: {}",
                    self.peer,
                    error.unwrap_or_else(of_command)
                )))
            }
            Frame::Stderr(remark) => {
                self.remark.extend_from_slice(&remark);
                self.remark.drain(..self.remark.len().saturating_sub(REMARK_BYTES));
                Ok(Some(Frame::Stderr(remark)))
            }
            frame => Ok(Some(frame)),
        }
    }

    pub async fn data(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            match self.frame().await? {
                Some(Frame::Stdout(chunk)) => return Ok(Some(chunk)),
                Some(_) => {}
                None => return Ok(None),
            }
        }
    }

    /// Waits for the end of the stream.
    pub async fn finish(&mut self) -> io::Result<()> {
        while self.frame().await?.is_some() {}
        Ok(())
    }

    /// For a peer that limits the time itself, and may do other work between two streams.
    pub fn reader(&mut self) -> Reader<'_> {
        Reader { receiver: self, chunk: Some(Bytes::new()), patience: Duration::MAX }
    }

    pub fn reader_with_timeout(&mut self) -> Reader<'_> {
        Reader { patience: STALL_TIMEOUT, ..self.reader() }
    }
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.as_ref().is_some_and(Bytes::is_empty) {
            let runtime = self.receiver.runtime.clone();
            self.chunk = runtime
                .block_on(async { timeout(self.patience, self.receiver.data()).await })
                .map_err(|_| {
                    io::Error::other(format!(
                        "{} has sent nothing for {} s",
                        self.receiver.peer,
                        self.patience.as_secs()
                    ))
                })??;
        }
        self.chunk.as_mut().map_or(Ok(0), |chunk| chunk.reader().read(buffer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_an_announced_end_completes_a_stream() {
        let (near, far) = tokio::io::duplex(64);
        let (near, mut far) = (Channel::new(near, "h2"), Channel::new(far, "h1"));
        near.sender.end(Ok(())).await.unwrap();
        near.sender.end(Err(io::Error::other("disk full"))).await.unwrap();
        near.sender.send(Frame::Stdout("half".into())).await.unwrap();
        drop(near);
        far.receiver.finish().await.unwrap();
        for error in ["h1: disk full", "the connection to h1 was lost"] {
            assert_eq!(far.receiver.finish().await.unwrap_err().to_string(), error);
        }
    }

    /// A few megabytes in the buffers of a connection can be gigabytes of a compressed file, which take minutes to unpack.
    #[tokio::test(start_paused = true)]
    async fn a_slow_receiver_gets_the_end_of_a_stream_after_its_sender_has_finished() {
        let (near, far) = tokio::io::duplex(1 << 20);
        let (near, mut far) = (Channel::new(near, "h2"), Channel::new(far, "h1"));
        let chunks = 6 * QUEUE;
        for _ in 0..chunks {
            near.sender.send(Frame::Stdout("zeros".into())).await.unwrap();
        }
        near.sender.end(Ok(())).await.unwrap();
        drop(near);
        for _ in 0..chunks {
            sleep(Duration::from_secs(5)).await;
            assert_eq!(far.receiver.data().await.unwrap().unwrap(), "zeros");
        }
        assert_eq!(far.receiver.data().await.unwrap(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_finished_sender_does_not_wait_forever_for_a_receiver_that_reads_nothing() {
        let (near, mut far) = tokio::io::duplex(64);
        drop(Channel::new(near, "h2"));
        let (_sender, frames) = mpsc::channel(1);
        let pings = timeout(2 * STALL_TIMEOUT, write_frames(&mut far, frames)).await;
        assert_eq!(pings.unwrap().unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }
}
