use super::append_streams::AppendStreams;
use crate::wire::PeerClient;
use hyper_util::rt::TokioIo;
use mesoform_identity::{Identity, Role};
use rustls_pki_types::ServerName;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use thiserror::Error;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::Status;
use tonic::transport::{Endpoint, Uri};

/// Timeout for the TCP connection and the TLS handshake together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const KEEP_ALIVE: Duration = Duration::from_secs(2);
const STREAM_WINDOW: u32 = 2 * 1024 * 1024;
const CONNECTION_WINDOW: u32 = 8 * 1024 * 1024;
/// The size limit for requests. Far above the size of any append (see `MESSAGE_BYTES` in
/// `log::storage`).
pub const MAX_MESSAGE_BYTES: usize = 32 * 1024 * 1024;
/// The size limit for responses. Larger than [`MAX_MESSAGE_BYTES`], since the response to a
/// forwarded transaction contains all the keys that the transaction reads.
const MAX_RESPONSE_BYTES: usize = 512 * 1024 * 1024;

#[cfg(not(test))]
pub type Transport = tonic::transport::Channel;
/// In tests, the transport can also be the simulated network.
#[cfg(test)]
pub type Transport = mesoform_checks::GrpcChannel;

/// The connections to the other voters. They are opened when needed, and reopened when lost.
pub struct Connections {
    dialler: Dialler,
    channels: Mutex<HashMap<(String, ConnectionUse), Transport>>,
    failures: FailureTimes,
    pub(super) streams: AppendStreams,
}

/// Large messages have their own connection, so that heartbeats do not wait for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum ConnectionUse {
    Small,
    Bulk,
}

/// The time of the last failure, by address. A successful connection removes the address.
type FailureTimes = Arc<Mutex<HashMap<String, Instant>>>;

enum Dialler {
    Tls(TlsConnector),
    #[cfg(test)]
    Simulated(crate::simulation::Dialler),
}

impl Connections {
    /// # Errors
    /// The certificate or the key is invalid.
    pub fn new(identity: &Identity) -> mesoform_identity::Result<Self> {
        let tls = identity.client_config_to(&[Role::Quorum], &[b"h2"])?;
        Ok(Self::with_dialler(Dialler::Tls(TlsConnector::from(tls))))
    }

    #[cfg(test)]
    pub fn simulated(dialler: crate::simulation::Dialler) -> Self {
        Self::with_dialler(Dialler::Simulated(dialler))
    }

    fn with_dialler(dialler: Dialler) -> Self {
        let (channels, failures, streams) = Default::default();
        Self { dialler, channels, failures, streams }
    }

    /// The simulated network supports only unary calls.
    pub(super) fn has_streams(&self) -> bool {
        matches!(self.dialler, Dialler::Tls(_))
    }

    /// A client of the voter at `address` (`host:port`). It connects at the first call.
    ///
    /// # Errors
    /// The address is invalid.
    pub fn client_to(&self, address: &str) -> Result<PeerClient<Transport>, Status> {
        self.client(address, ConnectionUse::Small)
    }

    /// Like [`Self::client_to`], but for large messages.
    ///
    /// # Errors
    /// The address is invalid.
    pub fn bulk_client(&self, address: &str) -> Result<PeerClient<Transport>, Status> {
        self.client(address, ConnectionUse::Bulk)
    }

    fn client(&self, address: &str, usage: ConnectionUse) -> Result<PeerClient<Transport>, Status> {
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (address.to_owned(), usage);
        let channel = match channels.get(&key) {
            Some(channel) => channel.clone(),
            None => {
                let channel = self.connect(address)?;
                channels.insert(key, channel.clone());
                channel
            }
        };
        Ok(PeerClient::new(channel)
            .max_decoding_message_size(MAX_RESPONSE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// The address of a voter to try next: the first one that has not failed, or else the one whose last
    /// failure is the oldest.
    pub fn preferred<'a>(&self, addresses: &'a [String]) -> &'a str {
        if let [only] = addresses {
            return only;
        }
        let failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        let best = addresses.iter().min_by_key(|address| failures.get(*address));
        best.map(String::as_str).unwrap_or_default()
    }

    /// Makes [`Self::preferred`] try another address next, if there is one.
    pub fn mark_failed(&self, address: &str) {
        record_failure(&self.failures, address);
    }

    fn connect(&self, address: &str) -> Result<Transport, Status> {
        let tls = match &self.dialler {
            Dialler::Tls(tls) => tls.clone(),
            #[cfg(test)]
            Dialler::Simulated(dial) => return Ok(dial.to(address)),
        };
        // Use the scheme `http`, so that tonic does not add TLS. The connector below adds it.
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|e| Status::invalid_argument(format!("`{address}`: {e}")))?
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW);
        let (failures, address) = (self.failures.clone(), address.to_owned());
        let channel = endpoint.connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
            let (tls, failures, address) = (tls.clone(), failures.clone(), address.clone());
            async move {
                let connect_result = tokio::time::timeout(CONNECT_TIMEOUT, open(&tls, &uri)).await;
                let connect_result = connect_result
                    .unwrap_or_else(|_| Err(NotConnected::new("the host does not answer")));
                if connect_result.is_ok() {
                    forget_failure(&failures, &address);
                } else {
                    record_failure(&failures, &address);
                }
                connect_result.map(TokioIo::new)
            }
        }));
        #[cfg(test)]
        let channel = mesoform_checks::grpc_channel(channel);
        Ok(channel)
    }
}

fn record_failure(failures: &FailureTimes, address: &str) {
    let mut failures = failures.lock().unwrap_or_else(PoisonError::into_inner);
    failures.insert(address.to_owned(), Instant::now());
}

fn forget_failure(failures: &FailureTimes, address: &str) {
    failures.lock().unwrap_or_else(PoisonError::into_inner).remove(address);
}

/// The connection could not be opened, so no request was sent.
#[derive(Debug, Error)]
#[error("no connection: {cause}")]
pub struct NotConnected {
    cause: String,
}

impl NotConnected {
    pub fn new(cause: impl ToString) -> Self {
        Self { cause: cause.to_string() }
    }
}

async fn open(tls: &TlsConnector, uri: &Uri) -> Result<TlsStream<TcpStream>, NotConnected> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let port = uri.port_u16().unwrap_or(2380);
    let name = ServerName::try_from(host.to_owned()).map_err(NotConnected::new)?;
    let stream = async {
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        tls.connect(name, stream).await
    };
    stream.await.map_err(|error| NotConnected::new(mesoform_errors::cause(&error)))
}

/// Whether a call failed before the request was sent.
pub fn was_never_sent(status: &Status) -> bool {
    mesoform_etcd::is_caused_by::<NotConnected>(status)
}
