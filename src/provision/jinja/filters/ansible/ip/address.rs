use crate::python;
use mesoform_value::{BigInt, Value};
use num_traits::ToPrimitive;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// IANA's special-purpose blocks that are not globally reachable, as netaddr 1.3 has them.
const NOT_GLOBAL: &str = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 \
    192.0.0.0/24 192.0.2.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 \
    ::/127 ::ffff:0:0/96 64:ff9b:1::/48 100::/64 2001::/23 2001:db8::/32 2002::/16 fc00::/7 fe80::/10";
/// The exceptions within these blocks.
const GLOBAL: &str =
    "192.0.0.9 192.0.0.10 2001:1::1 2001:1::2 2001:3::/32 2001:4:112::/48 2001:20::/27";

/// An IP address in its network.
#[derive(Debug, Clone, Copy)]
pub struct Address {
    pub ip: u128,
    /// 32 or 128 bits.
    pub width: u32,
    /// The length of the prefix, if one was written.
    pub length: Option<u32>,
}

impl Address {
    /// Reads an address with an optional length, netmask or hostmask.
    pub fn read(text: &str) -> Option<Self> {
        let plain = |text: &str| {
            Some(match text.parse().ok()? {
                IpAddr::V4(ip) => Self::of_number(ip.to_bits().into()),
                IpAddr::V6(ip) => Self { ip: ip.to_bits(), width: 128, length: None },
            })
        };
        let Some((ip, prefix)) = text.split_once('/') else { return plain(text) };
        let address = plain(ip)?;
        let length = match plain(prefix) {
            Some(mask) if mask.width == address.width => mask.length_of_mask()?,
            _ => integer(prefix)?.to_u32()?,
        };
        (length <= address.width).then(|| address.with_length(length))
    }

    /// Reads `3232235777` or `3232235777/24`.
    pub fn read_number(text: &str) -> Option<Self> {
        let Some((ip, prefix)) = text.split_once('/') else {
            return text.parse().ok().filter(|_| !text.starts_with('+')).map(Self::of_number);
        };
        let address = Self::of_number(integer(ip)?.to_u128()?);
        match integer(prefix)?.to_u32()? {
            length @ ..=32 => Some(address.with_length(length)),
            length @ 33..=128 => Some(Self { width: 128, ..address }.with_length(length)),
            _ => None,
        }
    }

    /// An IPv4 address, if the number is small enough.
    pub fn of_number(ip: u128) -> Self {
        Self { ip, width: if ip >> 32 == 0 { 32 } else { 128 }, length: None }
    }

    pub fn at(self, ip: u128) -> Self {
        Self { ip, ..self }
    }

    pub fn with_length(self, length: u32) -> Self {
        Self { length: Some(length), ..self }
    }

    pub fn version(self) -> i64 {
        if self.width == 32 { 4 } else { 6 }
    }

    pub fn prefix(self) -> u32 {
        self.length.unwrap_or(self.width)
    }

    fn all_bits(self) -> u128 {
        u128::MAX >> (128 - self.width)
    }

    pub fn hostmask(self) -> u128 {
        self.all_bits().checked_shr(self.prefix()).unwrap_or(0)
    }

    pub fn netmask(self) -> u128 {
        self.all_bits() ^ self.hostmask()
    }

    /// The length of the prefix, if this address is a netmask or hostmask.
    pub fn length_of_mask(self) -> Option<u32> {
        let ones = self.ip.count_ones();
        let as_netmask = (self.with_length(ones).netmask() == self.ip).then_some(ones);
        as_netmask.or((self.ip.trailing_ones() == ones).then_some(self.width - ones))
    }

    pub fn network(self) -> Self {
        self.at(self.ip & self.netmask())
    }

    pub fn size(self) -> BigInt {
        BigInt::from(self.hostmask()) + 1
    }

    /// The address with this index in the network. Negative numbers count from the end.
    pub fn nth(self, index: BigInt) -> Option<Self> {
        let index = index.to_u128().or_else(|| (index + self.size()).to_u128())?;
        (index <= self.hostmask()).then(|| self.at(self.network().ip + index))
    }

    pub fn is_within(self, net: Self) -> bool {
        self.width == net.width
            && self.prefix() >= net.prefix()
            && self.ip & net.netmask() == net.network().ip
    }

    /// `networks` are separated by spaces.
    pub fn is_in(self, networks: &str) -> bool {
        networks.split(' ').filter_map(Self::read).any(|net| self.is_within(net))
    }

    pub fn is_global(self) -> bool {
        !self.is_in(NOT_GLOBAL) || self.is_in(GLOBAL)
    }

    /// The address alone, as `inet_ntop` writes it.
    pub fn text(self) -> String {
        match u32::try_from(self.ip) {
            Ok(ip) if self.width == 32 => Ipv4Addr::from(ip).to_string(),
            Ok(ip @ 0x1_0000..) => format!("::{}", Ipv4Addr::from(ip)),
            _ => Ipv6Addr::from(self.ip).to_string(),
        }
    }

    pub fn cidr(self) -> Value {
        format!("{}/{}", self.text(), self.prefix()).into()
    }
}

pub fn integer(text: &str) -> Option<BigInt> {
    python::to_int(&text.into()).ok()
}
