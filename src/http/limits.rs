use crate::ConnectionBudget;
use std::time::Duration;

/// The limits of an HTTP server.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Concurrent connections; [`ConnectionBudget`] may reduce them. An eighth is for connections
    /// in the TLS handshake, and a quarter is reserved for clients with a cluster certificate.
    pub connections: usize,
    /// Size of a request body, in bytes.
    pub body: usize,
    /// Size of the bodies of all concurrent requests together, in bytes. A client (a certificate, an
    /// IPv4 address, or a /64 network of IPv6) may use at most as much as it leaves for all others,
    /// so a single one gets half. That half should be larger than [`Self::body`].
    pub bodies: usize,
    /// Size of all large response bodies that are being sent, in bytes. Above this limit, the
    /// server aborts the oldest responses.
    pub responses: usize,
    /// Timeout of the TLS handshake.
    pub handshake: Duration,
    /// Time to receive the head of a request.
    pub head: Duration,
    /// Idle timeout between two requests of an authenticated client. It is longer than
    /// common clients keep idle connections, so that the server does not close one that a client is
    /// about to reuse.
    pub idle: Duration,
    /// Like [`Self::idle`], for clients that have not authenticated.
    pub idle_anonymous: Duration,
    /// Time in which a client must send some of a request body, or read some of a response.
    pub stall: Duration,
    /// Minimum average rate of a request body after the first [`Self::stall`], in bytes per second.
    pub rate: usize,
    /// Time for open requests to finish after the shutdown began. Then they are aborted.
    pub drain: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 4096,
            body: 4 << 20,
            bodies: 256 << 20,
            responses: 64 << 20,
            handshake: Duration::from_secs(10),
            head: Duration::from_secs(10),
            idle: Duration::from_secs(120),
            idle_anonymous: Duration::from_secs(15),
            stall: Duration::from_secs(20),
            rate: 4 << 10,
            drain: Duration::from_secs(5),
        }
    }
}

impl Limits {
    /// The same limits, with no more connections than this process has file descriptors for.
    pub(crate) fn within(self, budget: ConnectionBudget) -> Self {
        let [connections] = budget.divide([self.connections]);
        Self { connections, ..self }
    }
}
