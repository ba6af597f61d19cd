//! The TLS handshake with clients.

use rustls::crypto::CryptoProvider;
use rustls::server::{Acceptor, ResolvesServerCert};
use rustls::{NamedGroup, ServerConfig};
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

/// Browsers send their first key share for one of these groups.
const USUAL_GROUPS: [NamedGroup; 2] = [NamedGroup::X25519, NamedGroup::secp256r1];

/// rustls chooses P-384 whenever both sides know it. That would cost each visitor a further round trip, and the balancer
/// several times the CPU time. So only a client without the usual groups gets the configuration that has P-384.
#[derive(Debug)]
pub(super) struct Tls {
    with_usual_groups: Arc<ServerConfig>,
    with_all_groups: Arc<ServerConfig>,
}

impl Tls {
    pub fn new(certificates: Arc<dyn ResolvesServerCert>) -> Result<Self, rustls::Error> {
        let all = mesoform_tls::provider();
        let mut usual = CryptoProvider::clone(&all);
        usual.kx_groups.retain(|group| USUAL_GROUPS.contains(&group.name()));
        Ok(Self {
            with_usual_groups: config(Arc::new(usual), certificates.clone())?,
            with_all_groups: config(all, certificates)?,
        })
    }

    pub async fn accept(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let handshake = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let offered = handshake.client_hello().named_groups().unwrap_or_default();
        let config = if offered.iter().any(|group| USUAL_GROUPS.contains(group)) {
            &self.with_usual_groups
        } else {
            &self.with_all_groups
        };
        handshake.into_stream(config.clone()).await
    }
}

fn config(
    provider: Arc<CryptoProvider>,
    certificates: Arc<dyn ResolvesServerCert>,
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(certificates);
    config.alpn_protocols = vec![b"h2".into(), b"http/1.1".into(), b"http/1.0".into()];
    config.ticketer = rustls::crypto::ring::Ticketer::new()?;
    Ok(Arc::new(config))
}
