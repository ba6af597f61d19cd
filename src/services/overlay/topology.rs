use crate::underlay::Underlay;
use mesoform_subnets::{OverlayRange, Subnet};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The bytes that VXLAN adds to a packet: its own header, and those of IP, UDP and the inner Ethernet frame.
const OVERHEAD_IPV4: u32 = 50;
const OVERHEAD_IPV6: u32 = 70;

/// The network as it should be on this host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topology {
    pub range: OverlayRange,
    /// The UDP port of VXLAN on all hosts.
    pub port: u16,
    pub subnet: Subnet,
    pub underlay: Underlay,
    /// The subnets of the other hosts, with addresses in the same family as that of `underlay`.
    pub peers: BTreeMap<Subnet, IpAddr>,
}

impl Topology {
    pub fn mtu(&self) -> u32 {
        let overhead = if self.underlay.address.is_ipv4() { OVERHEAD_IPV4 } else { OVERHEAD_IPV6 };
        self.underlay.mtu.saturating_sub(overhead)
    }
}
