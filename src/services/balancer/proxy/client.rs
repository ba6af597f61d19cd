use crate::slots::ConnectionSlot;
use crate::state::State;
use http::HeaderValue;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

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
    pub(super) is_trusted_proxy: bool,
    /// The fields `address` and `port` as values for the headers `X-Forwarded-*`, formatted once per connection.
    pub(super) address_header: HeaderValue,
    pub(super) port_header: HeaderValue,
    pub(super) uses_http2: AtomicBool,
    has_progressed: AtomicBool,
    requests: AtomicUsize,
    /// How long the open requests may go without progress.
    max_pause_ms: AtomicU64,
    _slot: ConnectionSlot,
}

/// Counts as an open request of a connection until it is dropped.
#[derive(Debug)]
pub(super) struct OpenRequest(pub Arc<Client>);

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
            is_trusted_proxy: state.trusts(address),
            state,
            address,
            port,
            kind,
            address_header: address_header.unwrap_or(HeaderValue::from_static("unknown")),
            port_header: port.into(),
            uses_http2: AtomicBool::new(false),
            has_progressed: AtomicBool::new(false),
            requests: AtomicUsize::new(0),
            max_pause_ms: AtomicU64::new(0),
            _slot: slot,
        }
    }

    pub(super) fn note_progress(&self) {
        self.has_progressed.store(true, Relaxed);
    }

    /// Whether there was progress since the last call.
    pub(super) fn take_progress(&self) -> bool {
        self.has_progressed.swap(false, Relaxed)
    }

    pub(super) fn open_request(self: &Arc<Self>, max_pause: Duration) -> OpenRequest {
        if self.requests.fetch_add(1, Relaxed) == 0 {
            self.max_pause_ms.store(0, Relaxed);
        }
        self.max_pause_ms
            .fetch_max(u64::try_from(max_pause.as_millis()).unwrap_or(u64::MAX), Relaxed);
        self.note_progress();
        OpenRequest(self.clone())
    }

    /// `None` if no request is open.
    pub(super) fn max_pause(&self) -> Option<Duration> {
        let pause = Duration::from_millis(self.max_pause_ms.load(Relaxed));
        (self.requests.load(Relaxed) > 0).then_some(pause)
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.requests.fetch_sub(1, Relaxed);
        self.0.note_progress();
    }
}
