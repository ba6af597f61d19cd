//! The rules for lasting addresses. `nft list table inet mesoform-services` shows them.

use Expression::{
    Accept, DestinationNat, Equals, InSet, NotInSet, OriginalDestination, Random, Reject, Reset,
    SourceNat, Value,
};
use mesoform_endpoints::{AppEntry, Instance};
use mesoform_nftables::matches::{DESTINATION_V4, TCP, has_protocol, interface, is_ipv4};
use mesoform_nftables::{Chain, Expression, Hook, Key, Meta, Set, Table};
use mesoform_subnets::BRIDGE_INTERFACE;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

pub const TABLE: &str = "mesoform-services";
const SERVICES: &str = "services";
/// The chains run before those of engines and firewalls.
const DESTINATION_NAT_PRIORITY: i32 = -110;
const FILTER_PRIORITY: i32 = -10;
const SOURCE_NAT_PRIORITY: i32 = 89;

/// The addresses of the instances, by that of their service.
pub type Targets = BTreeMap<Ipv4Addr, BTreeSet<Ipv4Addr>>;

pub fn targets(table: &mesoform_endpoints::Table) -> Targets {
    let address = |instance: &Instance| match instance.container_address {
        Some(IpAddr::V4(address)) if instance.is_on_overlay => Some(address),
        _ => None,
    };
    let of_app = |entry: &AppEntry| {
        Some((entry.app.service?.address, entry.listed().into_iter().filter_map(address).collect()))
    };
    table.apps.values().filter_map(|entry| of_app(entry)).collect()
}

/// `gateway` is set if packets within the bridge do not pass the packet filter. Instances on this host must then answer
/// through the gateway, so that their replies are translated, too.
pub fn table(targets: &Targets, gateway: Option<Ipv4Addr>) -> Table {
    let bytes = |address: &Ipv4Addr| address.octets().to_vec();
    let rule = |parts: &[Vec<Expression>]| [is_ipv4(), parts.concat()].concat();
    let mut translations = vec![rule(&[vec![DESTINATION_V4, NotInSet(SERVICES), Accept]])];
    for (service, all) in targets {
        // The first of three rules takes a third, and the second half of the rest.
        for (target, left) in all.iter().zip((1..=all.len() as u32).rev()) {
            let share = if left > 1 { vec![Random(left), Equals(vec![0; 4])] } else { Vec::new() };
            translations.push(rule(&[
                vec![DESTINATION_V4, Equals(bytes(service))],
                share,
                vec![Value(bytes(target)), DestinationNat],
            ]));
        }
    }
    let untranslated = || vec![DESTINATION_V4, InSet(SERVICES)];
    let refusals = vec![
        rule(&[untranslated(), has_protocol(TCP), vec![Reset]]),
        rule(&[untranslated(), vec![Reject]]),
    ];
    let within_bridge = gateway.map(|gateway| {
        rule(&[
            interface(Meta::OutputInterface, BRIDGE_INTERFACE),
            vec![OriginalDestination, InSet(SERVICES), Value(bytes(&gateway)), SourceNat],
        ])
    });
    let chain = |name, kind, hook, priority, rules| Chain { name, kind, hook, priority, rules };
    Table {
        name: TABLE,
        sets: vec![Set {
            name: SERVICES,
            key: Key::Ipv4,
            elements: targets.keys().map(bytes).collect(),
        }],
        chains: vec![
            chain("prerouting", "nat", Hook::Prerouting, DESTINATION_NAT_PRIORITY, translations),
            chain("forward", "filter", Hook::Forward, FILTER_PRIORITY, refusals),
            chain(
                "postrouting",
                "nat",
                Hook::Postrouting,
                SOURCE_NAT_PRIORITY,
                Vec::from_iter(within_bridge),
            ),
        ],
    }
}
