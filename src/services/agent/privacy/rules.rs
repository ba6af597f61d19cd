//! The packet filter for private tasks. `nft list table inet mesoform-private` shows it. It only drops: a packet that
//! it accepts must still pass the tables of firewalls and engines.

use Expression::{Accept, DestinationPort, Drop, InSet, OriginalPort};
use ipnet::IpNet;
use mesoform_nftables::matches::{
    DESTINATION_V4, DESTINATION_V6, SOURCE_V4, SOURCE_V6, TCP, UDP, has_destination_nat,
    has_protocol, interface, is_from, is_ipv4, is_ipv6, is_reply, octets,
};
use mesoform_nftables::{Chain, Expression, Hook, Key, Meta, Set, Table};
use std::collections::BTreeSet;
use std::net::IpAddr;

pub const TABLE: &str = "mesoform-private";
/// Before firewalls, at 0, so that their answers do not tell which ports are in use.
const PRIORITY: i32 = -10;

pub struct Closed<'a> {
    pub ports: BTreeSet<u16>,
    /// Programs of the host keep these ports, even if a task claims them.
    pub spared: BTreeSet<u16>,
    pub containers: BTreeSet<IpAddr>,
    /// The clients that are served.
    pub hosts: BTreeSet<IpAddr>,
    pub networks: &'a [IpNet],
    pub interfaces: BTreeSet<String>,
}

pub fn table(closed: &Closed) -> Table {
    let rule = |condition: Vec<Expression>, end: &[Expression]| [&condition[..], end].concat();
    let interfaces = closed.interfaces.iter().map(String::as_str).chain(["lo"]);
    let interfaces = interfaces.map(|name| interface(Meta::InputInterface, name));
    let networks = closed.networks.iter().copied().map(is_from);
    let trusted = [is_reply()].into_iter().chain(interfaces).chain(networks);
    let mut trusted: Vec<_> = trusted.map(|condition| rule(condition, &[Accept])).collect();
    trusted.push(rule(is_ipv4(), &[SOURCE_V4, InSet("hosts4"), Accept]));
    trusted.push(rule(is_ipv6(), &[SOURCE_V6, InSet("hosts6"), Accept]));

    // For commands, containers in the host's network, and the engines' proxies.
    let local =
        [TCP, UDP].map(|it| rule(has_protocol(it), &[DestinationPort, InSet("local"), Drop]));
    // Without the protocol, `nft` cannot load its own listing of this rule, and so none of a saved ruleset.
    let published = |protocol| {
        let condition = [has_protocol(protocol), has_destination_nat()].concat();
        rule(condition, &[OriginalPort, InSet("published"), Drop])
    };
    let forwarded = [
        published(TCP),
        published(UDP),
        // A neighbour can use this host as its gateway to a container, and engines can publish at random ports.
        rule(is_ipv4(), &[DESTINATION_V4, InSet("containers4"), Drop]),
        rule(is_ipv6(), &[DESTINATION_V6, InSet("containers6"), Drop]),
    ];
    let chain = |name, hook, drops: &[Vec<Expression>]| {
        let rules = [&trusted[..], drops].concat();
        Chain { name, kind: "filter", hook, priority: PRIORITY, rules }
    };
    let sets = [
        addresses(["hosts4", "hosts6"], &closed.hosts),
        addresses(["containers4", "containers6"], &closed.containers),
        [ports("local", &(&closed.ports - &closed.spared)), ports("published", &closed.ports)],
    ];
    Table {
        name: TABLE,
        sets: sets.concat(),
        chains: vec![
            chain("input", Hook::Input, &local),
            chain("forward", Hook::Forward, &forwarded),
        ],
    }
}

fn addresses([v4, v6]: [&'static str; 2], all: &BTreeSet<IpAddr>) -> [Set; 2] {
    [(v4, Key::Ipv4), (v6, Key::Ipv6)].map(|(name, key)| {
        let of_family = all.iter().filter(|address| address.is_ipv4() == (key == Key::Ipv4));
        Set { name, key, elements: of_family.copied().map(octets).collect() }
    })
}

fn ports(name: &'static str, all: &BTreeSet<u16>) -> Set {
    let elements = all.iter().map(|port| port.to_be_bytes().to_vec()).collect();
    Set { name, key: Key::Port, elements }
}
