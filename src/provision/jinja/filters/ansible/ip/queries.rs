//! The queries of `ipaddr`. One that does not apply to an address returns none or false, as in the original.

use super::address::{Address, integer};
use mesoform_value::{Error, Result, Value};

const MULTICAST: &str = "224.0.0.0/4 ff00::/8";
/// The prefix `::ffff:0:0` of IPv4 addresses within IPv6.
const MAPPED: u128 = 0xffff << 32;

fn when(holds: bool, value: impl Into<Value>) -> Value {
    holds.then_some(value).into()
}

/// `input` is the text of the address, which queries such as `private` return unchanged.
pub fn answer(address: Address, input: &Value, query: &str) -> Result<Value> {
    let (hosts, network, alone) =
        (address.hostmask(), address.network(), address.with_length(address.width));
    let (is_first, last) = (address.ip == network.ip, address.at(address.ip | hosts));
    // Networks of one or two addresses have no address of their own, and none for broadcasts.
    let is_host = !is_first || hosts <= 1;
    let (is_v6, suffix) = (
        address.width == 128,
        address.length.map(|length| format!("/{length}")).unwrap_or_default(),
    );
    let itself = |holds: bool| when(holds, input.clone());
    let with_mask =
        |address: Address, mask| format!("{} {}", address.text(), address.at(mask).text());
    Ok(match query {
        "" => (address.text() + &suffix).into(),
        "address" | "ip" => when(is_host || is_v6, address.text()),
        "address/prefix" | "gateway" | "gw" | "host/prefix" | "hostnet" | "router" => {
            if hosts > 1 && (is_first || address.ip == last.ip) {
                false.into()
            } else {
                address.cidr()
            }
        }
        "bool" => true.into(),
        "broadcast" => when(hosts > 1, last.text()),
        "cidr" => address.cidr(),
        "first_usable" | "last_usable" | "next_usable" | "previous_usable" | "range_usable"
        | "peer" => usable(address, query)?,
        "host" => when(is_host, address.cidr()),
        "hostmask" | "wildcard" => address.at(hosts).text().into(),
        "int" if suffix.is_empty() => address.ip.into(),
        "int" => format!("{}{suffix}", address.ip).into(),
        "ip/prefix" => when(is_host && hosts > 0, address.cidr()),
        "ip_netmask" => when(is_host && hosts > 0, with_mask(address, address.netmask())),
        "ipv4" | "v4" if is_v6 => match address.is_in("::/96 ::ffff:0:0/96") {
            true => {
                Address::of_number(address.ip & !MAPPED).with_length(address.prefix() - 96).cidr()
            }
            false => false.into(),
        },
        "ipv6" | "v6" if !is_v6 => {
            Address::of_number(address.ip | MAPPED).with_length(address.prefix() + 96).cidr()
        }
        "wrap" if is_v6 => format!("[{}]{suffix}", address.text()).into(),
        "ipv4" | "ipv6" | "v4" | "v6" | "wrap" => input.clone(),
        "link-local" => itself(alone.is_in("169.254.0.0/16 fe80::/10")),
        "lo" | "loopback" => itself(alone.is_in("127.0.0.0/8 ::1")),
        "multicast" => itself(address.is_in(MULTICAST)),
        "net" => when(is_first && hosts > 0, address.cidr()),
        "netmask" => address.at(address.netmask()).text().into(),
        "network" | "network_id" => network.text().into(),
        "network/prefix" | "subnet" => network.cidr(),
        "network_netmask" => with_mask(network, address.netmask()).into(),
        "network_wildcard" => with_mask(network, hosts).into(),
        "prefix" => address.prefix().into(),
        "private" => itself(!alone.is_global()),
        "public" => {
            itself(alone.is_global() && !alone.is_in(MULTICAST) && alone.length_of_mask().is_none())
        }
        "revdns" => reverse_name(address).into(),
        "size" => address.size().into(),
        "size_usable" => if hosts > 1 { hosts - 1 } else { hosts * 2 }.into(),
        "type" => if is_first && hosts > 0 { "network" } else { "address" }.into(),
        "unicast" => itself(!address.is_in(MULTICAST)),
        "version" => address.version().into(),
        _ => match (integer(query), Address::read(query)) {
            (Some(_), _) if hosts == 0 => (address.text() + &suffix).into(),
            (Some(index), _) => address.nth(index).map_or(false.into(), Address::cidr),
            (_, Some(net)) => itself(address.is_within(net)),
            _ => return Err(Error::unsupported(format!("unknown filter type: {query}"))),
        },
    })
}

/// The answers of Ansible 2.7, where they differ.
pub fn legacy_answer(address: Address, input: &Value, query: &str) -> Result<Value> {
    const DOCUMENTATION: &str = "192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 2001:db8::/32";
    let is_first = address.ip == address.network().ip;
    Ok(match (query, address.hostmask()) {
        ("network", 0) => Value::None,
        ("address" | "ip", 2..) | ("host", 1) if is_first => Value::None,
        ("address/prefix" | "gateway" | "gw" | "host/prefix", _) => when(!is_first, address.cidr()),
        ("private", _) if address.is_in("127.0.0.0/8 ::1") => Value::None,
        ("private" | "public", _) if address.is_in(DOCUMENTATION) => {
            when(query == "public", input.clone())
        }
        _ => answer(address, input, query)?,
    })
}

fn usable(address: Address, query: &str) -> Result<Value> {
    if address.length.is_none() {
        return Err(Error::failed("Not a network address"));
    }
    let (ip, hosts) = (address.ip, address.hostmask());
    let reserved = u128::from(hosts > 1);
    let (first, last) = (address.network().ip + reserved, (ip | hosts) - reserved);
    let text = |ip| Address::of_number(ip).text();
    let neighbour = |step| match ip.checked_add_signed(step) {
        Some(ip) => Ok(when((first..=last).contains(&ip), text(ip))),
        None => Err(Error::failed("there is no such address")),
    };
    match query {
        "peer" if matches!(hosts, 1 | 3) && (first..=last).contains(&ip) => {
            Ok(text(ip ^ hosts).into())
        }
        "peer" => Err(Error::failed("only a host of a point-to-point network has a peer")),
        _ if hosts == 0 => Ok(Value::None),
        "first_usable" => Ok(text(first).into()),
        "last_usable" => Ok(text(last).into()),
        "next_usable" => neighbour(1),
        "previous_usable" => neighbour(-1),
        _ => Ok(format!("{}-{}", text(first), text(last)).into()),
    }
}

fn reverse_name(address: Address) -> String {
    match address.width {
        32 => format!("{}.in-addr.arpa.", address.at(address.ip.swap_bytes() >> 96).text()),
        _ => {
            format!("{:032x}", address.ip)
                .chars()
                .rev()
                .flat_map(|digit| [digit, '.'])
                .collect::<String>()
                + "ip6.arpa."
        }
    }
}
