//! The overlay network's own packet filter. `nft list table inet mesoform` shows it.

use crate::host_ports;
use crate::topology::{IPV6_GATEWAYS_PREFIX, Topology};
use Expression::{
    Accept, DestinationPort, Differs, Drop, Equals, InSet, LimitSegmentSize, Mask, Masquerade,
    NotInSet, SourceNat, TcpFlags, Value,
};
use mesoform_nftables::matches::{
    DESTINATION_V4 as DESTINATION, SOURCE_V4 as SOURCE, SOURCE_V6, TCP, UDP, has_protocol,
    interface, is_from, is_ipv4, is_ipv6, not, octets,
};
use mesoform_nftables::{Chain, Expression, Hook, Key, Meta, Set, Table};
use mesoform_subnets::{BRIDGE_INTERFACE, VXLAN_INTERFACE, WIREGUARD_INTERFACE};

pub const TABLE: &str = "mesoform";

/// The interfaces from which packets may be sent to addresses of containers. The engines' default bridges have the
/// containers that were started before the overlay network.
const TRUSTED_INTERFACES: [&str; 6] =
    [VXLAN_INTERFACE, WIREGUARD_INTERFACE, BRIDGE_INTERFACE, "lo", "docker0", "podman0"];

const PEERS: &str = "peers";

/// Before destination NAT, which gives packets for published ports the address of a container.
const BEFORE_NAT: i32 = -310;
/// Before the source NAT of container engines, at 100. Only the first NAT of a connection takes effect.
const BEFORE_ENGINES: i32 = 90;
const AFTER_ENGINES: i32 = 110;

/// `masquerades` is false for a kernel without the module `nft_masq`.
pub fn table(topology: &Topology, masquerades: bool) -> Table {
    let chain = |name, kind, hook, priority, rules| Chain { name, kind, hook, priority, rules };
    let input = Vec::from_iter(topology.has_vxlan().then(|| only_peers_send_vxlan(topology)));
    let sources = [VXLAN_INTERFACE, WIREGUARD_INTERFACE].map(|it| nat_rules(it, topology)).concat();
    let mut table = Table {
        name: TABLE,
        sets: vec![Set {
            name: PEERS,
            key: if topology.underlay.address.is_ipv4() { Key::Ipv4 } else { Key::Ipv6 },
            elements: topology.peers.values().copied().map(octets).collect(),
        }],
        chains: vec![
            chain("input", "filter", Hook::Input, 0, input),
            chain("prerouting", "filter", Hook::Prerouting, BEFORE_NAT, access_rules(topology)),
            chain("postrouting", "nat", Hook::Postrouting, BEFORE_ENGINES, sources),
        ],
    };
    if masquerades {
        let rules = vec![masquerade(topology)];
        table.chains.push(chain("outside", "nat", Hook::Postrouting, AFTER_ENGINES, rules));
    }
    if let Some(encryption) = &topology.encryption {
        let rules = [vec![limit_segments(topology)], leak_rules(topology)].concat();
        table.chains.push(chain("outgoing", "filter", Hook::Postrouting, 0, rules));
        host_ports::add_rules(&mut table, topology, encryption);
    }
    table
}

/// Takes effect only while the engine's own rule is missing, as after the reload of a firewall. Without NAT, no reply
/// could reach a container: see [`access_rules`].
fn masquerade(topology: &Topology) -> Vec<Expression> {
    [is_from(topology.subnet.net().into()), leaves_overlay(), vec![Masquerade]].concat()
}

fn leaves_overlay() -> Vec<Expression> {
    TRUSTED_INTERFACES.map(|name| not(interface(Meta::OutputInterface, name))).concat()
}

/// Older containers and the clients of host ports expect a larger MTU than the tunnel has.
fn limit_segments(topology: &Topology) -> Vec<Expression> {
    const SYN: u8 = 2;
    let headers = if topology.underlay.address.is_ipv4() { 40 } else { 60 };
    let size = u16::try_from(topology.wireguard_mtu().saturating_sub(headers)).unwrap_or(u16::MAX);
    let limit = vec![
        TcpFlags,
        Mask(vec![SYN]),
        Equals(vec![SYN]),
        Value(size.to_be_bytes().into()),
        LimitSegmentSize,
    ];
    [interface(Meta::OutputInterface, WIREGUARD_INTERFACE), has_protocol(TCP), limit].concat()
}

/// While the WireGuard interface is down or missing, its packets would take the default route.
fn leak_rules(topology: &Topology) -> Vec<Vec<Expression>> {
    let mut destinations = vec![[is_ipv4(), in_range(DESTINATION, Equals, topology)].concat()];
    let length = IPV6_GATEWAYS_PREFIX / 8;
    if let Some(prefix) = octets(topology.gateway_of(topology.subnet)).get(..length.into()) {
        let start_of_destination = Expression::Network { offset: 24, length: length.into() };
        destinations
            .push([is_ipv6(), vec![start_of_destination, Equals(prefix.to_vec())]].concat());
    }
    let drop = |destination| [destination, leaves_overlay(), vec![Drop]].concat();
    destinations.into_iter().map(drop).collect()
}

fn only_peers_send_vxlan(topology: &Topology) -> Vec<Expression> {
    let (family, source) = match topology.underlay.address.is_ipv4() {
        true => (is_ipv4(), SOURCE),
        false => (is_ipv6(), SOURCE_V6),
    };
    [family, is_vxlan(topology), vec![source, NotInSet(PEERS), Drop]].concat()
}

fn access_rules(topology: &Topology) -> Vec<Vec<Expression>> {
    let from = |name| interface(Meta::InputInterface, name);
    let mut rules = Vec::new();
    if topology.underlay.address.is_ipv4() {
        // After NAT, a container's own VXLAN packets would have the address of its host.
        let to_peer = vec![DESTINATION, InSet(PEERS), Drop];
        rules.push([from(BRIDGE_INTERFACE), is_ipv4(), is_vxlan(topology), to_peer].concat());
    }
    rules.extend(TRUSTED_INTERFACES.map(|name| [from(name), vec![Accept]].concat()));
    // Other machines of the hosts' network could otherwise use a host as their gateway to all containers.
    rules.push([is_ipv4(), in_range(DESTINATION, Equals, topology), vec![Drop]].concat());
    rules
}

/// Containers keep their source address, which their engine would replace. Other sources get the host's address in the
/// overlay network, so that replies take the same path, as the reverse path filter requires.
fn nat_rules(name: &str, topology: &Topology) -> Vec<Vec<Expression>> {
    let outgoing = [interface(Meta::OutputInterface, name), is_ipv4()].concat();
    let host = Value(topology.subnet.gateway().octets().to_vec());
    vec![
        [outgoing.clone(), in_range(SOURCE, Equals, topology), vec![SOURCE, SourceNat]].concat(),
        [outgoing, in_range(SOURCE, Differs, topology), vec![host, SourceNat]].concat(),
    ]
}

fn is_vxlan(topology: &Topology) -> Vec<Expression> {
    let port = Equals(topology.port.to_be_bytes().to_vec());
    [has_protocol(UDP), vec![DestinationPort, port]].concat()
}

fn in_range(
    address: Expression,
    compare: fn(Vec<u8>) -> Expression,
    topology: &Topology,
) -> Vec<Expression> {
    let range = topology.range.net();
    let (mask, start) = (range.netmask().octets(), range.network().octets());
    vec![address, Mask(mask.to_vec()), compare(start.to_vec())]
}
