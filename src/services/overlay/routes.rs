//! The routes of the overlay network. Each peer has one, through VXLAN or WireGuard.

use crate::error::{OverlayError, Result};
use crate::netlink::{self, destination_of, interface_of, request};
use crate::topology::Topology;
use mesoform_subnets::{BRIDGE_INTERFACE, Ipv4Net, Subnet, VXLAN_INTERFACE, WIREGUARD_INTERFACE};
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::route::{RouteHeader, RouteMessage, RouteScope, RouteType};
use rtnetlink::{Handle, RouteMessageBuilder};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The routing table with the host's own addresses.
const LOCAL_TABLE: u8 = 255;

/// The indexes of the interfaces that are in use.
#[derive(Clone, Copy)]
pub struct Interfaces {
    pub vxlan: Option<u32>,
    pub wireguard: Option<u32>,
    pub bridge: Option<u32>,
}

/// `up` checks this too, but not on hosts that join by themselves. A running network is never refused.
pub async fn refuse_overlap(kernel: &Handle, topology: &Topology) -> Result<()> {
    let mut own = Vec::new();
    for name in [VXLAN_INTERFACE, WIREGUARD_INTERFACE, BRIDGE_INTERFACE] {
        own.extend(netlink::link_by_name(kernel, name).await?.map(|link| link.header.index));
    }
    let (range, routes) = (topology.range, netlink::routes(kernel, AddressFamily::Inet).await?);
    let is_own =
        |route: &&RouteMessage| interface_of(route).is_some_and(|index| own.contains(&index));
    if routes.iter().filter(is_own).any(|route| destination_of(route) == range.net()) {
        return Ok(());
    }
    let others = routes.iter().filter(|route| {
        // A route without an interface, such as a blackhole, leads to no network.
        interface_of(route).is_some_and(|index| !own.contains(&index))
    });
    match others.map(destination_of).find(|route| range.conflicts_with_route(*route)) {
        Some(route) => Err(OverlayError::Overlap { range, route }),
        None => Ok(()),
    }
}

/// The subnets whose traffic goes through VXLAN at present.
pub async fn plain_subnets(kernel: &Handle) -> Result<BTreeSet<Subnet>> {
    let Some(link) = netlink::link_by_name(kernel, VXLAN_INTERFACE).await? else {
        return Ok(BTreeSet::new());
    };
    let routes = netlink::routes(kernel, AddressFamily::Inet).await?;
    let own = routes.iter().filter(|route| interface_of(route) == Some(link.header.index));
    Ok(own.filter_map(|route| destination_of(route).try_into().ok()).collect())
}

/// Changes only what differs, and returns whether a route was missing. A route moves to the other interface in one step.
pub async fn update(kernel: &Handle, interfaces: Interfaces, topology: &Topology) -> Result<bool> {
    let key = |route: &RouteMessage| (route.header.table, destination_of(route));
    let wanted = wanted(interfaces, topology);
    let (keys, mut present) = (BTreeSet::from_iter(wanted.iter().map(key)), BTreeSet::new());
    for found in netlink::routes(kernel, AddressFamily::Inet).await? {
        let index = interface_of(&found);
        present.insert((key(&found), index));
        // Other tables belong to the operator.
        let is_own = index.is_some()
            && [interfaces.vxlan, interfaces.wireguard].contains(&index)
            && [RouteHeader::RT_TABLE_MAIN, LOCAL_TABLE].contains(&found.header.table);
        let is_in_range = topology.range.net().contains(&destination_of(&found));
        if is_own && is_in_range && !keys.contains(&key(&found)) {
            request("remove a route", kernel.route().del(found).execute()).await?;
        }
    }
    let mut has_changed = false;
    for route in wanted {
        let index = interface_of(&route);
        if present.contains(&(key(&route), index)) {
            continue;
        }
        match request("add a route", kernel.route().replace(route).execute()).await {
            Ok(()) => has_changed = true,
            // The engine has just removed its bridge.
            Err(_) if index == interfaces.bridge => {}
            Err(error) => return Err(error),
        }
    }
    Ok(has_changed)
}

/// A local route would stay when its interface stops.
pub async fn remove_all(kernel: &Handle, index: u32) -> Result<()> {
    let routes = netlink::routes(kernel, AddressFamily::Inet).await?;
    for route in routes.into_iter().filter(|route| interface_of(route) == Some(index)) {
        request("remove a route", kernel.route().del(route).execute()).await?;
    }
    Ok(())
}

/// The routes, in the order in which they can be added.
fn wanted(interfaces: Interfaces, topology: &Topology) -> Vec<RouteMessage> {
    let Interfaces { vxlan, wireguard, bridge } = interfaces;
    let (own, mut routes) = (topology.subnet.gateway(), Vec::new());
    let route = |to: Ipv4Net, index| {
        RouteMessageBuilder::<Ipv4Addr>::new_static()
            .destination_prefix(to.network(), to.prefix_len())
            .output_interface(index)
    };
    if let Some(index) = if topology.is_encrypted() { wireguard } else { vxlan } {
        // The host's address is a local route, not an address of the interface: Podman refuses to create a network that
        // contains the address of an interface.
        let local = route(own.into(), index).table_id(LOCAL_TABLE.into()).kind(RouteType::Local);
        routes.push(local.scope(RouteScope::Host).build());
        // Keeps packets for unused subnets from leaving by the default route. Its priority is lower than that of the bridge's
        // route, which has the same destination if the range is a single subnet.
        let range = route(topology.range.net(), index).scope(RouteScope::Link).priority(1);
        routes.push(range.pref_source(own).build());
    }
    let plain = topology
        .peers
        .keys()
        .filter_map(|peer| Some(route(peer.net(), vxlan?).gateway(peer.gateway()).onlink()));
    let encrypted =
        topology.encrypted_peers().filter_map(|(peer, _)| Some(route(peer.net(), wireguard?)));
    let local = bridge.map(|index| route(topology.subnet.net(), index).scope(RouteScope::Link));
    routes.extend(plain.chain(encrypted).chain(local).map(|route| route.pref_source(own).build()));
    routes
}
