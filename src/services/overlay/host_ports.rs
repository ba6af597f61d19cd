//! The rules that send connections to the ports of apps on other hosts through WireGuard. The sender changes the peer's
//! address to its gateway, and the receiver changes that back. So balancers, health checks and DNS need no change.

use crate::topology::{Encryption, Topology};
use crate::underlay::source_towards;
use Expression::{
    Accept, AtLeast, AtMost, DestinationPort, Drop, Equals, InSet, NotInSet, OriginalPort, Reject,
    Reset, SourcePort, Value,
};
use mesoform_nftables::matches::{
    self, TCP, UDP, has_destination_nat, has_protocol, interface, is_first_packet, is_from,
    is_stray_tcp, not, octets,
};
use mesoform_nftables::{Chain, Expression, Hook, Key, Meta, Set, Table};
use mesoform_subnets::{AppPorts, WIREGUARD_INTERFACE};
use std::net::IpAddr;

const PEERS: &str = "encrypted";
/// Engines translate their published ports at -100, and sources at 100. Firewalls filter at 0.
const BEFORE_ENGINES: i32 = -105;
const AFTER_ENGINES: i32 = -80;
const SOURCE_NAT: i32 = 91;
const BEFORE_FIREWALLS: i32 = -10;

type Rule = Vec<Expression>;

/// The expressions for one version of IP.
struct Family {
    key: Key,
    source: Rule,
    destination: Rule,
    source_nat: Expression,
    destination_nat: Expression,
}

impl Family {
    fn of(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(_) => Self {
                key: Key::Ipv4,
                source: then(&matches::is_ipv4(), [matches::SOURCE_V4]),
                destination: then(&matches::is_ipv4(), [matches::DESTINATION_V4]),
                source_nat: Expression::SourceNat,
                destination_nat: Expression::DestinationNat,
            },
            IpAddr::V6(_) => Self {
                key: Key::Ipv6,
                source: then(&matches::is_ipv6(), [matches::SOURCE_V6]),
                destination: then(&matches::is_ipv6(), [matches::DESTINATION_V6]),
                source_nat: Expression::SourceNat6,
                destination_nat: Expression::DestinationNat6,
            },
        }
    }
}

pub fn add_rules(table: &mut Table, topology: &Topology, encryption: &Encryption) {
    let (family, gateway) =
        (Family::of(topology.underlay.address), topology.gateway_of(topology.subnet));
    let elements = topology.encrypted_peers().map(|(_, peer)| octets(peer.address)).collect();
    table.sets.push(Set { name: PEERS, key: family.key, elements });
    let mut add = |name, kind, hook, priority, rules| {
        table.chains.push(Chain { name, kind, hook, priority, rules })
    };

    let sending = sender_rules(topology, encryption);
    // Other machines must not reach private ports by using this host as their gateway.
    let bridges = mesoform_endpoints::container_interfaces();
    let is_stranger = bridges.iter().flat_map(|name| not(interface(Meta::InputInterface, name)));
    let forwarding = [vec![is_stranger.chain([Accept]).collect()], sending.clone()].concat();
    add(
        "from-host",
        "nat",
        Hook::Output,
        BEFORE_ENGINES,
        [other_address_rules(topology), sending].concat(),
    );
    add("from-containers", "nat", Hook::Prerouting, BEFORE_ENGINES, forwarding);
    add(
        "from-tunnel",
        "nat",
        Hook::Prerouting,
        AFTER_ENGINES,
        receiver_rules(topology, encryption),
    );
    let mut sources = client_address_rules(topology, encryption);
    add("local-sources", "nat", Hook::Input, SOURCE_NAT, sources.clone());
    if gateway.is_ipv6() {
        let outgoing =
            [interface(Meta::OutputInterface, WIREGUARD_INTERFACE), matches::is_ipv6()].concat();
        sources.insert(0, then(&outgoing, [Value(octets(gateway)), family.source_nat]));
    }
    add("sources", "nat", Hook::Postrouting, SOURCE_NAT, sources);
    // Such packets miss their NAT, and would leave as plain text.
    let stray = [is_stray_tcp(), then(&family.destination, [InSet(PEERS)])].concat();
    let ports = [SourcePort, DestinationPort];
    let of_apps = ports
        .iter()
        .flat_map(|it| port_conditions(&encryption.own.app_ports, it))
        .filter(|(protocol, _)| *protocol == TCP);
    add(
        "stray-output",
        "filter",
        Hook::Output,
        BEFORE_FIREWALLS,
        of_apps.map(|(_, port)| [stray.clone(), port, vec![Drop]].concat()).collect(),
    );
    add("stray-forward", "filter", Hook::Forward, BEFORE_FIREWALLS, vec![then(&stray, [Drop])]);
    // A peer lacks its rules while it boots, or after its firewall has removed them.
    if encryption.refuses_plain {
        let local = [is_first_packet(), then(&family.source, [InSet(PEERS)])].concat();
        let published = [has_destination_nat(), local.clone()].concat();
        add(
            "plain-input",
            "filter",
            Hook::Input,
            BEFORE_FIREWALLS,
            refusals(&local, &encryption.own.app_ports),
        );
        add(
            "plain-forward",
            "filter",
            Hook::Forward,
            BEFORE_FIREWALLS,
            refusals(&published, &encryption.own.app_ports),
        );
    }
}

/// Only the first packet of a connection passes these rules.
fn sender_rules(topology: &Topology, encryption: &Encryption) -> Vec<Rule> {
    let mut rules =
        vec![then(&Family::of(topology.underlay.address).destination, [NotInSet(PEERS), Accept])];
    for (subnet, peer) in topology.encrypted_peers() {
        // The connections to a peer without a key fail.
        let ports = &peer.tunnel.as_ref().unwrap_or(&encryption.own).app_ports;
        for (_, port) in port_conditions(ports, &DestinationPort) {
            rules.push(
                [is_to(peer.address), port, translate_to(topology.gateway_of(*subnet))].concat(),
            );
        }
    }
    rules
}

/// A client that has looked up the peer's name then tries its next address.
fn other_address_rules(topology: &Topology) -> Vec<Rule> {
    let tunnels = topology.encrypted_peers().flat_map(|(_, peer)| &peer.tunnel);
    tunnels
        .flat_map(|it| {
            it.other_addresses.iter().flat_map(|address| refusals(&is_to(*address), &it.app_ports))
        })
        .collect()
}

/// For programs that listen only at the host's address. With UDP, the replies of all others would have a wrong source.
fn receiver_rules(topology: &Topology, encryption: &Encryption) -> Vec<Rule> {
    let behind_nat =
        || source_towards((encryption.peers.values().next()?.address, encryption.own.port).into());
    let Some(local) =
        topology.underlay.is_local.then_some(topology.underlay.address).or_else(behind_nat)
    else {
        return Vec::new();
    };
    let incoming = [
        interface(Meta::InputInterface, WIREGUARD_INTERFACE),
        is_to(topology.gateway_of(topology.subnet)),
    ]
    .concat();
    let ports = port_conditions(&encryption.own.app_ports, &DestinationPort)
        .filter(|(protocol, _)| *protocol == TCP);
    ports.map(|(_, port)| [incoming.clone(), port, translate_to(local)].concat()).collect()
}

/// Gives a TCP client the address of its host again, since apps admit clients and trust proxies by that.
fn client_address_rules(topology: &Topology, encryption: &Encryption) -> Vec<Rule> {
    let conditions = [
        interface(Meta::InputInterface, WIREGUARD_INTERFACE),
        has_destination_nat(),
        has_protocol(TCP),
    ];
    let mut rules = Vec::from(conditions.map(|it| then(&not(it), [Accept])));
    for (subnet, peer) in &encryption.peers {
        let clients = if peer.address.is_ipv4() {
            subnet.net().into()
        } else {
            topology.gateway_of(*subnet).into()
        };
        rules.push(then(
            &is_from(clients),
            [Value(octets(peer.address)), Family::of(peer.address).source_nat],
        ));
    }
    rules
}

fn refusals(condition: &[Expression], ports: &AppPorts) -> Vec<Rule> {
    let refuse = |(protocol, port): (u8, Rule)| {
        [condition, &port, &[if protocol == TCP { Reset } else { Reject }]].concat()
    };
    port_conditions(ports, &OriginalPort).map(refuse).collect()
}

/// The protocol and the condition for each range. `port` loads the port to compare.
fn port_conditions(ports: &AppPorts, port: &Expression) -> impl Iterator<Item = (u8, Rule)> {
    let ranges = ports.tcp.iter().map(|it| (TCP, it)).chain(ports.udp.iter().map(|it| (UDP, it)));
    ranges.map(|(protocol, (first, last))| {
        let is_within =
            [port.clone(), AtLeast(first.to_be_bytes().into()), AtMost(last.to_be_bytes().into())];
        (protocol, then(&has_protocol(protocol), is_within))
    })
}

fn is_to(address: IpAddr) -> Rule {
    then(&Family::of(address).destination, [Equals(octets(address))])
}

fn translate_to(address: IpAddr) -> Rule {
    vec![Value(octets(address)), Family::of(address).destination_nat]
}

fn then<const N: usize>(start: &[Expression], end: [Expression; N]) -> Rule {
    [start, &end].concat()
}
