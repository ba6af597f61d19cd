use crate::patience::Patience;
use crate::{CoordinationError, Result};
use http::Uri;
use hyper_util::rt::TokioIo;
use mesoform_identity::{ExternalIdentity, Identity, Role};
use mesoform_settings::EtcdSettings;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::transport::{Channel, Endpoint};

/// Timeout for the TCP connection and the TLS handshake together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// etcd closes the connections of clients that ping more often than every 5 s.
const PING_INTERVAL: Duration = Duration::from_secs(6);
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// The encryption of a connection.
#[derive(Clone)]
pub(crate) enum Security {
    Tls(Arc<ClientConfig>),
    /// For an external etcd without TLS.
    Plain,
}

impl Security {
    /// TLS for the voters (the servers of this cluster's key-value store). Other servers are
    /// refused.
    pub(crate) fn for_voters(identity: &Identity) -> Result<Self> {
        Ok(Self::Tls(identity.client_config_to(&[Role::Quorum], &[b"h2"])?))
    }

    pub(crate) fn for_external_etcd(etcd: &EtcdSettings) -> Result<Self> {
        match &etcd.tls {
            Some(paths) => Ok(Self::Tls(ExternalIdentity::load(paths)?.client_config(&[b"h2"])?)),
            None => Ok(Self::Plain),
        }
    }
}

/// Opens connections to one voter.
#[derive(Clone)]
pub(crate) struct VoterEndpoint {
    name: String,
    endpoint: Endpoint,
    security: Security,
}

impl VoterEndpoint {
    /// `name` is `host:port`.
    pub(crate) fn new(name: &str, security: Security) -> Result<Self> {
        let invalid = |cause| {
            // A password must not be in messages.
            let endpoint = name.rsplit_once('@').map(|(_, address)| format!("…@{address}"));
            let endpoint = endpoint.unwrap_or_else(|| name.to_owned());
            CoordinationError::InvalidEndpoint { endpoint, cause }
        };
        if name.contains('@') {
            return Err(invalid("user names are not supported"));
        }
        if name.contains("://") {
            return Err(invalid("it is a URL"));
        }
        let uri: Uri =
            format!("http://{name}").parse().map_err(|_| invalid("the syntax is wrong"))?;
        let authority = uri.authority().ok_or_else(|| invalid("the host is missing"))?;
        if authority.port_u16().is_none() {
            return Err(invalid("the port is missing or not valid"));
        }
        ServerName::try_from(host_of(&uri))
            .map_err(|_| invalid("the host is neither a name nor an address"))?;
        let endpoint = Endpoint::from(uri).http2_keep_alive_interval(PING_INTERVAL);
        Ok(Self { name: name.to_owned(), endpoint, security })
    }

    /// The endpoint as it was configured.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// A channel that connects at the first call. The connector adds TLS, so tonic uses plain HTTP/2.
    pub(crate) fn channel(&self, patience: &Patience) -> Channel {
        let (security, patience) = (self.security.clone(), patience.clone());
        let endpoint = self.endpoint.clone().keep_alive_timeout(patience.adapt(PING_TIMEOUT));
        endpoint.connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
            let (security, limit) = (security.clone(), patience.adapt(CONNECT_TIMEOUT));
            async move { connect(uri, security, limit).await.map(TokioIo::new) }
        }))
    }
}

/// A connection with or without TLS.
trait ByteStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> ByteStream for T {}

async fn connect(uri: Uri, security: Security, limit: Duration) -> io::Result<Box<dyn ByteStream>> {
    let host = host_of(&uri);
    let port = uri.port_u16().ok_or_else(|| io::Error::other("the endpoint has no port"))?;
    let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
    let open = async {
        let stream = TcpStream::connect((host.as_str(), port)).await?;
        stream.set_nodelay(true)?;
        Ok(match security {
            Security::Plain => Box::new(stream) as Box<dyn ByteStream>,
            Security::Tls(config) => {
                Box::new(TlsConnector::from(config).connect(name, stream).await?)
            }
        })
    };
    timeout(limit, open).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// The host without the brackets of an IPv6 address.
fn host_of(uri: &Uri) -> String {
    uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']').to_owned()
}

/// A channel to one voter (`host:port`), for requests about this voter's own state.
///
/// # Errors
/// The endpoint is invalid, or the certificates are unusable.
pub fn dial(endpoint: &str, identity: &Identity) -> Result<Channel> {
    Ok(VoterEndpoint::new(endpoint, Security::for_voters(identity)?)?.channel(&Patience::default()))
}

/// Like [`dial`], but for a member of an external etcd.
///
/// # Errors
/// The endpoint is invalid, or the certificates are unusable.
pub fn dial_etcd(endpoint: &str, etcd: &EtcdSettings) -> Result<Channel> {
    Ok(VoterEndpoint::new(endpoint, Security::for_external_etcd(etcd)?)?
        .channel(&Patience::default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_endpoints_are_reported_with_their_cause() {
        for (name, shown, cause) in [
            ("a", "a", "the port is missing or not valid"),
            ("a:99999", "a:99999", "the port is missing or not valid"),
            ("ann:secret@a:2379", "…@a:2379", "user names are not supported"),
            ("https://a:2379", "https://a:2379", "it is a URL"),
            ("a b:2379", "a b:2379", "the syntax is wrong"),
        ] {
            let error = VoterEndpoint::new(name, Security::Plain).map(drop).unwrap_err();
            let expected = format!(
                "`{shown}` is not a valid endpoint of the quorum ({cause}); write host:port"
            );
            assert_eq!(error.to_string(), expected);
        }
        assert!(VoterEndpoint::new("[::1]:2379", Security::Plain).is_ok());
    }
}
