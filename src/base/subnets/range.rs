use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;
use thiserror::Error;

/// The prefix length of a host's subnet.
const SUBNET_PREFIX: u8 = 24;
/// The prefix length of the largest range.
const MIN_PREFIX: u8 = 8;
/// Services get their addresses from the last sixteenth of the range.
const SERVICE_SHARE: u32 = 16;
/// Addresses that cannot be routed between hosts.
const RESERVED: [Ipv4Net; 4] = [
    Ipv4Net::new_assert(Ipv4Addr::UNSPECIFIED, 8),
    Ipv4Net::new_assert(Ipv4Addr::new(127, 0, 0, 0), 8),
    Ipv4Net::new_assert(Ipv4Addr::new(169, 254, 0, 0), 16),
    Ipv4Net::new_assert(Ipv4Addr::new(224, 0, 0, 0), 3),
];

/// Why a text is not a range or a subnet.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RangeError {
    #[error("{0:?} is not a range of IPv4 addresses; write it like 10.32.0.0/12")]
    Syntax(String),
    #[error("{0} is not the start of its range; write {start}", start = .0.trunc())]
    HostBits(Ipv4Net),
    #[error(
        "{0} has an unsupported size; each host needs a /{SUBNET_PREFIX}, so use a range from \
         /{MIN_PREFIX} to /{SUBNET_PREFIX}"
    )]
    Size(Ipv4Net),
    #[error("{0} overlaps the reserved addresses {1}; use a private range such as 10.32.0.0/12")]
    Reserved(Ipv4Net, Ipv4Net),
    #[error("{0} is not a /{SUBNET_PREFIX} subnet")]
    NoSubnet(Ipv4Net),
}

/// The addresses of all containers of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Ipv4Net")]
pub struct OverlayRange(Ipv4Net);

impl OverlayRange {
    pub fn net(self) -> Ipv4Net {
        self.0
    }

    /// The number of subnets, and thus of hosts.
    pub fn capacity(self) -> u32 {
        1 << (SUBNET_PREFIX - self.0.prefix_len())
    }

    pub fn contains(self, subnet: Subnet) -> bool {
        self.0.contains(&subnet.0)
    }

    pub fn overlaps(self, other: Ipv4Net) -> bool {
        overlap(self.0, other)
    }

    /// Whether the overlay network would take addresses that a route to `destination` serves. Default routes do not
    /// count, nor do the two /1 routes with which VPN clients replace them.
    pub fn conflicts_with_route(self, destination: Ipv4Net) -> bool {
        destination.prefix_len() > 1 && self.overlaps(destination)
    }

    /// All subnets, starting with number `first` modulo the capacity.
    pub(crate) fn subnets_from(self, first: u32) -> impl Iterator<Item = Subnet> {
        let capacity = self.capacity();
        (0..capacity).map(move |step| {
            let offset = (first.wrapping_add(step) % capacity) << (32 - SUBNET_PREFIX);
            let start = Ipv4Addr::from_bits(self.0.network().to_bits() + offset);
            Subnet(Ipv4Net::new_assert(start, SUBNET_PREFIX))
        })
    }

    /// The end of the range, from which services get their addresses. Hosts lease these subnets last.
    pub fn service_subnets(self) -> impl Iterator<Item = Subnet> {
        let count = if self.capacity() > 1 { self.capacity().div_ceil(SERVICE_SHARE) } else { 0 };
        self.subnets_from(self.capacity() - count).take(count as usize)
    }
}

/// Whether the address belongs to a range that the internet does not route.
pub fn is_private(address: IpAddr) -> bool {
    // For carriers and VPNs (RFC 6598).
    const SHARED: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(100, 64, 0, 0), 10);
    match address.to_canonical() {
        IpAddr::V4(it) => {
            it.is_private() || it.is_loopback() || it.is_link_local() || SHARED.contains(&it)
        }
        IpAddr::V6(it) => it.is_unique_local() || it.is_loopback() || it.is_unicast_link_local(),
    }
}

fn overlap(one: Ipv4Net, other: Ipv4Net) -> bool {
    one.contains(&other) || other.contains(&one)
}

impl TryFrom<Ipv4Net> for OverlayRange {
    type Error = RangeError;

    fn try_from(net: Ipv4Net) -> Result<Self, RangeError> {
        if !(MIN_PREFIX..=SUBNET_PREFIX).contains(&net.prefix_len()) {
            return Err(RangeError::Size(net));
        }
        if let Some(reserved) = RESERVED.into_iter().find(|reserved| overlap(net, *reserved)) {
            return Err(RangeError::Reserved(net, reserved));
        }
        if net != net.trunc() { Err(RangeError::HostBits(net)) } else { Ok(Self(net)) }
    }
}

impl FromStr for OverlayRange {
    type Err = RangeError;

    fn from_str(text: &str) -> Result<Self, RangeError> {
        let net = text.trim().parse::<Ipv4Net>();
        net.map_err(|_| RangeError::Syntax(text.to_owned()))?.try_into()
    }
}

impl fmt::Display for OverlayRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The addresses of one host and its containers. Two subnets are equal or disjoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "Ipv4Net")]
pub struct Subnet(Ipv4Net);

impl Subnet {
    pub fn net(self) -> Ipv4Net {
        self.0
    }

    /// The host's own address.
    pub fn gateway(self) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.0.network().to_bits() + 1)
    }

    pub fn containing(address: Ipv4Addr) -> Self {
        Self(Ipv4Net::new_assert(address, SUBNET_PREFIX).trunc())
    }
}

impl TryFrom<Ipv4Net> for Subnet {
    type Error = RangeError;

    fn try_from(net: Ipv4Net) -> Result<Self, RangeError> {
        let is_subnet = net.prefix_len() == SUBNET_PREFIX && net == net.trunc();
        if is_subnet { Ok(Self(net)) } else { Err(RangeError::NoSubnet(net)) }
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
