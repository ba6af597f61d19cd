use super::private::PrivateConnections;
use super::proxy_protocol::Origin;
use super::refusal::Refusal;
use crate::access_log::Entry;
use crate::slots::ConnectionSlot;
use crate::state::State;
use http::HeaderValue;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::{Duration, Instant};

/// The cause in the access log, until a request has another outcome.
const NO_RESPONSE: &str = "The client closed the connection before the response.";

/// What a port of the balancer is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PortKind {
    Http,
    Https,
    /// The service port of an app.
    Service,
}

/// The connection of a client. Its requests note their progress here, so that one timer for each
/// connection suffices.
#[derive(Debug)]
pub(crate) struct Client {
    pub(super) state: Arc<State>,
    pub(super) address: IpAddr,
    pub(super) port: u16,
    pub(super) kind: PortKind,
    pub(super) uses_tls: bool,
    pub(super) is_trusted_proxy: bool,
    /// The fields `address` and `port` as values for the headers `X-Forwarded-*`, formatted once per connection.
    pub(super) address_header: HeaderValue,
    pub(super) port_header: HeaderValue,
    pub(super) uses_http2: AtomicBool,
    pub(super) private_connections: PrivateConnections,
    /// The number of bodies and upgrades whose bytes are still to come.
    pub(super) open_bodies: AtomicUsize,
    has_progressed: AtomicBool,
    requests: AtomicUsize,
    /// All requests so far.
    begun: AtomicUsize,
    /// How long the open requests may go without progress.
    max_pause_ms: AtomicU64,
    slot: ConnectionSlot,
}

/// Counts as an open request of a connection until it is dropped, and then enters the access log.
#[derive(Debug)]
pub(super) struct OpenRequest {
    pub client: Arc<Client>,
    pub entry: Entry,
    pub is_logged: bool,
    stream_slot: Option<ConnectionSlot>,
}

impl Client {
    pub fn new(
        state: Arc<State>,
        address: IpAddr,
        port: u16,
        kind: PortKind,
        slot: ConnectionSlot,
    ) -> Self {
        let address_header = HeaderValue::try_from(address.to_string());
        Self {
            uses_tls: kind == PortKind::Https,
            is_trusted_proxy: state.trusts(address),
            state,
            address,
            port,
            kind,
            address_header: address_header.unwrap_or(HeaderValue::from_static("unknown")),
            port_header: port.into(),
            uses_http2: AtomicBool::new(false),
            private_connections: PrivateConnections::default(),
            open_bodies: AtomicUsize::new(0),
            begun: AtomicUsize::new(0),
            has_progressed: AtomicBool::new(false),
            requests: AtomicUsize::new(0),
            max_pause_ms: AtomicU64::new(0),
            slot,
        }
    }

    /// The client for which a proxy has opened this connection. `None` if it has too many.
    pub(super) fn behind_proxy(self, Origin { address, port, uses_tls }: Origin) -> Option<Self> {
        let client =
            Self::new(self.state, address, self.port, self.kind, self.slot.transfer_to(address)?);
        Some(Self {
            port_header: port.unwrap_or(client.port).into(),
            uses_tls: uses_tls || client.uses_tls,
            ..client
        })
    }

    pub(super) fn note_progress(&self) {
        self.has_progressed.store(true, Relaxed);
    }

    /// Whether there was progress since the last call.
    pub(super) fn take_progress(&self) -> bool {
        self.has_progressed.swap(false, Relaxed)
    }

    pub(super) fn open_request(self: &Arc<Self>) -> OpenRequest {
        if self.requests.fetch_add(1, Relaxed) == 0 {
            self.max_pause_ms.store(0, Relaxed);
        }
        self.begun.fetch_add(1, Relaxed);
        self.allow_pause(self.state.limits.connect);
        let mut entry = Entry::new(self.address, Instant::now());
        entry.cause = Some(NO_RESPONSE.into());
        OpenRequest { client: self.clone(), entry, is_logged: true, stream_slot: None }
    }

    /// Lets the open requests go without progress for at least this time.
    pub(super) fn allow_pause(&self, pause: Duration) {
        self.max_pause_ms.fetch_max(u64::try_from(pause.as_millis()).unwrap_or(u64::MAX), Relaxed);
        self.note_progress();
    }

    /// The number of requests so far; `None` while one is open.
    pub(super) fn finished_requests(&self) -> Option<usize> {
        (self.requests.load(Relaxed) == 0).then(|| self.begun.load(Relaxed))
    }

    /// `None` if no request is open.
    pub(super) fn max_pause(&self) -> Option<Duration> {
        let pause = Duration::from_millis(self.max_pause_ms.load(Relaxed));
        (self.requests.load(Relaxed) > 0).then_some(pause)
    }
}

impl OpenRequest {
    /// Fails if the client has too many requests on all its connections.
    pub fn count_as_stream(&mut self) -> Result<(), Refusal> {
        let Client { requests, slot, address, is_trusted_proxy, .. } = &*self.client;
        if requests.load(Relaxed) > 1 && !is_trusted_proxy {
            self.stream_slot = Some(slot.for_stream(*address).ok_or(Refusal::TooManyRequests)?);
        }
        Ok(())
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        let Self { client, entry, is_logged, .. } = self;
        client.requests.fetch_sub(1, Relaxed);
        client.note_progress();
        if *is_logged {
            entry.duration = entry.began.elapsed();
            client
                .state
                .access_log
                .add(std::mem::replace(entry, Entry::new(client.address, entry.began)));
        }
    }
}
