//! The messages for tracked connections. The numbers are from the kernel's `linux/netfilter/nfnetlink_conntrack.h`.

use crate::encode::{DUMP, NESTED, attribute, message, nested};
use std::net::IpAddr;

const GET: u16 = 0x101;
const DELETE: u16 = 0x102;
const ALL_FAMILIES: [u8; 4] = [0; 4];
const IPV4_AND_IPV6: [u8; 2] = [2, 10];
/// Paths of nested attributes. Addresses have one for IPv4, and one for IPv6.
const ORIGINAL: &[u16] = &[1];
const ORIGINAL_DESTINATION: [&[u16]; 2] = [&[1, 1, 2], &[1, 1, 4]];
const REPLY_SOURCE: [&[u16]; 2] = [&[2, 1, 1], &[2, 1, 3]];
const PROTOCOL: &[u16] = &[1, 2, 1];
const PORT: &[u16] = &[1, 2, 3];
const TCP_STATE: &[u16] = &[4, 1, 1];
const FILTER: u16 = 25;
/// The filter compares the protocol of the original direction.
const BY_PROTOCOL: u32 = 1 << 3;
const ESTABLISHED: &[u8] = &[3];

pub struct Flow<'a> {
    /// Before and after NAT.
    pub destination: IpAddr,
    pub target: IpAddr,
    pub port: u16,
    pub protocol: u8,
    pub is_open_tcp: bool,
    family: u8,
    original: &'a [u8],
}

pub fn query() -> Vec<u8> {
    message(GET, DUMP, ALL_FAMILIES, &[])
}

/// A busy host tracks hundreds of thousands of TCP connections. Kernels before 5.8 ignore the filter, which needs a family.
pub fn queries_of_protocol(protocol: u8) -> [Vec<u8>; 2] {
    let attributes = [
        nested(1, &[nested(2, &[attribute(1, &[protocol])])]),
        nested(FILTER, &[attribute(1, &BY_PROTOCOL.to_ne_bytes())]),
    ];
    IPV4_AND_IPV6.map(|family| message(GET, DUMP, [family, 0, 0, 0], &attributes))
}

impl<'a> Flow<'a> {
    /// From the body of a response to [`query`].
    pub(crate) fn parse(body: &'a [u8]) -> Option<Self> {
        let (&[family, _, _, _], attributes) = body.split_first_chunk()?;
        let at = |path: &[u16]| path.iter().try_fold(attributes, |all, kind| find(all, *kind));
        let address = |[v4, v6]: [&[u16]; 2]| match at(v4) {
            Some(bytes) => Some(IpAddr::from(*bytes.first_chunk::<4>()?)),
            None => Some(IpAddr::from(*at(v6)?.first_chunk::<16>()?)),
        };
        Some(Self {
            destination: address(ORIGINAL_DESTINATION)?,
            target: address(REPLY_SOURCE)?,
            port: u16::from_be_bytes(*at(PORT)?.first_chunk()?),
            protocol: *at(PROTOCOL)?.first()?,
            is_open_tcp: at(TCP_STATE) == Some(ESTABLISHED),
            family,
            original: at(ORIGINAL)?,
        })
    }

    pub(crate) fn removal(&self) -> Vec<u8> {
        message(DELETE, 0, [self.family, 0, 0, 0], &[nested(1, &[self.original.to_vec()])])
    }
}

pub(crate) fn find(attributes: &[u8], kind: u16) -> Option<&[u8]> {
    split(attributes).find(|(found, _)| *found == kind).map(|(_, value)| value)
}

/// The kind and the value of each attribute.
pub(crate) fn split(mut attributes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let &[l0, l1, k0, k1] = attributes.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([l0, l1]));
        let value = attributes.get(4..length)?;
        attributes = attributes.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((u16::from_ne_bytes([k0, k1]) & !NESTED, value))
    })
}
