//! Carries one TCP connection between the command line and the agent of an instance. Schedulers relay it unchanged.
//!
//! Both ends send the frames of [`crate::exec`]: `Stdin` with data, `EndOfInput` for a half-close, and `Exit` last. An
//! end acknowledges the first two with `InputTaken` once its socket has taken them, and sends at most [`INPUT_WINDOW`]
//! of them ahead. So pings always pass, and a connection that is idle or blocked lasts as long as both ends do.

use crate::exec::{
    CHUNK_SIZE, Frame, FrameReader, INPUT_WINDOW, Message, SESSION_FAILED, SILENCE_TIMEOUT,
    write_frames,
};
use crate::upgrade::TCP_IDLE_TIMEOUT;
use bytes::{Bytes, BytesMut};
use std::future::pending;
use std::io;
use std::pin::pin;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The value of the header `Upgrade`.
pub const PROTOCOL: &str = "mesoform-forward";

/// Why a connection has not ended in order.
#[derive(Debug)]
pub enum Failure {
    /// The socket at this end has failed.
    Socket(io::Error),
    /// The socket at the other end has failed.
    Peer(String),
    /// The connection between the ends has failed.
    Lost(io::Error),
}

/// Copies between `socket` and the other end until both directions have ended.
/// # Errors
/// See [`Failure`]. The socket is then reset, so that its peer does not take a part of the data for all of it.
pub async fn relay(
    mut socket: TcpStream,
    connection: impl AsyncRead + AsyncWrite,
) -> Result<(), Failure> {
    let _ = socket.set_nodelay(true);
    let (reader, writer) = tokio::io::split(connection);
    let (frames, queued) = mpsc::channel(2);
    let (input, chunks) = mpsc::channel(INPUT_WINDOW);
    let window = Semaphore::new(INPUT_WINDOW);
    let mut remote = pin!(async {
        // After an error, the exit may still be among the frames that were received.
        let write = async {
            let _ = write_frames(writer, queued).await;
            pending().await
        };
        tokio::select! {
            result = receive(FrameReader::new(reader), &input, &window) => result,
            never = write => never,
        }
    });
    let result = tokio::select! {
        result = &mut remote => result,
        result = copy(&mut socket, chunks, &frames, &window) => {
            let code = if result.is_ok() { 0 } else { SESSION_FAILED };
            let error = result.as_ref().err().map(ToString::to_string);
            // The other end closes the connection. If this end did, the last frames could be lost.
            let exit = async { tokio::join!(frames.send(Message::Exit { code, error }.into()), remote) };
            let _ = timeout(SILENCE_TIMEOUT, exit).await;
            result.map_err(Failure::Socket)
        }
    };
    if result.is_err() {
        let _ = socket.set_zero_linger();
    }
    result
}

/// Handles the frames of the other end until its exit. In `input`, `None` is the end of the data.
async fn receive(
    mut reader: FrameReader<impl AsyncRead + Unpin>,
    input: &mpsc::Sender<Option<Bytes>>,
    window: &Semaphore,
) -> Result<(), Failure> {
    loop {
        let chunk = match reader.read().await.map_err(Failure::Lost)? {
            Frame::Stdin(bytes) => Some(bytes),
            Frame::Message(Message::EndOfInput) => None,
            Frame::Message(Message::InputTaken) if window.available_permits() < INPUT_WINDOW => {
                window.add_permits(1);
                continue;
            }
            Frame::Message(Message::Exit { error, .. }) => {
                return error.map(Failure::Peer).map_or(Ok(()), Err);
            }
            _ => continue,
        };
        if let Err(mpsc::error::TrySendError::Full(_)) = input.try_send(chunk) {
            return Err(Failure::Lost(io::Error::other("the other end ignores flow control")));
        }
    }
}

async fn copy(
    socket: &mut TcpStream,
    mut chunks: mpsc::Receiver<Option<Bytes>>,
    frames: &mpsc::Sender<Frame>,
    window: &Semaphore,
) -> io::Result<()> {
    let (from_socket, to_socket) = socket.split();
    let all_sent = CancellationToken::new();
    let outgoing = async { send(from_socket, frames, window).await.map(|()| all_sent.cancel()) };
    let incoming = async {
        let delivered = deliver(&mut chunks, to_socket, frames, &all_sent).await;
        if delivered.is_err() {
            // A server may answer and close before it has read the whole request. Its answer must still arrive.
            let discard = async {
                while frames.send(Message::InputTaken.into()).await.is_ok()
                    && chunks.recv().await.is_some()
                {}
            };
            all_sent.run_until_cancelled(discard).await;
        }
        delivered
    };
    tokio::try_join!(outgoing, incoming).map(drop)
}

/// Returns when the socket has no more data, and the other end has acknowledged all of it.
async fn send(
    mut socket: ReadHalf<'_>,
    frames: &mpsc::Sender<Frame>,
    window: &Semaphore,
) -> io::Result<()> {
    let result = loop {
        let permit = window.acquire().await.map_err(io::Error::other)?;
        let mut chunk = BytesMut::with_capacity(CHUNK_SIZE);
        let length = match socket.read_buf(&mut chunk).await {
            Ok(length) => length,
            Err(error) => break Err(error),
        };
        permit.forget();
        if length == 0 {
            let _ = frames.send(Message::EndOfInput.into()).await;
            break Ok(());
        }
        let _ = frames.send(Frame::Stdin(chunk.freeze())).await;
    };
    let _ = window.acquire_many(INPUT_WINDOW as u32).await;
    result
}

async fn deliver(
    chunks: &mut mpsc::Receiver<Option<Bytes>>,
    mut socket: WriteHalf<'_>,
    frames: &mpsc::Sender<Frame>,
    all_sent: &CancellationToken,
) -> io::Result<()> {
    loop {
        // Only a write would show whether the peer of a half-closed socket still exists.
        let abandoned = async {
            all_sent.cancelled().await;
            sleep(TCP_IDLE_TIMEOUT).await;
        };
        let chunk = tokio::select! {
            chunk = chunks.recv() => chunk.flatten(),
            () = abandoned => return Err(io::ErrorKind::TimedOut.into()),
        };
        match &chunk {
            Some(bytes) => socket.write_all(bytes).await?,
            None => socket.shutdown().await?,
        }
        let _ = frames.send(Message::InputTaken.into()).await;
        if chunk.is_none() {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade;
    use tokio::io::duplex;
    use tokio::net::TcpListener;
    use tokio::task::JoinHandle;

    struct Tunnel {
        client: TcpStream,
        server: TcpStream,
        /// The end at the client.
        near: JoinHandle<Result<(), Failure>>,
        scheduler: JoinHandle<()>,
    }

    async fn socket_pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connected = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (connected, listener.accept().await.unwrap().0)
    }

    async fn tunnel() -> Tunnel {
        let ((client, near), (far, server)) = (socket_pair().await, socket_pair().await);
        let ((of_near, from_near), (to_far, of_far)) = (duplex(4096), duplex(4096));
        let scheduler = tokio::spawn(upgrade::relay(from_near, to_far, SILENCE_TIMEOUT));
        tokio::spawn(relay(far, of_far));
        Tunnel { client, server, near: tokio::spawn(relay(near, of_near)), scheduler }
    }

    async fn read_all(socket: &mut TcpStream) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        socket.read_to_end(&mut bytes).await.map(|_| bytes)
    }

    #[tokio::test]
    async fn a_large_response_follows_a_half_close() {
        let Tunnel { mut client, mut server, near, .. } = tunnel().await;
        let response = Vec::from_iter((0..=250).cycle().take(8 << 20));
        client.write_all(b"request").await.unwrap();
        client.shutdown().await.unwrap();
        assert_eq!(read_all(&mut server).await.unwrap(), b"request");
        let respond = async {
            server.write_all(&response).await.unwrap();
            drop(server);
        };
        assert!(tokio::join!(read_all(&mut client), respond).0.unwrap() == response);
        near.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn a_blocked_direction_holds_back_its_writer_and_not_the_other_direction() {
        let Tunnel { mut client, mut server, .. } = tunnel().await;
        let (patience, mut written) = (std::time::Duration::from_millis(300), 0);
        while let Ok(length) = timeout(patience, server.write(&[0; CHUNK_SIZE])).await {
            written += length.unwrap();
            assert!(written < 64 << 20, "the data is buffered without a limit");
        }
        let (request, mut received) = (vec![1; 4 << 20], vec![0; 4 << 20]);
        tokio::try_join!(client.write_all(&request), server.read_exact(&mut received)).unwrap();
        drop(server);
        assert_eq!(read_all(&mut client).await.unwrap().len(), written);
    }

    #[tokio::test]
    async fn an_idle_connection_stays() {
        let Tunnel { mut client, mut server, .. } = tunnel().await;
        tokio::time::pause();
        sleep(TCP_IDLE_TIMEOUT * 2).await;
        tokio::time::resume();
        client.write_u8(7).await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_failure_resets_the_connection_of_the_client() {
        let Tunnel { mut client, server, near, .. } = tunnel().await;
        server.set_zero_linger().unwrap();
        drop(server);
        assert!(matches!(near.await.unwrap(), Err(Failure::Peer(_))));
        assert_eq!(read_all(&mut client).await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);

        let Tunnel { mut client, server: _server, near, scheduler } = tunnel().await;
        scheduler.abort();
        assert!(matches!(near.await.unwrap(), Err(Failure::Lost(_))));
        assert_eq!(read_all(&mut client).await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    }

    #[tokio::test]
    async fn an_endless_response_ends_with_its_client() {
        let Tunnel { client, mut server, near, .. } = tunnel().await;
        drop(client);
        while server.write_all(&[0; CHUNK_SIZE]).await.is_ok() {}
        assert!(matches!(near.await.unwrap(), Err(Failure::Socket(_))));
    }
}
