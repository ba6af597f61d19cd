//! The VXLAN interface and its routes.
//!
//! Each peer has three entries: a route to its subnet through its gateway address, a neighbour entry with the MAC
//! address of that gateway, and a forwarding entry with the host that has this MAC address. The kernel learns nothing
//! and floods nothing. It removes all entries with the interface.

use crate::error::{OverlayError, Result};
use crate::netlink::{self, destination_of, has_errno, interface_of, request};
use crate::topology::Topology;
use futures::TryStreamExt;
use mesoform_nftables::matches::octets;
use mesoform_subnets::{BRIDGE_INTERFACE, Ipv4Net, Subnet, VXLAN_INTERFACE};
use nix::errno::Errno;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::link::{
    InfoData, InfoVxlan, LinkAttribute, LinkFlags, LinkInfo, LinkMessage,
};
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use rtnetlink::packet_route::route::{RouteHeader, RouteMessage, RouteScope, RouteType};
use rtnetlink::{Handle, LinkUnspec, LinkVxlan, RouteMessageBuilder};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};

/// The VXLAN network identifier. Flannel uses 1, and Calico and Docker start at 4096.
const VNI: u32 = 3200;
/// The routing table with the host's own addresses.
const LOCAL_TABLE: u8 = 255;

/// Returns the interface. If it is missing or has other settings, creates it, but does not start it.
///
/// # Errors
/// The range or the port is in use. `up` checks this too, but not on hosts that join by themselves.
pub async fn find_or_create(kernel: &Handle, topology: &Topology) -> Result<LinkMessage> {
    let found = netlink::link_by_name(kernel, VXLAN_INTERFACE).await?;
    if let Some(link) = found.filter(|link| has_settings(link, topology)) {
        return Ok(link);
    }
    refuse_overlap(kernel, topology).await?;
    remove(kernel).await?;
    let any = if topology.underlay.address.is_ipv4() { "0.0.0.0" } else { "::" };
    if UdpSocket::bind((any, topology.port)).is_err_and(|e| e.kind() == ErrorKind::AddrInUse) {
        return Err(OverlayError::PortInUse(topology.port));
    }
    create(kernel, topology).await
}

/// Starts the interface, and makes its MTU and its entries match `topology`. Changes only what differs.
pub async fn update(kernel: &Handle, link: &LinkMessage, topology: &Topology) -> Result<()> {
    let (index, mtu) = (link.header.index, topology.mtu());
    if !link.header.flags.contains(LinkFlags::Up) || netlink::mtu_of(link) != Some(mtu) {
        let change = kernel.link().set(LinkUnspec::new_with_index(index).mtu(mtu).up().build());
        request("start the VXLAN interface", change.execute()).await?;
    }
    // The engine creates the bridge, but never starts it again.
    if let Some(bridge) = netlink::link_by_name(kernel, BRIDGE_INTERFACE)
        .await?
        .filter(|it| !it.header.flags.contains(LinkFlags::Up))
    {
        let change =
            kernel.link().set(LinkUnspec::new_with_index(bridge.header.index).up().build());
        match request("start the bridge", change.execute()).await {
            // Podman removes it with the last container.
            Err(error) if has_errno(&error, Errno::ENODEV) => {}
            started => started?,
        }
    }
    for family in [AddressFamily::Bridge, AddressFamily::Inet] {
        update_neighbours(kernel, index, family, &topology.peers).await?;
    }
    update_routes(kernel, index, topology).await
}

pub async fn remove(kernel: &Handle) -> Result<()> {
    let Some(link) = netlink::link_by_name(kernel, VXLAN_INTERFACE).await? else { return Ok(()) };
    request("remove the VXLAN interface", kernel.link().del(link.header.index).execute()).await
}

/// A locally administered address that contains the gateway address, so that hosts need not exchange it.
fn mac_address(subnet: Subnet) -> Vec<u8> {
    [&[0x02, 0x6d][..], &subnet.gateway().octets()].concat()
}

/// The settings that are fixed when the interface is created.
fn settings(topology: &Topology) -> Vec<InfoVxlan> {
    let mut settings =
        vec![InfoVxlan::Id(VNI), InfoVxlan::Port(topology.port), InfoVxlan::Learning(false)];
    // Peers accept only this source address. For IPv6, it also selects the family of the socket.
    settings.extend(match (topology.underlay.address, topology.underlay.is_local) {
        (IpAddr::V4(address), true) => Some(InfoVxlan::Local(address)),
        (IpAddr::V4(_), false) => None,
        (IpAddr::V6(address), _) => Some(InfoVxlan::Local6(address)),
    });
    settings
}

fn has_settings(link: &LinkMessage, topology: &Topology) -> bool {
    let has_all = |info: &LinkInfo| match info {
        LinkInfo::Data(InfoData::Vxlan(found)) => {
            settings(topology).iter().all(|setting| found.contains(setting))
        }
        _ => false,
    };
    link.attributes.contains(&LinkAttribute::Address(mac_address(topology.subnet)))
        && link.attributes.iter().any(|attribute| {
            matches!(attribute, LinkAttribute::LinkInfo(infos) if infos.iter().any(has_all))
        })
}

async fn create(kernel: &Handle, topology: &Topology) -> Result<LinkMessage> {
    let link = LinkVxlan::new(VXLAN_INTERFACE, VNI)
        .set_info_data(InfoData::Vxlan(settings(topology)))
        .address(mac_address(topology.subnet));
    let action = "create the VXLAN interface";
    match request(action, kernel.link().add(link.build()).execute()).await {
        Err(error) if has_errno(&error, Errno::EOPNOTSUPP) => return Err(OverlayError::NoVxlan),
        created => created?,
    }
    let link = netlink::link_by_name(kernel, VXLAN_INTERFACE).await?;
    link.ok_or_else(|| OverlayError::Kernel { action, cause: Errno::ENODEV.into() })
}

async fn refuse_overlap(kernel: &Handle, topology: &Topology) -> Result<()> {
    let mut own = Vec::new();
    for name in [VXLAN_INTERFACE, BRIDGE_INTERFACE] {
        own.extend(netlink::link_by_name(kernel, name).await?.map(|link| link.header.index));
    }
    let (range, routes) = (topology.range, netlink::routes(kernel, AddressFamily::Inet).await?);
    let others = routes.iter().filter(|route| {
        // A route without an interface, such as a blackhole, leads to no network.
        interface_of(route).is_some_and(|index| !own.contains(&index))
    });
    match others.map(destination_of).find(|route| range.conflicts_with_route(*route)) {
        Some(route) => Err(OverlayError::Overlap { range, route }),
        None => Ok(()),
    }
}

/// Updates the forwarding entries (family `Bridge`) or the neighbour entries (`Inet`).
async fn update_neighbours(
    kernel: &Handle,
    index: u32,
    family: AddressFamily,
    peers: &BTreeMap<Subnet, IpAddr>,
) -> Result<()> {
    let is_forwarding = family == AddressFamily::Bridge;
    let entry = |(subnet, host): (&Subnet, &IpAddr)| {
        let address = if is_forwarding { *host } else { subnet.gateway().into() };
        ((mac_address(*subnet), octets(address)), address)
    };
    let mut missing: BTreeMap<_, _> = peers.iter().map(entry).collect();
    let list = kernel.neighbours().get().set_address_family(family).execute();
    for found in request("read the neighbours", list.try_collect::<Vec<_>>()).await? {
        let is_own = found.header.ifindex == index
            && u16::from(found.header.state) & u16::from(NeighbourState::Permanent) != 0;
        if is_own && missing.remove(&addresses_of(&found)).is_none() {
            request("remove a neighbour", kernel.neighbours().del(found).execute()).await?;
        }
    }
    for ((mac, _), address) in missing {
        let add = match is_forwarding {
            true => kernel.neighbours().add_bridge(index, &mac).flags(NeighbourFlags::Own),
            false => kernel.neighbours().add(index, address).link_layer_address(&mac),
        };
        request("add a neighbour", add.destination(address).replace().execute()).await?;
    }
    Ok(())
}

/// The MAC address and the IP address of an entry.
fn addresses_of(entry: &NeighbourMessage) -> (Vec<u8>, Vec<u8>) {
    let (mut mac, mut ip) = (Vec::new(), Vec::new());
    for attribute in &entry.attributes {
        match attribute {
            NeighbourAttribute::LinkLayerAddress(bytes) => mac.clone_from(bytes),
            NeighbourAttribute::Destination(NeighbourAddress::Inet(address)) => {
                ip = address.octets().to_vec();
            }
            NeighbourAttribute::Destination(NeighbourAddress::Other(bytes)) => ip.clone_from(bytes),
            _ => {}
        }
    }
    (mac, ip)
}

async fn update_routes(kernel: &Handle, index: u32, topology: &Topology) -> Result<()> {
    let key = |route: &RouteMessage| (route.header.table, destination_of(route));
    let wanted = wanted_routes(index, topology);
    let mut missing: BTreeSet<_> = wanted.iter().map(key).collect();
    for found in netlink::routes(kernel, AddressFamily::Inet).await? {
        // Other tables belong to the operator.
        let is_own = interface_of(&found) == Some(index)
            && [RouteHeader::RT_TABLE_MAIN, LOCAL_TABLE].contains(&found.header.table);
        let is_in_range = topology.range.net().contains(&destination_of(&found));
        if is_own && !missing.remove(&key(&found)) && is_in_range {
            request("remove a route", kernel.route().del(found).execute()).await?;
        }
    }
    for route in wanted.into_iter().filter(|route| missing.contains(&key(route))) {
        request("add a route", kernel.route().add(route).replace().execute()).await?;
    }
    Ok(())
}

/// The routes, in the order in which they can be added.
fn wanted_routes(index: u32, topology: &Topology) -> Vec<RouteMessage> {
    let own = topology.subnet.gateway();
    let route = |to: Ipv4Net| {
        RouteMessageBuilder::<Ipv4Addr>::new()
            .destination_prefix(to.network(), to.prefix_len())
            .output_interface(index)
    };
    // The host's address is a local route, not an address of the interface: Podman refuses to create a network that
    // contains the address of an interface.
    let local = route(own.into()).table_id(LOCAL_TABLE.into()).kind(RouteType::Local);
    let mut routes = vec![local.scope(RouteScope::Host).build()];
    // Keeps packets for unused subnets from leaving by the default route. Its priority is lower than that of the bridge's
    // route, which has the same destination if the range is a single subnet.
    let range = route(topology.range.net()).scope(RouteScope::Link).priority(1);
    routes.push(range.pref_source(own).build());
    let to_peer = |peer: &Subnet| route(peer.net()).gateway(peer.gateway()).onlink();
    routes.extend(topology.peers.keys().map(|peer| to_peer(peer).pref_source(own).build()));
    routes
}
