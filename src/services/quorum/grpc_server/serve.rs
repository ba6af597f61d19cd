use super::incoming::{HandshakePolicy, incoming};
use crate::error::{QuorumError, Result};
use mesoform_identity::Role;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval and the timeout of HTTP/2 pings, so a lost client is detected after twice this
/// time.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
const STREAM_WINDOW: u32 = 2 << 20;
const CONNECTION_WINDOW: u32 = 8 << 20;
/// Largest number of simultaneous calls on one connection. Each watch and each keep-alive is a long call.
const MAX_STREAMS: u32 = 16_384;

/// A bound port, and the clients that it accepts.
pub struct GrpcServer {
    pub listener: TcpListener,
    pub tls: TlsAcceptor,
    pub cluster: String,
    pub roles: &'static [Role],
    /// Whether to accept HTTP/1.1 in addition to HTTP/2.
    pub http1: bool,
}

impl GrpcServer {
    /// Serves until `stop_token` is cancelled.
    ///
    /// # Errors
    /// The server has failed.
    pub async fn serve(self, routes: Routes, stop_token: CancellationToken) -> Result<()> {
        let address = self.listener.local_addr().map_err(|e| QuorumError::Settings {
            what: "the address of a listening port cannot be read",
            cause: e.to_string(),
        })?;
        let Self { listener, tls, cluster, roles, http1 } = self;
        let policy = HandshakePolicy { tls, cluster, roles, timeout: HANDSHAKE_TIMEOUT };
        let incoming = incoming(listener, address, policy);
        Server::builder()
            .accept_http1(http1)
            .http2_keepalive_interval(Some(KEEP_ALIVE))
            .http2_keepalive_timeout(Some(KEEP_ALIVE))
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_concurrent_streams(MAX_STREAMS)
            .add_routes(routes)
            .serve_with_incoming_shutdown(incoming, stop_token.cancelled())
            .await
            .map_err(|e| QuorumError::Serve { address, cause: e.to_string() })
    }
}
