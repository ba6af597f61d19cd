//! HTTP/1.1 connections that change to another protocol, and are then relayed.

use crate::exec::SILENCE_TIMEOUT;
use crate::transfer::Channel;
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode, header};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::timeout;

/// The value of the header `Upgrade` for a connection to a port of an instance.
pub const TCP_PROTOCOL: &str = "mesoform-tcp";
/// A connection to an instance is closed after this time without data.
pub const TCP_IDLE_TIMEOUT: Duration = Duration::from_secs(3600);

const BUFFER_SIZE: usize = 32 << 10;

/// A request to change the protocol.
pub struct Upgrade {
    protocol: &'static str,
    connection: OnUpgrade,
}

impl Upgrade {
    /// `connection` is the request's extension.
    /// # Errors
    /// The request does not ask for `protocol`. The message is for users.
    pub fn of(
        protocol: &'static str,
        headers: &HeaderMap,
        connection: Option<OnUpgrade>,
    ) -> Result<Self, String> {
        let is_requested = headers.get(header::UPGRADE).is_some_and(|name| name == protocol);
        let connection = connection.filter(|_| is_requested).ok_or_else(|| {
            format!(
                "this route requires HTTP/1.1 and the header `Upgrade: {protocol}`; a reverse proxy must pass it on, as for WebSockets"
            )
        })?;
        Ok(Self { protocol, connection })
    }

    /// Returns the response that accepts the request, and then runs `work` with the connection to `peer`.
    pub fn serve<F: Future<Output = ()> + Send>(
        self,
        peer: &'static str,
        work: impl FnOnce(Channel) -> F + Send + 'static,
    ) -> Response {
        self.accept(move |client| work(Channel::new(client, peer)))
    }

    /// Like [`Self::serve`], with the bare connection.
    pub fn accept<F: Future<Output = ()> + Send>(
        self,
        work: impl FnOnce(TokioIo<Upgraded>) -> F + Send + 'static,
    ) -> Response {
        let headers = [(header::CONNECTION, "upgrade"), (header::UPGRADE, self.protocol)];
        tokio::spawn(async move {
            if let Ok(Ok(client)) = timeout(SILENCE_TIMEOUT, self.connection).await {
                work(TokioIo::new(client)).await;
            }
        });
        (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
    }

    /// Returns the response that accepts the request, and then relays the connection to `server`.
    /// `permit` is released when the connection ends.
    pub fn relay_to(
        self,
        server: impl AsyncRead + AsyncWrite + Send + 'static,
        idle_timeout: Duration,
        permit: OwnedSemaphorePermit,
    ) -> Response {
        let headers = [(header::CONNECTION, "upgrade"), (header::UPGRADE, self.protocol)];
        tokio::spawn(async move {
            if let Ok(Ok(client)) = timeout(idle_timeout, self.connection).await {
                relay(TokioIo::new(client), server, idle_timeout).await;
            }
            drop(permit);
        });
        (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
    }
}

/// Copies in both directions until both have ended, one fails, or nothing moves for `idle_timeout`.
pub async fn relay(
    client: impl AsyncRead + AsyncWrite,
    server: impl AsyncRead + AsyncWrite,
    idle_timeout: Duration,
) {
    let (from_client, to_client) = tokio::io::split(client);
    let (from_server, to_server) = tokio::io::split(server);
    let activity = Notify::new();
    let (up, down) =
        (copy(from_client, to_server, &activity), copy(from_server, to_client, &activity));
    tokio::select! {
        _ = futures::future::try_join(up, down) => {}
        () = async { while timeout(idle_timeout, activity.notified()).await.is_ok() {} } => {}
    }
}

async fn copy(
    mut reader: impl AsyncRead + Unpin,
    mut writer: impl AsyncWrite + Unpin,
    activity: &Notify,
) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(BUFFER_SIZE);
    while reader.read_buf(&mut buffer).await? > 0 {
        writer.write_all(&buffer).await?;
        writer.flush().await?;
        buffer.clear();
        activity.notify_one();
    }
    writer.shutdown().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::duplex;

    #[tokio::test]
    async fn the_response_follows_the_end_of_the_request() {
        let ((mut client, near), (far, mut server)) = (duplex(64), duplex(64));
        let relaying = tokio::spawn(relay(near, far, Duration::from_secs(600)));
        client.write_all(b"request").await.unwrap();
        client.shutdown().await.unwrap();
        let mut text = String::new();
        server.read_to_string(&mut text).await.unwrap();
        server.write_all(b", response").await.unwrap();
        drop(server);
        client.read_to_string(&mut text).await.unwrap();
        assert_eq!(text, "request, response");
        relaying.await.unwrap();
    }

    #[tokio::test]
    async fn an_idle_connection_is_closed() {
        let ((mut client, near), (far, _server)) = (duplex(64), duplex(64));
        relay(near, far, Duration::from_millis(1)).await;
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    }
}
