//! Requests about the kernel's interfaces, addresses and routes.

use crate::error::{OverlayError, Result};
use futures::{Stream, TryStreamExt};
use mesoform_subnets::Ipv4Net;
use nix::errno::Errno;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::address::{AddressAttribute, AddressScope};
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteFlags, RouteMessage};
use rtnetlink::{Handle, LinkUnspec};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

/// Time limit for a request. Requests wait while another process changes the kernel's network.
const TIMEOUT: Duration = Duration::from_secs(30);
const DUMP_PAUSE: Duration = Duration::from_millis(10);

/// Connects to the kernel. The connection ends with the last clone of the handle.
pub fn connect() -> Result<Handle> {
    let (connection, handle, _) = rtnetlink::new_connection()
        .map_err(|cause| OverlayError::Kernel { action: "open a netlink socket", cause })?;
    tokio::spawn(connection);
    Ok(handle)
}

/// Awaits a request. `action` describes it in the error.
pub async fn request<T>(
    action: &'static str,
    response: impl Future<Output = std::result::Result<T, rtnetlink::Error>>,
) -> Result<T> {
    let cause = match tokio::time::timeout(TIMEOUT, response).await {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(rtnetlink::Error::NetlinkError(message))) => message.to_io(),
        Ok(Err(other)) => io::Error::other(other.to_string()),
        Err(_) => io::ErrorKind::TimedOut.into(),
    };
    Err(OverlayError::Kernel { action, cause })
}

/// Reads a whole list. The kernel interrupts a long one if it changes meanwhile, as when a container starts.
pub async fn dump<T, List>(action: &'static str, list: impl Fn() -> List) -> Result<Vec<T>>
where
    List: Stream<Item = std::result::Result<T, rtnetlink::Error>>,
{
    let read_whole = async {
        loop {
            match list().try_collect().await {
                Err(rtnetlink::Error::IncompleteDump) => {}
                // The kernel is still sending the rest of an interrupted list.
                Err(rtnetlink::Error::NetlinkError(error))
                    if error.to_io().kind() == io::ErrorKind::ResourceBusy => {}
                result => return result,
            }
            tokio::time::sleep(DUMP_PAUSE).await;
        }
    };
    request(action, read_whole).await
}

pub fn has_errno(error: &OverlayError, errno: Errno) -> bool {
    matches!(error, OverlayError::Kernel { cause, .. } if cause.raw_os_error() == Some(errno as i32))
}

pub async fn link_by_name(kernel: &Handle, name: &str) -> Result<Option<LinkMessage>> {
    link(kernel.link().dump().match_name(name)).await
}

pub async fn link_by_index(kernel: &Handle, index: u32) -> Result<Option<LinkMessage>> {
    link(kernel.link().dump().match_ifindex(index)).await
}

pub async fn links(kernel: &Handle) -> Result<Vec<LinkMessage>> {
    dump("read the interfaces", || kernel.link().dump().execute()).await
}

async fn link(get: rtnetlink::LinkGetRequest) -> Result<Option<LinkMessage>> {
    match request("read an interface", get.execute().try_collect::<Vec<_>>()).await {
        Ok(links) => Ok(links.into_iter().next()),
        Err(error) if has_errno(&error, Errno::ENODEV) => Ok(None),
        Err(error) => Err(error),
    }
}

pub fn is_up(link: &LinkMessage) -> bool {
    link.header.flags.contains(LinkFlags::Up)
}

/// Returns false if the interface already runs with this MTU.
pub async fn start(kernel: &Handle, link: &LinkMessage, mtu: u32) -> Result<bool> {
    if is_up(link) && mtu_of(link) == Some(mtu) {
        return Ok(false);
    }
    let change = LinkUnspec::new_with_ifindex(link.header.index).mtu(mtu).up().build();
    request("start an interface", kernel.link().set(change).execute()).await?;
    Ok(true)
}

pub fn mtu_of(link: &LinkMessage) -> Option<u32> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Mtu(mtu) => Some(*mtu),
        _ => None,
    })
}

/// The host's addresses of global scope, with the index of their interface.
pub async fn addresses(kernel: &Handle) -> Result<Vec<(IpAddr, u32)>> {
    let all = dump("read the addresses", || kernel.address().dump().execute()).await?;
    let global = all.iter().filter(|message| message.header.scope == AddressScope::Universe);
    let addresses = global.filter_map(|message| {
        // On a point-to-point link, `Address` is the other end, and the later `Local` is this host.
        message.attributes.iter().rev().find_map(|attribute| match attribute {
            AddressAttribute::Local(address) | AddressAttribute::Address(address) => {
                Some((*address, message.header.index))
            }
            _ => None,
        })
    });
    Ok(addresses.collect())
}

/// The routes of all tables, without the entries in which the kernel remembers the MTU of a path.
pub async fn routes(kernel: &Handle, family: AddressFamily) -> Result<Vec<RouteMessage>> {
    let list = || kernel.route().dump().match_family(family).execute();
    let mut routes = dump("read the routes", list).await?;
    routes.retain(|route| !route.header.flags.contains(RouteFlags::Cloned));
    Ok(routes)
}

pub fn interface_of(route: &RouteMessage) -> Option<u32> {
    route.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Oif(index) => Some(*index),
        _ => None,
    })
}

/// The destination of an IPv4 route.
pub fn destination_of(route: &RouteMessage) -> Ipv4Net {
    let address = route.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Destination(RouteAddress::Inet(address)) => Some(*address),
        _ => None,
    });
    let address = address.unwrap_or(Ipv4Addr::UNSPECIFIED);
    Ipv4Net::new(address, route.header.destination_prefix_length).unwrap_or_default()
}
