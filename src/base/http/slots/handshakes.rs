use super::{ConnectionSlot, ConnectionSlots};
use std::net::{IpAddr, SocketAddr};

/// Limits the concurrent TLS handshakes on a port that is not served by a [`crate::HttpServer`]. If
/// all slots are taken, the oldest handshake of the client network with the most handshakes is
/// evicted, so idle connections from one network cannot block the others. Cheap to clone.
#[derive(Debug, Clone)]
pub struct HandshakeSlots(ConnectionSlots);

/// A slot for one handshake. Dropping it releases the slot.
#[derive(Debug)]
pub struct HandshakeSlot(ConnectionSlot);

impl HandshakeSlots {
    /// At most `max` concurrent handshakes. `server` is the address for log messages.
    pub fn new(max: usize, server: SocketAddr) -> Self {
        Self(ConnectionSlots::for_handshakes(max, server))
    }

    /// Waits for a slot for a connection from `address`.
    pub async fn acquire(&self, address: IpAddr) -> HandshakeSlot {
        HandshakeSlot(self.0.acquire(address).await)
    }
}

impl HandshakeSlot {
    /// Waits until the handshake is evicted. The caller must then close the connection.
    pub async fn evicted(&self) {
        self.0.evicted.cancelled().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slots::table::EVICTION_AGE_ONE_PER_NETWORK;
    use futures::FutureExt;
    use std::net::Ipv4Addr;

    const MAX: usize = 4;

    async fn acquire(handshakes: &HandshakeSlots, host: u8) -> HandshakeSlot {
        handshakes.acquire(Ipv4Addr::new(10, 0, 0, host).into()).await
    }

    fn are_evicted(handshakes: &[HandshakeSlot]) -> Vec<bool> {
        handshakes.iter().map(|one| one.evicted().now_or_never().is_some()).collect()
    }

    fn handshakes() -> HandshakeSlots {
        HandshakeSlots::new(MAX, (Ipv4Addr::LOCALHOST, 1).into())
    }

    #[tokio::test(start_paused = true)]
    async fn many_handshakes_of_one_address_are_evicted_at_once() {
        let (handshakes, began) = (handshakes(), tokio::time::Instant::now());
        let other = acquire(&handshakes, 2).await;
        let mut connections = Vec::new();
        for _ in 0..10 {
            connections.push(acquire(&handshakes, 1).await);
        }
        assert_eq!(are_evicted(&connections), [[true; 7].as_slice(), &[false; 3]].concat());
        let new_one = acquire(&handshakes, 3).await;
        assert_eq!(are_evicted(&connections), [[true; 8].as_slice(), &[false; 2]].concat());
        assert_eq!(are_evicted(&[other, new_one]), [false, false]);
        assert_eq!(began.elapsed(), std::time::Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn eviction_waits_longer_if_each_address_has_one_handshake() {
        let (handshakes, began) = (handshakes(), tokio::time::Instant::now());
        let mut connections = Vec::new();
        for host in 0..MAX {
            connections.push(acquire(&handshakes, host as u8).await);
        }
        let _new_one = acquire(&handshakes, 9).await;
        assert_eq!(are_evicted(&connections), [true, false, false, false]);
        assert_eq!(began.elapsed(), EVICTION_AGE_ONE_PER_NETWORK);
        drop(connections.pop());
        let _another = acquire(&handshakes, 8).await;
        assert_eq!(are_evicted(&connections), [true, false, false], "a slot was free");
    }
}
