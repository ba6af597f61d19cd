use crate::key::PrivateKey;
use crate::underlay::Underlay;
use mesoform_subnets::{OverlayRange, Subnet, Tunnel};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};

/// The bytes that VXLAN adds to a packet: its own header, and those of IP, UDP and the inner Ethernet frame.
const OVERHEAD_IPV4: u32 = 50;
const OVERHEAD_IPV6: u32 = 70;
/// The defaults of wg-quick on Ethernet. Paths between rented servers seldom carry larger packets.
const WIREGUARD_OVERHEAD: u32 = 80;
const WIREGUARD_MTU: u32 = 1420;
/// A unique local /96. See [`Topology::gateway_of`].
const IPV6_GATEWAYS: u128 = 0xfd6d_6573_6f66 << 80;
pub const IPV6_GATEWAYS_PREFIX: u8 = 96;

/// The network as it should be on this host.
#[derive(Clone, PartialEq)]
pub struct Topology {
    pub range: OverlayRange,
    /// The UDP port of VXLAN on all hosts.
    pub port: u16,
    pub subnet: Subnet,
    pub underlay: Underlay,
    /// The hosts that are reached with VXLAN. All addresses are in the same family as that of `underlay`.
    pub peers: BTreeMap<Subnet, IpAddr>,
    pub encryption: Option<Encryption>,
}

#[derive(Clone, PartialEq)]
pub struct Encryption {
    pub key: PrivateKey,
    pub own: Tunnel,
    pub mtu: Option<u32>,
    /// During a switch, some of them are also in [`Topology::peers`], and their tunnels carry no traffic yet.
    pub peers: BTreeMap<Subnet, Peer>,
    /// Whether connections of peers to the ports of apps must come through the tunnel.
    pub refuses_plain: bool,
}

#[derive(Clone, PartialEq)]
pub struct Peer {
    pub name: String,
    pub address: IpAddr,
    /// `None`: it has published no key, and cannot be reached.
    pub tunnel: Option<Tunnel>,
}

impl Topology {
    pub fn is_encrypted(&self) -> bool {
        self.encryption.as_ref().is_some_and(|it| it.own.is_required)
    }

    pub fn has_vxlan(&self) -> bool {
        !self.is_encrypted() || !self.peers.is_empty()
    }

    /// The peers whose traffic goes to WireGuard.
    pub fn encrypted_peers(&self) -> impl Iterator<Item = (&Subnet, &Peer)> {
        let all = self.encryption.iter().flat_map(|it| &it.peers);
        all.filter(|(subnet, _)| !self.peers.contains_key(subnet))
    }

    /// The address that stands for a host's own inside the tunnel. NAT cannot change the version of IP.
    pub fn gateway_of(&self, subnet: Subnet) -> IpAddr {
        match self.underlay.address {
            IpAddr::V4(_) => subnet.gateway().into(),
            IpAddr::V6(_) => {
                Ipv6Addr::from_bits(IPV6_GATEWAYS | u128::from(subnet.gateway().to_bits())).into()
            }
        }
    }

    /// That of containers.
    pub fn mtu(&self) -> u32 {
        if self.is_encrypted() { self.wireguard_mtu() } else { self.vxlan_mtu() }
    }

    pub fn wireguard_mtu(&self) -> u32 {
        let fitting = self.underlay.mtu.saturating_sub(WIREGUARD_OVERHEAD).min(WIREGUARD_MTU);
        self.encryption.as_ref().and_then(|it| it.mtu).unwrap_or(fitting)
    }

    pub fn vxlan_mtu(&self) -> u32 {
        let overhead = if self.underlay.address.is_ipv4() { OVERHEAD_IPV4 } else { OVERHEAD_IPV6 };
        self.underlay.mtu.saturating_sub(overhead)
    }
}
