use super::clients::Clients;
use super::forward::Forwarder;
use super::resolvers::Resolvers;
use crate::message::Transport;
use crate::names::{Index, Zones};
use crate::responder::{Client, Decision, Responder};
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};

/// The state that UDP and TCP share.
pub struct Shared {
    zones: Zones,
    pub index: RwLock<Index>,
    pub clients: Clients,
    pub forwarder: Arc<Forwarder>,
}

impl Shared {
    pub fn new(zones: Zones, resolvers: Resolvers, own_address: SocketAddr) -> Self {
        let forwarder = Arc::new(Forwarder::new(resolvers, own_address));
        Self { zones, index: RwLock::default(), clients: Clients::default(), forwarder }
    }

    /// See [`Responder::decide`].
    pub fn decide(&self, packet: &[u8], transport: Transport, client: Client) -> Decision {
        let index = self.index.read().unwrap_or_else(PoisonError::into_inner);
        Responder { zones: &self.zones, index: &index, client }.decide(packet, transport)
    }
}
