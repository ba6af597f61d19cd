//! The messages for tracked connections. The numbers are from the kernel's `linux/netfilter/nfnetlink_conntrack.h`.

use crate::encode::{DUMP, NESTED, message, nested};
use crate::matches::UDP;
use std::net::Ipv4Addr;

const GET: u16 = 0x101;
const DELETE: u16 = 0x102;
const IPV4_HEADER: [u8; 4] = [2, 0, 0, 0];
/// Paths of nested attributes.
const ORIGINAL: &[u16] = &[1];
const ORIGINAL_DESTINATION: &[u16] = &[1, 1, 2];
const PROTOCOL: &[u16] = &[1, 2, 1];
const REPLY_SOURCE: &[u16] = &[2, 1, 1];

pub struct UdpFlow<'a> {
    /// Before and after NAT.
    pub destination: Ipv4Addr,
    pub target: Ipv4Addr,
    original: &'a [u8],
}

pub fn query() -> Vec<u8> {
    message(GET, DUMP, IPV4_HEADER, &[])
}

impl<'a> UdpFlow<'a> {
    /// From the body of a response to [`query`].
    pub fn parse(body: &'a [u8]) -> Option<Self> {
        let at = |path: &[u16]| {
            path.iter().try_fold(body.get(IPV4_HEADER.len()..)?, |all, kind| find(all, *kind))
        };
        let address = |path| <[u8; 4]>::try_from(at(path)?).ok().map(Ipv4Addr::from);
        (at(PROTOCOL)? == [UDP]).then_some(())?;
        Some(Self {
            destination: address(ORIGINAL_DESTINATION)?,
            target: address(REPLY_SOURCE)?,
            original: at(ORIGINAL)?,
        })
    }

    pub fn removal(&self) -> Vec<u8> {
        message(DELETE, 0, IPV4_HEADER, &[nested(1, &[self.original.to_vec()])])
    }
}

fn find(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let &[l0, l1, k0, k1] = attributes.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([l0, l1]));
        let value = attributes.get(4..length)?;
        if u16::from_ne_bytes([k0, k1]) & !NESTED == kind {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}
