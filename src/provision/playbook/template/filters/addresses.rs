//! Filters for IP addresses and networks, as in the collection `ansible.utils`.

use super::{Filter, list};
use crate::template::environment::Arguments;
use mesoform_modules::text_of;
use serde_json::{Value as Json, json};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub const FILTERS: &[(&str, Filter)] = &[
    ("ipaddr", |value, call_args| apply_query(&value, call_args, None)),
    ("ipmath", |value, call_args| {
        let address = Address::read(&value).ok_or("ipmath takes an address")?;
        let number = call_args.number(0, "amount").ok_or("ipmath takes a number")?;
        let sum = address
            .ip
            .checked_add_signed(number.into())
            .filter(|sum| *sum <= address.max_address());
        Ok(address.text(sum.ok_or("ipmath: there is no such address")?).into())
    }),
    ("ipsubnet", subnet),
    ("ipv4", |value, call_args| apply_query(&value, call_args, Some(32))),
    ("ipv6", |value, call_args| apply_query(&value, call_args, Some(128))),
    ("ipwrap", |value, _| {
        Ok(match Address::read(&value) {
            Some(address) if address.width == 128 => {
                let length = address.length.map(|length| format!("/{length}")).unwrap_or_default();
                format!("[{}]{length}", address.text(address.ip)).into()
            }
            _ => value,
        })
    }),
    ("nthhost", |value, call_args| {
        let address = Address::read(&value).ok_or("nthhost takes a network")?;
        let number = call_args.number(0, "query").ok_or("nthhost takes a number")?;
        Ok(address.nth(number).map_or(json!(false), |ip| address.text(ip).into()))
    }),
];

/// An IP address with an optional prefix length.
#[derive(Debug, Clone, Copy)]
struct Address {
    ip: u128,
    /// Address size in bits: 32 or 128.
    width: u32,
    length: Option<u32>,
}

impl Address {
    fn read(value: &Json) -> Option<Self> {
        let text = text_of(value);
        let (ip, length) = match text.trim().split_once('/') {
            Some((ip, length)) => (ip, Some(length)),
            None => (text.trim(), None),
        };
        let (ip, width) = match ip.parse().ok()? {
            IpAddr::V4(ip) => (u128::from(u32::from(ip)), 32),
            IpAddr::V6(ip) => (u128::from(ip), 128),
        };
        let length = match length {
            Some(length) => Some(length.parse().ok().or_else(|| length_of_mask(length))?),
            None => None,
        };
        length.is_none_or(|length| length <= width).then_some(Self { ip, width, length })
    }

    /// An address without a prefix length counts as a network with a single address.
    fn prefix_length(&self) -> u32 {
        self.length.unwrap_or(self.width)
    }

    /// The largest address of this IP version.
    fn max_address(&self) -> u128 {
        u128::MAX >> (128 - self.width)
    }

    fn host_mask(&self) -> u128 {
        self.max_address().checked_shr(self.prefix_length()).unwrap_or(0)
    }

    fn network(&self) -> u128 {
        self.ip & !self.host_mask()
    }

    fn broadcast(&self) -> u128 {
        self.ip | self.host_mask()
    }

    /// The number of addresses in the network. `None`: 2^128, which does not fit into the type.
    fn size(&self) -> Option<u128> {
        self.host_mask().checked_add(1)
    }

    fn is_single(&self) -> bool {
        self.host_mask() == 0
    }

    /// The address with this index in the network. Negative numbers count from the end.
    fn nth(&self, number: i64) -> Option<u128> {
        let number = i128::from(number);
        let ip = match number < 0 {
            true => self.broadcast().checked_add_signed(number + 1),
            false => self.network().checked_add_signed(number),
        };
        ip.filter(|ip| (self.network()..=self.broadcast()).contains(ip))
    }

    /// Networks with one or two addresses have no broadcast address, so all their addresses are usable.
    fn has_broadcast(&self) -> bool {
        self.host_mask() > 1
    }

    fn first_usable(&self) -> u128 {
        self.network() + u128::from(self.has_broadcast())
    }

    fn last_usable(&self) -> u128 {
        self.broadcast() - u128::from(self.has_broadcast())
    }

    fn text(&self, ip: u128) -> String {
        match u32::try_from(ip) {
            Ok(ip) if self.width == 32 => Ipv4Addr::from(ip).to_string(),
            _ => Ipv6Addr::from(ip).to_string(),
        }
    }

    fn with_length(&self, ip: u128) -> Json {
        format!("{}/{}", self.text(ip), self.prefix_length()).into()
    }

    fn is_within(&self, net: &Self) -> bool {
        self.width == net.width
            && (net.network()..=net.broadcast()).contains(&self.network())
            && self.broadcast() <= net.broadcast()
    }

    fn is_in(&self, networks: &[&str]) -> bool {
        networks.iter().filter_map(|net| Self::read(&json!(net))).any(|net| self.is_within(&net))
    }
}

/// The prefix length of a netmask such as `255.255.255.0`.
fn length_of_mask(mask: &str) -> Option<u32> {
    let mask = u32::from(mask.parse::<Ipv4Addr>().ok()?);
    (mask.leading_ones() + mask.trailing_zeros() >= 32).then_some(mask.leading_ones())
}

/// Applies a query to one value, or to all addresses of a list.
fn apply_query(value: &Json, call_args: &Arguments, width: Option<u32>) -> Result<Json, String> {
    let query = call_args.text(0, "query").unwrap_or_default();
    let one = |value: &Json| match Address::read(value) {
        Some(address) if width.is_none_or(|width| width == address.width) => {
            evaluate(&address, value, &query)
        }
        _ => Ok(json!(false)),
    };
    let Json::Array(items) = value else { return one(value) };
    let mut found = items.iter().map(one).collect::<Result<Vec<_>, _>>()?;
    found.retain(|item| !item.is_null() && *item != json!(false));
    Ok(found.into())
}

/// Evaluates a query such as `broadcast`. Returns null if the query does not apply to the address.
fn evaluate(address: &Address, value: &Json, query: &str) -> Result<Json, String> {
    const PRIVATE: &[&str] =
        &["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7", "fe80::/10"];
    const LOOPBACK: &[&str] = &["127.0.0.0/8", "::1"];
    const LINK_LOCAL: &[&str] = &["169.254.0.0/16", "fe80::/10"];
    const MULTICAST: &[&str] = &["224.0.0.0/4", "ff00::/8"];
    let is_single = address.is_single();
    let is_network = !is_single && address.ip == address.network();
    let when = |holds: bool, value: Json| if holds { value } else { Json::Null };
    let itself = |holds: bool| when(holds, value.clone());
    let text = |ip: u128| Json::String(address.text(ip));
    let usable = |value: Json| match address.length {
        None => Err("Not a network address".to_owned()),
        Some(_) => Ok(when(!is_single, value)),
    };
    Ok(match query {
        "" => value.clone(),
        "address" | "ip" => when(!is_network || !address.has_broadcast(), text(address.ip)),
        "bool" => json!(true),
        "broadcast" => when(address.has_broadcast(), text(address.broadcast())),
        "first_usable" => usable(text(address.first_usable()))?,
        "host" => when(!is_network, address.with_length(address.ip)),
        "host/prefix" | "address/prefix" | "ip/prefix" | "gateway" | "gw" => {
            when(!is_network && !is_single, address.with_length(address.ip))
        }
        "hostmask" | "wildcard" => text(address.host_mask()),
        "ipv4" | "v4" => itself(address.width == 32),
        "ipv6" | "v6" => itself(address.width == 128),
        "last_usable" => usable(text(address.last_usable()))?,
        "link-local" => itself(address.is_in(LINK_LOCAL)),
        "loopback" | "lo" => itself(address.is_in(LOOPBACK)),
        "multicast" => itself(address.is_in(MULTICAST)),
        "net" => itself(is_network),
        "netmask" => text(address.max_address() & !address.host_mask()),
        "network" => when(!is_single, text(address.network())),
        "network/prefix" | "subnet" | "cidr" => address.with_length(address.network()),
        "network_id" => text(address.network()),
        "prefix" => json!(address.prefix_length()),
        "private" => itself(address.is_in(PRIVATE)),
        "public" => {
            let others = [PRIVATE, LOOPBACK, LINK_LOCAL, MULTICAST];
            itself(!others.into_iter().any(|networks| address.is_in(networks)))
        }
        "range_usable" => {
            let range = [address.first_usable(), address.last_usable()].map(|ip| address.text(ip));
            usable(range.join("-").into())?
        }
        "size" => match address.size().map(u64::try_from) {
            Some(Ok(size)) => json!(size),
            Some(Err(_)) => json!(address.size().unwrap_or_default().to_string()),
            None => json!("340282366920938463463374607431768211456"),
        },
        "type" => json!(if is_network { "network" } else { "address" }),
        "version" => json!(if address.width == 32 { 4 } else { 6 }),
        query => match (query.parse::<i64>(), Address::read(&json!(query))) {
            (Ok(_), _) if is_single => value.clone(),
            (Ok(number), _) => address.nth(number).map_or(Json::Null, |ip| address.with_length(ip)),
            (_, Some(net)) => itself(address.is_within(&net)),
            _ => return Err(format!("ipaddr: unknown filter type: {query}")),
        },
    })
}

/// `ipsubnet(26)`: the number of such subnets, `ipsubnet(26, 0)`: the first of them.
fn subnet(value: Json, call_args: &Arguments) -> Result<Json, String> {
    let Some(address) = Address::read(&value) else { return Ok(json!(false)) };
    let Some(query) = call_args.text(0, "query") else { return Ok(value) };
    let length = query.parse::<u32>().ok().filter(|length| *length <= address.width);
    let length =
        length.ok_or_else(|| format!("ipsubnet takes the length of a prefix, not {query}"))?;
    let subnet = Address { length: Some(length), ..address };
    if address.is_single() {
        return Ok(subnet.with_length(subnet.network()));
    }
    let Some(extra_bits) = length.checked_sub(address.prefix_length()) else {
        return Ok(json!(false));
    };
    let count = 1u128.checked_shl(extra_bits).ok_or("ipsubnet: there are too many subnets")?;
    let Some(index) = list(call_args.get(1, "index")).first().and_then(Json::as_i64) else {
        return Ok(count.to_string().into());
    };
    let index = match u128::try_from(index) {
        Ok(index) => Some(index),
        Err(_) => count.checked_add_signed(index.into()),
    };
    let Some(index) = index.filter(|index| *index < count) else { return Ok(json!(false)) };
    // `size` overflows only for `::/0`, where the index is 0.
    Ok(subnet.with_length(address.network() + index * subnet.size().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::FILTERS;
    use crate::template::environment::Arguments;
    use serde_json::{Value, json};

    /// Expected values are from Ansible 2.7 with netaddr.
    #[test]
    fn address_filters_match_ansible() {
        let call = |name: &str, value: Value, args: Value| {
            let (_, filter) = FILTERS.iter().find(|(known, _)| *known == name).unwrap();
            let values = args.as_array().cloned().unwrap();
            filter(value, &Arguments { values, named: Default::default() }).unwrap()
        };
        let parts = [
            "address",
            "network",
            "netmask",
            "prefix",
            "broadcast",
            "subnet",
            "host",
            "net",
            "1",
            "-1",
        ];
        for (value, expected) in [
            (
                "192.168.1.5/24",
                json!([
                    "192.168.1.5",
                    "192.168.1.0",
                    "255.255.255.0",
                    24,
                    "192.168.1.255",
                    "192.168.1.0/24",
                    "192.168.1.5/24",
                    null,
                    "192.168.1.1/24",
                    "192.168.1.255/24",
                ]),
            ),
            (
                "10.0.0.1",
                json!([
                    "10.0.0.1",
                    null,
                    "255.255.255.255",
                    32,
                    null,
                    "10.0.0.1/32",
                    "10.0.0.1/32",
                    null,
                    "10.0.0.1",
                    "10.0.0.1",
                ]),
            ),
            (
                "10.0.0.0/31",
                json!([
                    "10.0.0.0",
                    "10.0.0.0",
                    "255.255.255.254",
                    31,
                    null,
                    "10.0.0.0/31",
                    null,
                    "10.0.0.0/31",
                    "10.0.0.1/31",
                    "10.0.0.1/31",
                ]),
            ),
            (
                "2001:db8::/32",
                json!([
                    null,
                    "2001:db8::",
                    "ffff:ffff::",
                    32,
                    "2001:db8:ffff:ffff:ffff:ffff:ffff:ffff",
                    "2001:db8::/32",
                    null,
                    "2001:db8::/32",
                    "2001:db8::1/32",
                    "2001:db8:ffff:ffff:ffff:ffff:ffff:ffff/32",
                ]),
            ),
        ] {
            let found: Value =
                parts.iter().map(|part| call("ipaddr", json!(value), json!([part]))).collect();
            assert_eq!(found, expected, "{value}");
        }
        for (name, value, args, expected) in [
            ("ipaddr", json!("bad"), json!([]), json!(false)),
            ("ipaddr", json!(["::1", "x", "10.0.0.1"]), json!([]), json!(["::1", "10.0.0.1"])),
            ("ipaddr", json!("10.0.0.1"), json!(["192.168.0.0/16"]), json!(null)),
            ("ipaddr", json!("2001:db8::/32"), json!(["public"]), json!("2001:db8::/32")),
            ("ipv6", json!(["::1", "10.0.0.1"]), json!([]), json!(["::1"])),
            ("ipv4", json!("10.0.0.1/8"), json!(["address"]), json!("10.0.0.1")),
            ("ipsubnet", json!("192.168.144.5/20"), json!([26]), json!("64")),
            ("ipsubnet", json!("192.168.144.0/20"), json!([26, -1]), json!("192.168.159.192/26")),
            ("ipsubnet", json!("192.168.144.5"), json!([20]), json!("192.168.144.0/20")),
            ("ipsubnet", json!("::/0"), json!([0, 0]), json!("::/0")),
            ("ipsubnet", json!("::/0"), json!([1, -1]), json!("8000::/1")),
            ("nthhost", json!("10.0.0.0/8"), json!([305]), json!("10.0.1.49")),
            ("nthhost", json!("10.0.0.0/8"), json!([-1]), json!("10.255.255.255")),
            ("ipmath", json!("192.168.1.5"), json!([5]), json!("192.168.1.10")),
            ("ipwrap", json!("::1"), json!([]), json!("[::1]")),
        ] {
            assert_eq!(
                call(name, value.clone(), args.clone()),
                expected,
                "{value} | {name}({args})"
            );
        }
    }
}
