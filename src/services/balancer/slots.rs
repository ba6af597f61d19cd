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
}

impl ConnectionSlots {
    pub fn new(state: Arc<State>) -> Self {
        Self { state, by_client: Mutex::default() }
    }

    pub fn acquire(self: &Arc<Self>, address: IpAddr) -> Option<ConnectionSlot> {
        let (State { limits, totals, .. }, client) = (&*self.state, ClientNetwork::from(address));
        let mut by_client = lock(&self.by_client);
        let has_enough =
            by_client.get(&client).is_some_and(|n| *n >= limits.connections_per_client);
        let is_full = totals.open_connections.get() >= limits.connections as u64;
        if is_full || (has_enough && !self.state.trusts(address)) {
            return None;
        }
        *by_client.entry(client).or_default() += 1;
        totals.open_connections.add(1);
        Some(ConnectionSlot { slots: self.clone(), client })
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
        self.slots.state.totals.open_connections.decrement();
    }
}
