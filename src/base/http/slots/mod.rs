//! Assigns connection slots when there are more connections than a server may have.
//! A new connection gets a handshake slot, since only the TLS handshake shows the client's
//! identity. After that it counts either as a cluster member, for which some slots are reserved, or
//! as a client without a certificate. Unauthenticated clients have a limit per network,
//! which is an IPv4 address or a /64 network of IPv6 (`ClientNetwork`).

mod handshakes;
mod limits;
mod table;
#[cfg(test)]
mod tests;

pub use handshakes::{HandshakeSlot, HandshakeSlots};
pub(crate) use limits::SlotLimits;
pub(crate) use table::{ClientKind, SlotsFull};

use crate::log_throttle::LogThrottle;
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use table::{Admission, SlotId, SlotTable};
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// All connection slots of one server. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionSlots(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    state: Mutex<SlotState>,
    /// Notified when a slot is released.
    freed: Notify,
}

#[derive(Debug)]
struct SlotState {
    table: SlotTable,
    /// A token for each connection in the handshake, cancelled when the connection is evicted.
    tokens: HashMap<SlotId, CancellationToken>,
    throttle: LogThrottle,
    /// The server's address, for log messages.
    server: SocketAddr,
}

/// The slot of one connection. Dropping it releases the slot.
#[derive(Debug)]
pub(crate) struct ConnectionSlot {
    id: SlotId,
    shared: Arc<Shared>,
    /// Cancelled when the connection is evicted during its handshake.
    pub(crate) evicted: CancellationToken,
}

impl ConnectionSlots {
    pub(crate) fn new(connections: usize, server: SocketAddr) -> Self {
        Self::with_limits(SlotLimits::of(connections), server)
    }

    /// See [`crate::Limits::shared_connections`].
    pub(crate) fn sharing(self, permits: Option<Arc<Semaphore>>) -> Self {
        self.0.state().table.shared = permits;
        self
    }

    /// Slots for a port that only needs handshake slots.
    pub(crate) fn for_handshakes(max: usize, server: SocketAddr) -> Self {
        Self::with_limits(SlotLimits::for_handshakes(max), server)
    }

    fn with_limits(limits: SlotLimits, server: SocketAddr) -> Self {
        let table = SlotTable::new(limits);
        let state =
            SlotState { table, tokens: HashMap::new(), throttle: LogThrottle::default(), server };
        Self(Arc::new(Shared { state: Mutex::new(state), freed: Notify::new() }))
    }

    /// Waits for a handshake slot for a new connection.
    pub(crate) async fn acquire(&self, address: IpAddr) -> ConnectionSlot {
        loop {
            let freed = self.0.freed.notified();
            let until = match self.0.acquire(address) {
                Ok(slot) => return slot,
                Err(until) => until,
            };
            tokio::select! {
                () = freed => {}
                () = tokio::time::sleep_until(until) => {}
            }
        }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, SlotState> {
        // No code panics while it holds the lock.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The error is the time at which to retry.
    fn acquire(self: &Arc<Self>, address: IpAddr) -> Result<ConnectionSlot, Instant> {
        let mut state = self.state();
        match state.table.acquire(address.into(), Instant::now()) {
            Admission::Wait { until } => Err(until),
            Admission::Admitted { id, evicted } => {
                if let Some(token) = evicted.and_then(|evicted_id| state.tokens.remove(&evicted_id))
                {
                    token.cancel();
                }
                let evicted = CancellationToken::new();
                state.tokens.insert(id, evicted.clone());
                Ok(ConnectionSlot { id, shared: self.clone(), evicted })
            }
        }
    }
}

impl ConnectionSlot {
    /// Moves the connection from the handshake slots to those of its kind.
    /// # Errors
    /// All slots for this kind of client are taken. The connection keeps its handshake
    /// slot until the `ConnectionSlot` is dropped.
    pub(crate) fn assign(&self, client_kind: ClientKind) -> Result<(), SlotsFull> {
        let mut state = self.shared.state();
        let assigned = state.table.assign(self.id, client_kind);
        match assigned {
            Ok(()) => {
                state.tokens.remove(&self.id);
                self.shared.freed.notify_one();
            }
            Err(full) => {
                if let Some(suppressed) = state.throttle.allow(Instant::now()) {
                    let (server, limit) = (state.server, full.as_str());
                    tracing::warn!(%server, limit, suppressed, "refused a connection: too many are open");
                }
            }
        }
        assigned
    }

    /// The client has authenticated with a password.
    pub(crate) fn set_authenticated(&self) {
        self.shared.state().table.set_authenticated(self.id);
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut state = self.shared.state();
        state.table.release(self.id);
        state.tokens.remove(&self.id);
        drop(state);
        self.shared.freed.notify_one();
    }
}
