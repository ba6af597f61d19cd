//! Findings about the connections between hosts: blocked ports, and the size of packets.

use super::Severity::{Problem, Warning};
use super::firewall::{Firewall, Opening};
use super::{Check, Diagnosis, Finding, Hosts};
use crate::host_list;
use crate::network::{Blocked, Port, Purpose, Route, Survey};
use mesoform_transport::shell_word;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

const ETHERNET_MTU: u32 = 1500;
/// Every network that can carry IPv6 has at least this MTU.
const SAFE_MTU: u32 = 1280;

pub(super) fn check(diagnosis: &mut Diagnosis, hosts: &Hosts, survey: &Survey, is_encrypted: bool) {
    diagnosis.observe(Check::Ports, format!("{} connections were tried", survey.tried), 0);
    for host in survey.untried.iter().filter_map(|name| hosts.get(name.as_str())) {
        let message = "its connections to other hosts were not tried, which needs bash and a second session of SSH";
        diagnosis.add(host.finding(Check::Ports, Warning, message, host.install("bash")));
    }
    for group in BlockedPorts::group(&survey.blocked) {
        diagnosis.add(group.finding(hosts, survey, is_encrypted));
    }
    check_mtu(diagnosis, survey);
}

/// Ports of one machine that the same hosts cannot use, for the same reason.
struct BlockedPorts<'a> {
    target: &'a str,
    cause: &'a str,
    sources: BTreeSet<&'a str>,
    ports: BTreeSet<Port>,
}

impl<'a> BlockedPorts<'a> {
    fn group(blocked: &'a [Blocked]) -> impl Iterator<Item = Self> {
        let mut sources = BTreeMap::<_, BTreeSet<&str>>::new();
        for Blocked { need, cause } in blocked {
            sources
                .entry((need.target.as_str(), cause.as_str(), need.port))
                .or_default()
                .insert(&need.source);
        }
        let mut ports = BTreeMap::<_, BTreeSet<Port>>::new();
        for ((target, cause, port), sources) in sources {
            ports.entry((target, cause, sources)).or_default().insert(port);
        }
        ports.into_iter().map(|((target, cause, sources), ports)| Self {
            target,
            cause,
            sources,
            ports,
        })
    }

    fn finding(&self, hosts: &Hosts, survey: &Survey, is_encrypted: bool) -> Finding {
        let Self { target, cause, sources, ports } = self;
        let names: Vec<String> = ports.iter().map(Port::to_string).collect();
        let plural = if names.len() == 1 { "" } else { "s" };
        let what = format!(
            "{} cannot connect to port{plural} {} of {target}: {cause}",
            host_list(sources),
            names.join(", ")
        );
        let on_sources = |finding: Finding| Finding {
            hosts: sources.iter().map(|name| (*name).to_owned()).collect(),
            runs_on_hosts: true,
            ..finding
        };

        let (from, to) = self.addresses(hosts, survey);
        if from.is_empty() || cause.contains("network is unreachable") {
            let message = format!(
                "{what}; add a route, or set mesoform_address to an address in a common network"
            );
            return on_sources(Finding::new(Check::Ports, Problem, message, "ip route"));
        }
        let incoming = hosts.get(target).map_or(&[][..], |host| &host.system.incoming);
        let outgoing = self.common_outgoing_filter(hosts);
        let is_outgoing = incoming.is_empty() && !outgoing.is_empty() && !to.is_empty();
        let (firewalls, explanation) = match (incoming.first(), outgoing.first()) {
            (Some(firewall), _) => (incoming, format!("{} is active there", firewall.name())),
            (None, Some(firewall)) if is_outgoing => {
                (outgoing, format!("{} filters the outgoing packets", firewall.name()))
            }
            _ => (&[Firewall::Iptables][..], self.without_firewall(hosts, &to)),
        };
        let opening = Opening {
            is_outgoing,
            peers: if is_outgoing { &to } else { &from },
            ports,
            zone: self.zone(hosts, survey),
            needs_tunnel: is_encrypted
                && ports.iter().any(|it| it.purpose == Purpose::Tasks || it.is_udp()),
        };
        let commands: Vec<String> =
            firewalls.iter().flat_map(|firewall| firewall.commands(&opening)).collect();
        let duration = if firewalls.iter().all(Firewall::stores_rules) {
            ""
        } else {
            "; save the new rule, or it ends with the next boot"
        };
        let finding = Finding::new(
            Check::Ports,
            Problem,
            format!("{what}; {explanation}{duration}"),
            commands.join("; "),
        );
        if is_outgoing { on_sources(finding) } else { finding.on_host(target) }
    }

    /// The addresses from which the sources connect, and those to which they connect.
    fn addresses(&self, hosts: &Hosts, survey: &Survey) -> (BTreeSet<IpAddr>, BTreeSet<IpAddr>) {
        let (mut from, mut to) = (BTreeSet::new(), BTreeSet::new());
        for name in &self.sources {
            match survey.routes.get(&((*name).to_owned(), self.target.to_owned())) {
                Some(Route::Found { address, source, .. }) => {
                    from.insert(*source);
                    to.insert(*address);
                }
                _ => from.extend(
                    hosts.get(name).and_then(|host| host.spec.address.parse::<IpAddr>().ok()),
                ),
            }
        }
        if self.sources.contains(self.target) {
            // A host connects to itself through loopback, and at the address that the others use.
            from.extend(to.iter().copied().chain([IpAddr::from([127, 0, 0, 1])]));
        }
        (from, to)
    }

    /// Empty unless all sources have the same one.
    fn common_outgoing_filter<'h>(&self, hosts: &'h Hosts) -> &'h [Firewall] {
        let mut filters =
            self.sources.iter().filter_map(|name| Some(&hosts.get(*name)?.system.outgoing[..]));
        filters.next().filter(|first| filters.all(|other| other == *first)).unwrap_or_default()
    }

    fn without_firewall(&self, hosts: &Hosts, used: &BTreeSet<IpAddr>) -> String {
        let Some(host) = hosts.get(self.target) else {
            return "that machine was not inspected, so first check that it runs".to_owned();
        };
        match used.iter().find(|address| !host.facts.addresses.contains(address)) {
            Some(address) => format!("no interface there has {address}, so first check mesoform_address"),
            None => "no firewall was found there, so also check the network between them, such as security groups".to_owned(),
        }
    }

    /// The zone of the interface through which the target reaches the sources.
    fn zone<'h>(&self, hosts: &'h Hosts, survey: &Survey) -> Option<&'h String> {
        self.sources.iter().find_map(|source| {
            match survey.routes.get(&(self.target.to_owned(), (*source).to_owned()))? {
                Route::Found { device, .. } => hosts.get(self.target)?.system.zones.get(device),
                Route::Unresolved => None,
            }
        })
    }
}

pub(super) fn check_tunnel_mtu(diagnosis: &mut Diagnosis, survey: &Survey, is_encrypted: bool) {
    let targets = BTreeSet::from_iter(survey.lossy_tunnels.iter().map(|it| &it.target));
    // Otherwise the finding about the hosts' own packets has the cure.
    if !targets.is_empty() && survey.lose_large_packets.is_empty() {
        let cure = if is_encrypted {
            "mesoform_wireguard_mtu"
        } else {
            "the MTU of the hosts' interfaces"
        };
        let message = format!(
            "the overlay network loses large packets to {}; set {cure} to {SAFE_MTU}, and run `up`",
            host_list(targets)
        );
        diagnosis.add(Finding::new(Check::Mtu, Problem, message, diagnosis.edit_command()));
    }
}

fn check_mtu(diagnosis: &mut Diagnosis, survey: &Survey) {
    let interface = |source: &str, target: &str| match survey
        .routes
        .get(&(source.to_owned(), target.to_owned()))?
    {
        Route::Found { device, mtu, .. } if device != "lo" => Some((device, *mtu)),
        _ => None,
    };
    let mut add = |host: &str, severity, message: String, device: &str, mtu: u32| {
        let message = format!("{message}; also set the MTU in the host's network settings");
        let command = format!("ip link set {} mtu {mtu}", shell_word(device));
        diagnosis.add(Finding::new(Check::Mtu, severity, message, command).on_host(host));
    };
    let mut lossy = BTreeMap::<_, Vec<&str>>::new();
    for need in &survey.lose_large_packets {
        if let Some(own) = interface(&need.source, &need.target) {
            lossy.entry((&need.source, own)).or_default().push(&need.target);
        }
    }
    for ((host, (device, mtu)), targets) in lossy {
        let message = format!(
            "small packets reach {}, but those of {mtu} bytes (the MTU of {device}) are lost",
            host_list(targets)
        );
        add(
            host,
            Problem,
            message,
            device,
            if mtu > ETHERNET_MTU { ETHERNET_MTU } else { SAFE_MTU },
        );
    }
    // For each interface, the peer with the lowest MTU.
    let mut lowest = BTreeMap::new();
    for (source, target) in survey.routes.keys() {
        if let (Some(own), Some((_, other))) =
            (interface(source, target), interface(target, source))
        {
            let entry = lowest.entry((source, own)).or_insert((other, target));
            *entry = (other, target).min(*entry);
        }
    }
    for (&(host, (device, mtu)), &(other, peer)) in
        lowest.iter().filter(|((_, (_, mtu)), (other, _))| other < mtu)
    {
        let message = format!(
            "{device} has the MTU {mtu}, but {peer} has {other}, so large packets can be lost, such as those of the overlay network"
        );
        add(host, Warning, message, device, other);
    }
    lowest.keys().for_each(|(_, (_, mtu))| diagnosis.observe(Check::Mtu, mtu.to_string(), 1));
}
