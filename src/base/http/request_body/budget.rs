use crate::Caller;
use axum::extract::ConnectInfo;
use http::request::Parts;
use mesoform_identity::ClientNetwork;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A memory budget for the bodies of all requests of a server. Each body is limited, but a client
/// may have many connections with many requests. The bytes that one client uses must not exceed the
/// bytes that remain free. So a single client gets at most half, and some memory always remains for
/// the next client.
#[derive(Debug)]
pub(crate) struct BodyBudget {
    state: Mutex<BudgetState>,
}

#[derive(Debug)]
struct BudgetState {
    available: usize,
    used: HashMap<BodyOwner, usize>,
}

/// The client whose share a body counts towards: a certificate, or a network.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum BodyOwner {
    /// The [`Caller`] as text.
    Peer(String),
    Network(ClientNetwork),
}

impl BodyOwner {
    /// The owner of a request's body, by the [`Caller`] and the address in its extensions.
    pub(crate) fn of(parts: &Parts) -> Self {
        if let Some(caller @ Caller::Peer(_)) = parts.extensions.get::<Caller>() {
            return Self::Peer(caller.to_string());
        }
        let remote = parts.extensions.get::<ConnectInfo<SocketAddr>>();
        let unknown = IpAddr::from(Ipv4Addr::UNSPECIFIED);
        Self::Network(remote.map_or(unknown, |ConnectInfo(remote)| remote.ip()).into())
    }
}

impl BodyBudget {
    pub(crate) fn new(bytes: usize) -> Arc<Self> {
        Arc::new(Self { state: Mutex::new(BudgetState { available: bytes, used: HashMap::new() }) })
    }

    /// An empty reservation, which [`BodyReservation::take`] enlarges while the body is received.
    pub(crate) fn begin_reservation(self: &Arc<Self>, owner: BodyOwner) -> Arc<BodyReservation> {
        Arc::new(BodyReservation {
            body_budget: self.clone(),
            owner,
            reserved_bytes: Mutex::new(0),
        })
    }

    fn state(&self) -> MutexGuard<'_, BudgetState> {
        // No code panics while it holds the lock.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BudgetState {
    fn take(&mut self, owner: &BodyOwner, bytes: usize) -> bool {
        let used = self.used.get(owner).copied().unwrap_or_default().saturating_add(bytes);
        let Some(available) =
            self.available.checked_sub(bytes).filter(|available| used <= *available)
        else {
            // An empty chunk always fits.
            return bytes == 0;
        };
        self.available = available;
        self.used.insert(owner.clone(), used);
        true
    }

    fn release(&mut self, owner: &BodyOwner, bytes: usize) {
        self.available += bytes;
        if let Some(used) = self.used.get_mut(owner) {
            *used = used.saturating_sub(bytes);
            if *used == 0 {
                self.used.remove(owner);
            }
        }
    }
}

/// The part of the budget that one request uses. It is released when the request is answered.
#[derive(Debug)]
pub(crate) struct BodyReservation {
    body_budget: Arc<BodyBudget>,
    owner: BodyOwner,
    reserved_bytes: Mutex<usize>,
}

impl BodyReservation {
    /// Reserves `bytes` more. Returns false if the budget does not allow that for this client.
    pub(crate) fn take(&self, bytes: usize) -> bool {
        let is_granted = self.body_budget.state().take(&self.owner, bytes);
        if is_granted {
            *self.reserved_bytes.lock().unwrap_or_else(PoisonError::into_inner) += bytes;
        }
        is_granted
    }
}

impl Drop for BodyReservation {
    fn drop(&mut self) {
        let bytes = *self.reserved_bytes.get_mut().unwrap_or_else(PoisonError::into_inner);
        self.body_budget.state().release(&self.owner, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(name: &str) -> BodyOwner {
        BodyOwner::Peer(name.to_owned())
    }

    #[test]
    fn finished_requests_free_their_memory() {
        let body_budget = BodyBudget::new(20);
        let (one, two) =
            (body_budget.begin_reservation(peer("a")), body_budget.begin_reservation(peer("a")));
        assert!(one.take(6) && two.take(4) && !two.take(1));
        drop(one);
        assert!(two.take(6) && !two.take(1));
        drop(two);
        assert!(body_budget.begin_reservation(peer("b")).take(10));
        assert!(body_budget.state().used.is_empty() && body_budget.state().available == 20);
    }

    #[test]
    fn each_client_leaves_memory_for_other_clients() {
        let body_budget = BodyBudget::new(120);
        let mut holders = Vec::new();
        for (number, limit) in [60, 30, 15].into_iter().enumerate() {
            let reservation = body_budget.begin_reservation(peer(&number.to_string()));
            assert!(
                !reservation.take(limit + 1) && reservation.take(limit) && !reservation.take(1),
                "{number}"
            );
            holders.push(reservation);
        }
        let new_host = |address: [u8; 4]| BodyOwner::Network(IpAddr::from(address).into());
        let reservation = body_budget.begin_reservation(new_host([10, 0, 0, 1]));
        assert!(
            reservation.take(7) && !body_budget.begin_reservation(new_host([10, 0, 0, 1])).take(1)
        );
        assert!(body_budget.begin_reservation(new_host([10, 0, 0, 2])).take(4));
        assert!(reservation.take(0));
        holders.remove(0);
        assert!(body_budget.begin_reservation(peer("0")).take(30));
    }
}
