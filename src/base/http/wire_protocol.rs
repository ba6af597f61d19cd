use crate::{HttpError, PeerCertificate};
use mesoform_identity::{ClientCertificates, Identity, Peer, peer_of};
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// The HTTP versions that the server offers in the TLS handshake (ALPN).
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];
/// The first byte of a TLS connection (a handshake record). No HTTP method starts with it.
const HANDSHAKE: u8 = 0x16;

/// The protocols that a port accepts.
#[derive(Debug, Clone)]
pub(crate) enum WireProtocol {
    Plain,
    Tls(Tls),
    /// Plain HTTP and TLS. The first byte of a connection shows which one the client uses.
    Either(Tls),
}

impl WireProtocol {
    /// The TLS settings for this connection; `None` if the client uses plain HTTP. May wait for the
    /// client's first byte.
    pub(crate) async fn detect(&self, stream: &TcpStream) -> std::io::Result<Option<&Tls>> {
        Ok(match self {
            Self::Plain => None,
            Self::Tls(tls) => Some(tls),
            Self::Either(tls) => {
                let mut first = [0];
                let read = stream.peek(&mut first).await?;
                (read == 1 && first[0] == HANDSHAKE).then_some(tls)
            }
        })
    }
}

/// A client certificate of the cluster, and the identity in it.
#[derive(Debug, Clone)]
pub(crate) struct ClientCertificate {
    pub(crate) peer: Peer,
    pub(crate) certificate: PeerCertificate,
}

/// The TLS acceptor of a server, and the name of its cluster.
#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) acceptor: TlsAcceptor,
    cluster: String,
}

impl Tls {
    pub(crate) fn new(identity: &Identity, clients: ClientCertificates) -> Result<Self, HttpError> {
        let acceptor = TlsAcceptor::from(identity.server_config(clients, &PROTOCOLS)?);
        Ok(Self { acceptor, cluster: identity.cluster().to_owned() })
    }

    /// The client's certificate. The TLS handshake has verified it; this only reads the identity.
    pub(crate) fn client_certificate(
        &self,
        stream: &TlsStream<TcpStream>,
    ) -> Option<ClientCertificate> {
        let leaf = stream.get_ref().1.peer_certificates()?.first()?;
        let peer = peer_of(leaf).ok().filter(|peer| peer.cluster == self.cluster)?;
        Some(ClientCertificate {
            peer,
            certificate: PeerCertificate(Arc::new(leaf.clone().into_owned())),
        })
    }
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}
