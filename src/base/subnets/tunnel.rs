//! What the hosts of an encrypted network tell each other.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A host's end of its WireGuard tunnels.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tunnel {
    pub key: PublicKey,
    pub port: u16,
    pub app_ports: AppPorts,
    /// The IPv6 addresses of a host whose own is IPv4. Clients that look up its name would prefer them.
    pub other_addresses: BTreeSet<IpAddr>,
    /// False: the host has switched back, and keeps its tunnels only for the hosts that have not.
    pub is_required: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PublicKey(pub [u8; 32]);

impl TryFrom<String> for PublicKey {
    type Error = hex::FromHexError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        hex::FromHex::from_hex(text).map(Self)
    }
}

impl From<PublicKey> for String {
    fn from(key: PublicKey) -> Self {
        hex::encode(key.0)
    }
}

/// The ports at a host's address that other hosts reach through the tunnel, as ranges from first to last.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppPorts {
    pub tcp: Vec<(u16, u16)>,
    pub udp: Vec<(u16, u16)>,
}

impl AppPorts {
    pub fn of(tcp: &BTreeSet<u16>, udp: &BTreeSet<u16>) -> Self {
        let [tcp, udp] = [tcp, udp].map(|ports| merge(ports.iter().map(|&it| (it, it)).collect()));
        Self { tcp, udp }
    }

    pub fn union(&self, other: &Self) -> Self {
        Self {
            tcp: merge([&self.tcp[..], &other.tcp].concat()),
            udp: merge([&self.udp[..], &other.udp].concat()),
        }
    }

    pub fn contains(&self, other: &Self) -> bool {
        self.union(other) == self.union(self)
    }

    pub fn without(self, port: u16) -> Self {
        let split = |(first, last): (u16, u16)| {
            let below = (first < port).then(|| (first, last.min(port - 1)));
            below.into_iter().chain((port < last).then(|| (first.max(port + 1), last)))
        };
        let [tcp, udp] = [self.tcp, self.udp].map(|all| all.into_iter().flat_map(split).collect());
        Self { tcp, udp }
    }
}

/// Sorts the ranges, and joins those that touch, since each costs several rules on each host.
fn merge(mut ranges: Vec<(u16, u16)>) -> Vec<(u16, u16)> {
    ranges.retain(|(first, last)| first <= last);
    ranges.sort_unstable();
    ranges.dedup_by(|(first, last), (_, end)| {
        let touches = *first <= end.saturating_add(1);
        if touches {
            *end = (*end).max(*last);
        }
        touches
    });
    ranges
}
