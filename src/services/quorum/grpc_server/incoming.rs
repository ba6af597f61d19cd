use super::connection::Connection;
use mesoform_http::{HandshakeSlot, HandshakeSlots};
use mesoform_identity::{Role, peer_of};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;

/// Largest number of simultaneous handshakes. At the limit, a new handshake evicts one whose client is idle.
pub const MAX_HANDSHAKES: usize = 256;
/// Pause after `accept` has failed, for example because of too many open files.
const ACCEPT_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Accepts clients with a certificate of `cluster` for one of `roles`.
#[derive(Clone)]
pub struct HandshakePolicy {
    pub tls: TlsAcceptor,
    pub cluster: String,
    pub roles: &'static [Role],
    pub timeout: Duration,
}

/// Accepts connections at `address`, and returns those with a valid certificate.
pub fn incoming(
    listener: TcpListener,
    address: SocketAddr,
    policy: HandshakePolicy,
) -> ReceiverStream<std::io::Result<Connection>> {
    let (connection_sender, incoming) = mpsc::channel(16);
    tokio::spawn(async move {
        let handshakes = HandshakeSlots::new(MAX_HANDSHAKES, address);
        let policy = Arc::new(policy);
        loop {
            let connection = tokio::select! {
                connection = accept_connection(&listener, &handshakes) => connection,
                () = connection_sender.closed() => return,
            };
            let Ok((stream, from, handshake)) = connection else {
                tokio::time::sleep(ACCEPT_RETRY_INTERVAL).await;
                continue;
            };
            let (policy, connection_sender) = (policy.clone(), connection_sender.clone());
            tokio::spawn(async move {
                match policy.accept_client(stream, handshake).await {
                    // The server may have stopped meanwhile.
                    Ok(connection) => drop(connection_sender.send(Ok(connection)).await),
                    Err(cause) => tracing::debug!(%from, cause, "a connection was refused"),
                }
            });
        }
    });
    ReceiverStream::new(incoming)
}

/// Accepts the next connection and waits until its handshake may start.
async fn accept_connection(
    listener: &TcpListener,
    handshakes: &HandshakeSlots,
) -> std::io::Result<(TcpStream, SocketAddr, HandshakeSlot)> {
    let (stream, from) = listener.accept().await?;
    let handshake = handshakes.acquire(from.ip()).await;
    Ok((stream, from, handshake))
}

impl HandshakePolicy {
    async fn accept_client(
        &self,
        stream: TcpStream,
        handshake: HandshakeSlot,
    ) -> Result<Connection, String> {
        let verification = tokio::time::timeout(self.timeout, self.verify_client(stream));
        tokio::select! {
            biased;
            result = verification => result.map_err(|_| "the TLS handshake took too long")?,
            () = handshake.evicted() => {
                Err("the client sent nothing while other clients were waiting".to_owned())
            }
        }
    }

    async fn verify_client(&self, mut stream: TcpStream) -> Result<Connection, String> {
        stream.set_nodelay(true).map_err(|e| e.to_string())?;
        mesoform_http::refuse_plain_http(&mut stream).await.map_err(|e| e.to_string())?;
        let stream = self.tls.accept(stream).await.map_err(|e| e.to_string())?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let peer = peer_of(certificate.ok_or("no certificate")?).map_err(|e| e.to_string())?;
        if peer.cluster != self.cluster || !self.roles.contains(&peer.role) {
            return Err(format!("{peer} may not use this port"));
        }
        Ok(Connection { stream, peer: Arc::new(peer) })
    }
}
