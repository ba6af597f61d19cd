//! The VXLAN interface and its peers.
//!
//! Each peer has three entries: a route to its subnet through its gateway address, a neighbour entry with the MAC
//! address of that gateway, and a forwarding entry with the host that has this MAC address. The kernel learns nothing
//! and floods nothing. It removes all entries with the interface.

use crate::error::{OverlayError, Result};
use crate::netlink::{self, has_errno, request};
use crate::topology::Topology;
use mesoform_nftables::matches::octets;
use mesoform_subnets::{Subnet, VXLAN_INTERFACE};
use nix::errno::Errno;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::link::{InfoData, InfoVxlan, LinkAttribute, LinkInfo, LinkMessage};
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use rtnetlink::{Handle, LinkVxlan, NeighbourMessageBuilder};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, UdpSocket};

/// The VXLAN network identifier. Flannel uses 1, and Calico and Docker start at 4096.
const VNI: u32 = 3200;

/// Returns the interface. If it is missing or has other settings, creates it, but does not start it.
///
/// # Errors
/// The port is in use. `up` checks this too, but not on hosts that join by themselves.
pub async fn find_or_create(kernel: &Handle, topology: &Topology) -> Result<LinkMessage> {
    let found = netlink::link_by_name(kernel, VXLAN_INTERFACE).await?;
    if let Some(link) = found.filter(|link| has_settings(link, topology)) {
        return Ok(link);
    }

    remove(kernel).await?;
    let any = if topology.underlay.address.is_ipv4() { "0.0.0.0" } else { "::" };
    if UdpSocket::bind((any, topology.port)).is_err_and(|e| e.kind() == ErrorKind::AddrInUse) {
        return Err(OverlayError::PortInUse(topology.port));
    }
    create(kernel, topology).await
}

/// Starts the interface, and makes its MTU and its entries match `topology`. Returns whether something was missing.
pub async fn update(kernel: &Handle, link: &LinkMessage, topology: &Topology) -> Result<bool> {
    let mut has_changed = netlink::start(kernel, link, topology.vxlan_mtu()).await?;
    for family in [AddressFamily::Bridge, AddressFamily::Inet] {
        has_changed |=
            update_neighbours(kernel, link.header.index, family, &topology.peers).await?;
    }
    Ok(has_changed)
}

pub async fn remove(kernel: &Handle) -> Result<()> {
    let Some(link) = netlink::link_by_name(kernel, VXLAN_INTERFACE).await? else { return Ok(()) };
    request("remove the VXLAN interface", kernel.link().del_ifindex(link.header.index).execute())
        .await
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

/// Updates the forwarding entries (family `Bridge`) or the neighbour entries (`Inet`).
async fn update_neighbours(
    kernel: &Handle,
    index: u32,
    family: AddressFamily,
    peers: &BTreeMap<Subnet, IpAddr>,
) -> Result<bool> {
    let is_forwarding = family == AddressFamily::Bridge;
    let entry = |(subnet, host): (&Subnet, &IpAddr)| {
        let address = if is_forwarding { *host } else { subnet.gateway().into() };
        ((mac_address(*subnet), octets(address)), address)
    };
    let mut missing: BTreeMap<_, _> = peers.iter().map(entry).collect();
    let list = || kernel.neighbour().dump().match_family(family).execute();
    for found in netlink::dump("read the neighbours", list).await? {
        let is_own = found.header.ifindex == index
            && u16::from(found.header.state) & u16::from(NeighbourState::Permanent) != 0;
        if is_own && missing.remove(&addresses_of(&found)).is_none() {
            request("remove a neighbour", kernel.neighbour().del(found).execute()).await?;
        }
    }
    let has_changed = !missing.is_empty();
    for ((mac, _), address) in missing {
        let flags = if is_forwarding { NeighbourFlags::Own } else { NeighbourFlags::empty() };
        let entry = NeighbourMessageBuilder::new().ifindex(index).family(family).flags(flags);
        let entry = entry.link_layer_address(&mac).destination(address).build();
        request("add a neighbour", kernel.neighbour().replace(entry).execute()).await?;
    }
    Ok(has_changed)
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
