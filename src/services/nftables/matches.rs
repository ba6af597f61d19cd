//! The usual conditions of rules.

use crate::Expression::{Direction, Equals, Mask, Network};
use crate::{Expression, Meta};
use ipnet::IpNet;
use std::net::IpAddr;

pub const TCP: u8 = 6;
pub const UDP: u8 = 17;
pub const SOURCE_V4: Expression = Network { offset: 12, length: 4 };
pub const DESTINATION_V4: Expression = Network { offset: 16, length: 4 };
pub const SOURCE_V6: Expression = Network { offset: 8, length: 16 };
pub const DESTINATION_V6: Expression = Network { offset: 24, length: 16 };

pub fn is_ipv4() -> Vec<Expression> {
    vec![Expression::Meta(Meta::Family), Equals(vec![2])]
}

pub fn is_ipv6() -> Vec<Expression> {
    vec![Expression::Meta(Meta::Family), Equals(vec![10])]
}

pub fn has_protocol(protocol: u8) -> Vec<Expression> {
    vec![Expression::Meta(Meta::Protocol), Equals(vec![protocol])]
}

pub fn is_reply() -> Vec<Expression> {
    vec![Direction, Equals(vec![1])]
}

pub fn has_destination_nat() -> Vec<Expression> {
    let bit = 32_u32.to_ne_bytes().to_vec();
    vec![Expression::Status, Mask(bit.clone()), Equals(bit)]
}

/// Matches until a packet of the connection has passed all tables.
pub fn is_first_packet() -> Vec<Expression> {
    let confirmed = 8_u32.to_ne_bytes().to_vec();
    vec![Expression::Status, Mask(confirmed), Equals(vec![0; 4])]
}

/// A packet from the middle of a TCP connection that the kernel does not know, or has forgotten.
pub fn is_stray_tcp() -> Vec<Expression> {
    let (invalid_or_new, syn_or_reset) = (9_u32.to_ne_bytes().to_vec(), vec![6]);
    let is_unknown = vec![Expression::State, Mask(invalid_or_new), Expression::Differs(vec![0; 4])];
    [is_unknown, has_protocol(TCP), vec![Expression::TcpFlags, Mask(syn_or_reset), Equals(vec![0])]]
        .concat()
}

/// For a condition with a single comparison.
pub fn not(condition: Vec<Expression>) -> Vec<Expression> {
    let negate = |it| if let Equals(value) = it { Expression::Differs(value) } else { it };
    condition.into_iter().map(negate).collect()
}

/// A `*` at the end of `name` stands for any text.
pub fn interface(direction: Meta, name: &str) -> Vec<Expression> {
    let prefix = name.trim_end_matches('*');
    let mut bytes = prefix.as_bytes().to_vec();
    if prefix == name {
        bytes.resize(nix::libc::IFNAMSIZ, 0);
    }
    vec![Expression::Meta(direction), Equals(bytes)]
}

pub fn is_from(network: IpNet) -> Vec<Expression> {
    let (family, source) = match network {
        IpNet::V4(_) => (is_ipv4(), SOURCE_V4),
        IpNet::V6(_) => (is_ipv6(), SOURCE_V6),
    };
    let (mask, start) = (octets(network.netmask()), octets(network.network()));
    [family, vec![source, Mask(mask), Equals(start)]].concat()
}

pub fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}
