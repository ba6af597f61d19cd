//! Finds the address and the MTU of the network between the hosts.

use crate::error::{OverlayError, Result};
use crate::netlink;
use rtnetlink::Handle;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::route::{RouteHeader, RouteType};
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// The index of the interface `lo`.
const LOOPBACK: u32 = 1;
/// The MTU if no interface is known.
const ETHERNET_MTU: u32 = 1500;

/// This host in the network that carries the packets of VXLAN or WireGuard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Underlay {
    /// The address at which the other hosts reach this one.
    pub address: IpAddr,
    /// Whether an interface has `address`. Otherwise a router translates it.
    pub is_local: bool,
    pub mtu: u32,
}

impl Underlay {
    /// Takes the MTU from the interface that has `address`, or else from that of the default route.
    pub async fn of(kernel: &Handle, address: IpAddr) -> Result<Self> {
        let addresses = netlink::addresses(kernel).await?;
        let own = addresses.iter().find(|(own, _)| *own == address).map(|(_, index)| *index);
        let index = match own.filter(|index| *index != LOOPBACK) {
            Some(index) => Some(index),
            None => default_interface(kernel, address.is_ipv4()).await?,
        };
        let link = match index {
            Some(index) => netlink::link_by_index(kernel, index).await?,
            None => None,
        };
        let mtu = link.as_ref().and_then(netlink::mtu_of).unwrap_or(ETHERNET_MTU);
        Ok(Self { address, is_local: own.is_some(), mtu })
    }
}

/// Resolves this host's address. Many hosts resolve their own name to a loopback address; then the result is the
/// address from which the host reaches a master, or else one on the interface of its default route.
pub async fn own_address(kernel: &Handle, name: &str, masters: &[String]) -> Result<IpAddr> {
    let unusable = |cause: String| OverlayError::Address { name: name.to_owned(), cause };
    let found = tokio::net::lookup_host((name, 0)).await.map_err(|e| unusable(e.to_string()))?;
    if let Some(found) = preferred(found) {
        return Ok(found.ip());
    }
    for master in masters {
        let found = tokio::net::lookup_host(master).await.ok().and_then(preferred);
        if let Some(source) = found.and_then(source_towards) {
            return Ok(source);
        }
    }
    let index = default_interface(kernel, true).await?;
    let mut addresses = netlink::addresses(kernel).await?.into_iter();
    let found = addresses.find(|(address, at)| address.is_ipv4() && Some(*at) == index);
    found.map(|(address, _)| address).ok_or_else(|| unusable("it is a loopback address".into()))
}

/// An address that other hosts can reach; IPv4 if there is one.
fn preferred(found: impl Iterator<Item = SocketAddr>) -> Option<SocketAddr> {
    found.filter(|found| !found.ip().is_loopback()).min_by_key(SocketAddr::is_ipv6)
}

/// Connecting a UDP socket selects its source address, and sends nothing.
pub fn source_towards(target: SocketAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind(if target.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).ok()?;
    socket.connect(target).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

async fn default_interface(kernel: &Handle, is_ipv4: bool) -> Result<Option<u32>> {
    let family = if is_ipv4 { AddressFamily::Inet } else { AddressFamily::Inet6 };
    let routes = netlink::routes(kernel, family).await?;
    let mut defaults = routes.iter().filter(|route| {
        route.header.table == RouteHeader::RT_TABLE_MAIN
            && route.header.kind == RouteType::Unicast
            && route.header.destination_prefix_length == 0
    });
    Ok(defaults.find_map(netlink::interface_of))
}
