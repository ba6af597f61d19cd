//! The forms of Consul's names. The index has each service only as `[TAG.]NAME.service.consul`.

use super::records::{Entry, Rank, Records, Target};
use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

/// The records of a service: both its addresses and its ports.
pub fn records(endpoints: impl IntoIterator<Item = SocketAddr>) -> Arc<Records> {
    let target = |endpoint: SocketAddr| Target::new(address_name(endpoint.ip()), endpoint);
    let targets: Vec<Target> = endpoints.into_iter().map(target).collect();
    let addresses: Vec<IpAddr> = targets.iter().map(|target| target.address).collect();
    Records::new(addresses, targets)
}

/// `service` is `NAME` or `TAG.NAME`.
pub fn entry(service: &str, rank: Rank, records: &Arc<Records>) -> Entry {
    Entry::new(format!("{service}.service.consul"), rank, records)
}

/// A name that contains its own address, such as `0a000001.addr.dc1.consul`.
pub fn address_name(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => format!("{:08x}.addr.dc1.consul", address.to_bits()),
        IpAddr::V6(address) => format!("{:032x}.addr.dc1.consul", address.to_bits()),
    }
}

/// The inverse of [`address_name`], for a name from [`normalize`].
pub fn address_in(name: &str) -> Option<IpAddr> {
    let digits = name.strip_suffix(".addr.consul")?;
    match digits.len() {
        8 => Some(Ipv4Addr::from_bits(u32::from_str_radix(digits, 16).ok()?).into()),
        32 => Some(Ipv6Addr::from_bits(u128::from_str_radix(digits, 16).ok()?).into()),
        _ => None,
    }
}

/// Removes the default datacenter, and converts the form of RFC 2782: `_NAME._TAG[.service].consul`, where the tags
/// `tcp` and `udp` mean any tag.
pub fn normalize(name: &str) -> Cow<'_, str> {
    let Some(full) = name.strip_suffix(".consul") else { return name.into() };
    if full == "dc1" {
        return "consul".into();
    }
    let rest = full.strip_suffix(".dc1").unwrap_or(full);
    let Some(service) = rest.strip_prefix('_') else {
        return if rest == full { name.into() } else { format!("{rest}.consul").into() };
    };
    match service.strip_suffix(".service").unwrap_or(service).split_once("._") {
        Some((service, "tcp" | "udp")) => format!("{service}.service.consul").into(),
        Some((service, tag)) => format!("{tag}.{service}.service.consul").into(),
        // Resolvers ask for each parent of a name, and NXDOMAIN would end their search (RFC 9156).
        None => "service.consul".into(),
    }
}
