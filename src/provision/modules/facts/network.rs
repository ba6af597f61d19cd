use super::{Facts, file_text};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::sys::socket::SockaddrStorage;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::Path;

/// A line of `/proc/net/route`.
struct Route {
    interface: String,
    destination: Ipv4Addr,
    gateway: Ipv4Addr,
    mask: Ipv4Addr,
    metric: u32,
}

/// An IPv4 address of an interface, and its netmask.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Ipv4Entry {
    address: Ipv4Addr,
    mask: Ipv4Addr,
}

impl Ipv4Entry {
    fn network(self) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.address.to_bits() & self.mask.to_bits())
    }

    /// Whether another address is in the same network.
    fn is_same_subnet(self, other: Ipv4Addr) -> bool {
        Self { address: other, ..self }.network() == self.network()
    }
}

/// The interfaces with their addresses, the default addresses, the DNS settings and the names of the host.
pub fn facts() -> Facts {
    let routes = routes(&file_text("/proc/net/route"));
    let addresses = ipv4_addresses();
    let ipv6 = ipv6_addresses(&file_text("/proc/net/if_inet6"));
    let mut names: Vec<String> = std::fs::read_dir("/sys/class/net")
        .map(|entries| entries.flatten().filter_map(|e| e.file_name().into_string().ok()).collect())
        .unwrap_or_default();
    names.sort();
    let mut facts = Facts::new();
    let mut by_interface: BTreeMap<String, Vec<Ipv4Entry>> = BTreeMap::new();
    for (name, ipv4) in &addresses {
        by_interface.entry(name.clone()).or_default().push(*ipv4);
    }
    for name in &names {
        let ipv4 = by_interface.get(name).cloned().unwrap_or_default();
        let folder = Path::new("/sys/class/net").join(name);
        let ipv6 = ipv6.get(name).map_or(&[][..], Vec::as_slice);
        let fact = interface_fact(name, &folder, &ipv4, ipv6);
        facts.insert(name.replace(['-', '.', ':'], "_"), fact);
    }
    let all_ipv4: Vec<String> = addresses
        .iter()
        .filter(|(_, ipv4)| !ipv4.address.is_loopback())
        .map(|(_, ipv4)| ipv4.address.to_string())
        .collect();
    let all_ipv6: Vec<String> = ipv6
        .values()
        .flatten()
        .filter(|ipv6| !ipv6.address.is_loopback())
        .map(|ipv6| ipv6.address.to_string())
        .collect();
    // All addresses of a loopback network are local.
    let networks = addresses.iter().map(|(_, ipv4)| ipv4).filter(|ipv4| ipv4.address.is_loopback());
    let networks =
        networks.map(|ipv4| format!("{}/{}", ipv4.network(), ipv4.mask.to_bits().count_ones()));
    let local_ipv4: Vec<String> =
        networks.chain(addresses.iter().map(|(_, ipv4)| ipv4.address.to_string())).collect();
    let local_ipv6: Vec<String> =
        ipv6.values().flatten().map(|ipv6| ipv6.address.to_string()).collect();
    facts.insert("locally_reachable_ips".into(), json!({ "ipv4": local_ipv4, "ipv6": local_ipv6 }));
    facts.insert("interfaces".into(), json!(names));
    facts.insert("all_ipv4_addresses".into(), json!(all_ipv4));
    facts.insert("all_ipv6_addresses".into(), json!(all_ipv6));
    facts.insert("default_ipv4".into(), default_ipv4(&routes, &by_interface));
    facts.insert("default_ipv6".into(), default_ipv6(&file_text("/proc/net/ipv6_route"), &ipv6));
    facts.insert("dns".into(), dns());
    let node = mesoform_platform::host_name();
    let full = fqdn(&node);
    facts.insert("hostname".into(), node.split('.').next().unwrap_or_default().into());
    facts.insert("domain".into(), full.split_once('.').map_or("", |(_, domain)| domain).into());
    facts.insert("nodename".into(), node.into());
    facts.insert("fqdn".into(), full.into());
    facts
}

fn routes(table: &str) -> Vec<Route> {
    // The kernel writes `0100000A` for 10.0.0.1.
    let address =
        |hex: &str| Some(Ipv4Addr::from(u32::from_str_radix(hex, 16).ok()?.to_le_bytes()));
    let route = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        Some(Route {
            interface: (*fields.first()?).to_owned(),
            destination: address(fields.get(1)?)?,
            gateway: address(fields.get(2)?)?,
            metric: fields.get(6)?.parse().ok()?,
            mask: address(fields.get(7)?)?,
        })
    };
    table.lines().skip(1).filter_map(route).collect()
}

/// The IPv4 addresses of this machine, with the names of their interfaces. The kernel returns the primary address of an
/// interface first, and then the secondary ones, such as the virtual addresses of keepalived.
fn ipv4_addresses() -> Vec<(String, Ipv4Entry)> {
    let ipv4 = |address: Option<SockaddrStorage>| Some(address?.as_sockaddr_in()?.ip());
    let entry = |found: InterfaceAddress| {
        // An address can have a label: `eth0:1`.
        let interface = found.interface_name.split(':').next()?.to_owned();
        Some((interface, Ipv4Entry { address: ipv4(found.address)?, mask: ipv4(found.netmask)? }))
    };
    getifaddrs().into_iter().flatten().filter_map(entry).collect()
}

/// A line of `/proc/net/if_inet6`.
struct Ipv6Entry {
    address: Ipv6Addr,
    prefix: u32,
    scope: &'static str,
    /// Whether the address can be the default: it is not temporary, deprecated or tentative.
    is_usable: bool,
}

/// `IFA_F_TEMPORARY`, `IFA_F_DADFAILED`, `IFA_F_DEPRECATED` and `IFA_F_TENTATIVE` of the kernel.
const UNUSABLE_FLAGS: u32 = 0x01 | 0x08 | 0x20 | 0x40;

/// Parses `/proc/net/if_inet6`. Returns the addresses by interface name.
fn ipv6_addresses(table: &str) -> BTreeMap<String, Vec<Ipv6Entry>> {
    let mut found: BTreeMap<String, Vec<Ipv6Entry>> = BTreeMap::new();
    for line in table.lines() {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [address, _, prefix, scope, flags, name] = fields[..] else { continue };
        let Ok(bits) = u128::from_str_radix(address, 16) else { continue };
        let scope = match scope {
            "10" => "host",
            "20" => "link",
            _ => "global",
        };
        let prefix = u32::from_str_radix(prefix, 16).unwrap_or(128);
        let flags = u32::from_str_radix(flags, 16).unwrap_or(0);
        let is_usable = flags & UNUSABLE_FLAGS == 0;
        let address = Ipv6Addr::from_bits(bits);
        let entry = Ipv6Entry { address, prefix, scope, is_usable };
        found.entry(name.to_owned()).or_default().push(entry);
    }
    found
}

fn ipv4_fact(ipv4: Ipv4Entry) -> Value {
    let Ipv4Entry { address, mask } = ipv4;
    let network = ipv4.network();
    let broadcast = match address.is_loopback() {
        true => String::new(),
        false => Ipv4Addr::from_bits(network.to_bits() | !mask.to_bits()).to_string(),
    };
    json!({
        "address": address.to_string(),
        "broadcast": broadcast,
        "netmask": mask.to_string(),
        "network": network.to_string(),
        "prefix": mask.to_bits().count_ones().to_string(),
    })
}

fn ipv6_fact(ipv6: &Ipv6Entry) -> Value {
    json!({
        "address": ipv6.address.to_string(),
        "prefix": ipv6.prefix.to_string(),
        "scope": ipv6.scope,
    })
}

/// `IFF_PROMISC` of the kernel.
const PROMISCUOUS: u32 = 0x100;

/// The fact about an interface. `folder` is its folder in `/sys/class/net`.
fn interface_fact(name: &str, folder: &Path, ipv4: &[Ipv4Entry], ipv6: &[Ipv6Entry]) -> Value {
    let mut fact = Map::new();
    fact.insert("device".into(), name.into());
    fact.insert("active".into(), (file_text(folder.join("operstate")) != "down").into());
    fact.insert("mtu".into(), file_text(folder.join("mtu")).parse::<u32>().unwrap_or(0).into());
    fact.insert("type".into(), interface_type(folder).into());
    let flags = u32::from_str_radix(file_text(folder.join("flags")).trim_start_matches("0x"), 16);
    fact.insert("promisc".into(), flags.is_ok_and(|flags| flags & PROMISCUOUS != 0).into());
    if let Ok(speed) = file_text(folder.join("speed")).parse::<i64>() {
        fact.insert("speed".into(), speed.into());
    }
    for (name, link) in [("pciid", "device"), ("module", "device/driver/module")] {
        let target = std::fs::read_link(folder.join(link)).unwrap_or_default();
        fact.extend(target.file_name().map(|it| (name.to_owned(), it.to_string_lossy().into())));
    }
    if let Ok(ports) = std::fs::read_dir(folder.join("brif")) {
        let ports = ports.flatten().map(|port| port.file_name().to_string_lossy().into_owned());
        fact.insert("interfaces".into(), ports.collect());
    }
    if name != "lo" {
        fact.insert("macaddress".into(), file_text(folder.join("address")).into());
    }
    if let Some((main, others)) = ipv4.split_first() {
        fact.insert("ipv4".into(), ipv4_fact(*main));
        if !others.is_empty() {
            let others: Vec<Value> = others.iter().map(|other| ipv4_fact(*other)).collect();
            fact.insert("ipv4_secondaries".into(), others.into());
        }
    }
    if !ipv6.is_empty() {
        fact.insert("ipv6".into(), ipv6.iter().map(ipv6_fact).collect());
    }
    fact.into()
}

/// The type of an interface. `folder` is its folder in `/sys/class/net`, in which the file `type`
/// contains the number of the hardware type.
fn interface_type(folder: &Path) -> &'static str {
    match file_text(folder.join("type")).as_str() {
        "772" => "loopback",
        _ if folder.join("bridge").exists() => "bridge",
        _ if folder.join("bonding").exists() => "bonding",
        "1" => "ether",
        _ => "unknown",
    }
}

/// The source address of the default IPv4 route.
fn default_ipv4(routes: &[Route], by_interface: &BTreeMap<String, Vec<Ipv4Entry>>) -> Value {
    let defaults = routes
        .iter()
        .filter(|route| route.destination.is_unspecified() && route.mask.is_unspecified());
    let Some(route) = defaults.min_by_key(|route| route.metric) else { return json!({}) };
    let ipv4 = by_interface.get(&route.interface).cloned().unwrap_or_default();
    let in_network_of_gateway = ipv4.iter().find(|ipv4| ipv4.is_same_subnet(route.gateway));
    let Some(source) = in_network_of_gateway.or(ipv4.first()) else { return json!({}) };
    let mut fact = ipv4_fact(*source);
    fact["gateway"] = route.gateway.to_string().into();
    fact["alias"] = route.interface.clone().into();
    add_interface(&mut fact, &route.interface);
    fact
}

/// The source address of the default IPv6 route. `routes` is the text of `/proc/net/ipv6_route`.
fn default_ipv6(routes: &str, by_interface: &BTreeMap<String, Vec<Ipv6Entry>>) -> Value {
    let routes = routes.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        // Only routes with the prefix length `00` can be default routes.
        let [network, "00", _, _, gateway, metric, _, _, _, interface] = fields[..] else {
            return None;
        };
        let address = |hex: &str| u128::from_str_radix(hex, 16).ok().map(Ipv6Addr::from_bits);
        // The kernel has a route through `lo` for networks that it cannot reach.
        let is_default = address(network)?.is_unspecified() && interface != "lo";
        let metric = u32::from_str_radix(metric, 16).ok()?;
        is_default.then_some((metric, address(gateway)?, interface))
    });
    let Some((_, gateway, interface)) = routes.min_by_key(|(metric, ..)| *metric) else {
        return json!({});
    };
    let candidates =
        by_interface.get(interface).into_iter().flatten().filter(|ipv6| ipv6.is_usable);
    // The kernel prefers public addresses, then unique local addresses, then link-local addresses.
    let rank = |ipv6: &&Ipv6Entry| (ipv6.scope != "global", ipv6.address.is_unique_local());
    let Some(source) = candidates.min_by_key(rank) else { return json!({}) };
    let mut fact = ipv6_fact(source);
    if !gateway.is_unspecified() {
        fact["gateway"] = gateway.to_string().into();
    }
    add_interface(&mut fact, interface);
    fact
}

/// Adds the properties of the interface to the fact about a default address.
fn add_interface(fact: &mut Value, interface: &str) {
    let folder = Path::new("/sys/class/net").join(interface);
    fact["interface"] = interface.into();
    fact["macaddress"] = file_text(folder.join("address")).into();
    fact["mtu"] = file_text(folder.join("mtu")).parse::<u32>().unwrap_or(0).into();
    fact["type"] = interface_type(&folder).into();
}

fn dns() -> Value {
    let mut dns = json!({});
    let mut servers = Vec::new();
    for line in file_text("/etc/resolv.conf").lines() {
        match &line.split_whitespace().collect::<Vec<_>>()[..] {
            ["nameserver", addresses @ ..] => {
                servers.extend(addresses.iter().map(|address| json!(address)));
                dns["nameservers"] = json!(servers);
            }
            ["domain", name, ..] => dns["domain"] = json!(name),
            [key @ ("search" | "sortlist"), words @ ..] => dns[*key] = json!(words),
            ["options", options @ ..] => {
                let option = |text: &&str| match text.split_once(':') {
                    Some((name, value)) => (name.to_owned(), json!(value)),
                    None => ((*text).to_owned(), json!(true)),
                };
                dns["options"] = Value::Object(options.iter().map(option).collect());
            }
            _ => {}
        }
    }
    dns
}

/// The host's name with its domain: the first name in its line of `/etc/hosts`.
fn fqdn(node: &str) -> String {
    if node.contains('.') {
        return node.to_owned();
    }
    let hosts = file_text("/etc/hosts");
    for line in hosts.lines().filter_map(|line| line.split('#').next()) {
        let names: Vec<&str> = line.split_whitespace().skip(1).collect();
        if names.contains(&node) {
            return names[0].to_owned();
        }
    }
    node.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_ipv4_is_the_first_address_in_the_subnet_of_the_gateway() {
        let table = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n\
            eth0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0\n\
            eth0\t0000000A\t00000000\t0001\t0\t0\t100\t00FFFFFF\t0\t0\t0\n";
        let (network_mask, host_mask) = (Ipv4Addr::new(255, 255, 255, 0), Ipv4Addr::BROADCAST);
        let entry = |last: u8, mask| Ipv4Entry { address: Ipv4Addr::new(10, 0, 0, last), mask };
        let addresses = vec![entry(3, host_mask), entry(7, network_mask), entry(5, network_mask)];
        let by_interface = BTreeMap::from([("eth0".to_owned(), addresses)]);
        let fact = default_ipv4(&routes(table), &by_interface);
        assert_eq!((&fact["address"], &fact["gateway"]), (&json!("10.0.0.7"), &json!("10.0.0.1")));
        assert_eq!((&fact["network"], &fact["prefix"]), (&json!("10.0.0.0"), &json!("24")));
        assert_eq!(fact["broadcast"], "10.0.0.255");
    }

    #[test]
    fn even_the_loopback_interface_is_inactive_if_its_state_is_down() {
        let folder = tempfile::tempdir().unwrap();
        for (state, is_active) in [("down\n", false), ("unknown\n", true)] {
            std::fs::write(folder.path().join("operstate"), state).unwrap();
            assert_eq!(interface_fact("lo", folder.path(), &[], &[])["active"], is_active);
        }
    }

    #[test]
    fn ipv4_addresses_include_localhost_with_its_interface_and_mask() {
        let (address, mask) = (Ipv4Addr::LOCALHOST, Ipv4Addr::new(255, 0, 0, 0));
        assert!(ipv4_addresses().contains(&("lo".to_owned(), Ipv4Entry { address, mask })));
    }

    #[test]
    fn default_ipv6_is_a_public_address_on_the_interface_of_the_default_route() {
        let addresses = "fe800000000000000000000000000007 02 40 20 80     eth9\n\
            fd000000000000000000000000000007 02 40 00 80     eth9\n\
            20010db8000000000000000000000abc 02 40 00 01     eth9\n\
            20010db8000000000000000000000007 02 40 00 80     eth9\n\
            20010db8000100000000000000000007 03 40 00 80     eth8\n";
        let zero = "0".repeat(32);
        let route = |gateway: &str, metric: &str, interface: &str| {
            format!(
                "{zero} 00 {zero} 00 {gateway} {metric} 00000001 00000000 00000003 {interface}\n"
            )
        };
        let gateway = "fe800000000000000000000000000001";
        let routes = [
            route(&zero, "00000001", "lo"),
            route(gateway, "00000800", "eth8"),
            route(gateway, "00000400", "eth9"),
        ];
        let by_interface = ipv6_addresses(addresses);
        let fact = default_ipv6(&routes.concat(), &by_interface);
        assert_eq!((&fact["address"], &fact["prefix"]), (&json!("2001:db8::7"), &json!("64")));
        assert_eq!((&fact["gateway"], &fact["interface"]), (&json!("fe80::1"), &json!("eth9")));
        assert_eq!(default_ipv6(&routes[0], &by_interface), json!({}));
    }
}
