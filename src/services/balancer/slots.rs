//! Limits the open connections: all of them, and those of one client.

use crate::state::{State, lock};
use mesoform_identity::ClientNetwork;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

#[derive(Debug)]
pub(crate) struct ConnectionSlots {
    state: Arc<State>,
    by_client: Mutex<HashMap<ClientNetwork, usize>>,
}

/// Counts as an open connection until it is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionSlot {
    slots: Arc<ConnectionSlots>,
    client: ClientNetwork,
    /// Otherwise it is a stream, which counts only for its client.
    is_connection: bool,
}

impl ConnectionSlots {
    pub fn new(state: Arc<State>) -> Self {
        Self { state, by_client: Mutex::default() }
    }

    pub fn acquire(self: &Arc<Self>, address: IpAddr) -> Option<ConnectionSlot> {
        let State { limits, totals, .. } = &*self.state;
        let has_room = totals.open_connections.get() < limits.connections as u64;
        let slot = has_room.then(|| self.count(address, true)).flatten();
        let counter =
            if slot.is_some() { &totals.open_connections } else { &totals.refused_connections };
        counter.add(1);
        slot
    }

    fn count(self: &Arc<Self>, address: IpAddr, is_connection: bool) -> Option<ConnectionSlot> {
        let (client, mut by_client) = (ClientNetwork::from(address), lock(&self.by_client));
        let count = by_client.entry(client).or_default();
        if *count >= self.state.limits.connections_per_client.max(1) && !self.state.trusts(address)
        {
            return None;
        }
        *count += 1;
        Some(ConnectionSlot { slots: self.clone(), client, is_connection })
    }
}

impl ConnectionSlot {
    /// The slot for the client that a proxy has named.
    pub fn transfer_to(self, address: IpAddr) -> Option<Self> {
        self.slots.acquire(address)
    }

    /// A slot for a further stream of HTTP/2, which needs a connection to an instance, too.
    pub fn for_stream(&self, address: IpAddr) -> Option<Self> {
        self.slots.count(address, false)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        if let Entry::Occupied(mut count) = lock(&self.slots.by_client).entry(self.client) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
        if self.is_connection {
            self.slots.state.totals.open_connections.decrement();
        }
    }
}
