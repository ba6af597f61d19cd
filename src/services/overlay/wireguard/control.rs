//! The settings of a WireGuard device, independent of where it runs.

use crate::key::PrivateKey;
use mesoform_subnets::PublicKey;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// Keeps the state of NAT and firewalls. It also starts the first handshake.
pub const KEEPALIVE_SECONDS: u16 = 25;

#[derive(Default)]
pub struct State {
    pub key: Option<PrivateKey>,
    pub port: u16,
    pub peers: BTreeMap<PublicKey, Traffic>,
}

#[derive(Clone, Copy, Default)]
pub struct Traffic {
    pub has_handshake: bool,
    pub received_bytes: u64,
}

#[derive(Clone, PartialEq, Eq)]
pub struct PeerSettings {
    pub endpoint: SocketAddr,
    /// Networks with the lengths of their prefixes. They are added, since replacing them would drop packets.
    pub allowed: Vec<(IpAddr, u8)>,
}

pub enum Change<'a> {
    Device { key: PrivateKey, port: u16 },
    SetPeer(PublicKey, &'a PeerSettings),
    RemovePeer(PublicKey),
}
