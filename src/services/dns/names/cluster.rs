//! The records of the cluster's own hosts and services.

use super::consul;
use super::records::{Entry, Rank, Records, Target};
use super::zone::NAME_SERVER;
use mesoform_endpoints::Table;
use mesoform_endpoints::names::label;
use std::net::{IpAddr, SocketAddr};

/// A service of the cluster, one of its names in Consul's zone, and the rank of this name.
const SERVICES: [(&str, &str, Rank); 9] = [
    ("quorum", "quorum", Rank::Cluster),
    ("quorum", "zookeeper", Rank::Alias),
    ("quorum", "zookeeper-2181", Rank::Alias),
    ("master", "master", Rank::Cluster),
    ("master", "mesos", Rank::Cluster),
    ("scheduler", "scheduler", Rank::Cluster),
    ("scheduler", "marathon", Rank::Cluster),
    ("agent", "agent", Rank::Cluster),
    ("balancer", "balancer", Rank::Cluster),
];

/// `own_address` is the address of this server.
pub fn entries(table: &Table, own_address: IpAddr) -> Vec<Entry> {
    let mut entries = vec![address_entry(NAME_SERVER, [own_address])];
    entries.extend(mesos_entries(table));
    entries.extend(consul_entries(table));
    entries
}

fn mesos_entries(table: &Table) -> Vec<Entry> {
    let leader = |name: &str, service| leader(table, service).map(|at| Target::new(name, at));
    let masters = endpoints(table, "master").enumerate();
    let masters = masters.map(|(index, (_, at))| Target::new(format!("master{index}.mesos"), at));
    let agent = |(host, at)| Target::new(format!("{}.slave.mesos", label(host)), at);
    let agents: Vec<Target> = endpoints(table, "agent").map(agent).collect();
    // The name of the addresses, the names of the SRV records, and the servers.
    let groups: [(&str, &[&str], Vec<Target>); 5] = [
        (
            "leader",
            &["_leader._tcp", "_leader._udp"],
            Vec::from_iter(leader("leader.mesos", "master")),
        ),
        ("master", &["_master._tcp", "_master._udp"], masters.collect()),
        (
            "marathon",
            &["_framework._tcp.marathon"],
            Vec::from_iter(leader("marathon.mesos", "scheduler")),
        ),
        ("slave", &["_slave._tcp"], agents.clone()),
        ("agent", &["_agent._tcp"], agents),
    ];
    let mut entries = Vec::new();
    for (name, services, targets) in groups {
        entries.push(address_entry(&format!("{name}.mesos"), targets.iter().map(|t| t.address)));
        entries.extend(targets.iter().map(|target| address_entry(&target.host, [target.address])));
        let records = Records::of_targets(targets);
        let entry = |service| Entry::new(format!("{service}.mesos"), Rank::Cluster, &records);
        entries.extend(services.iter().map(entry));
    }
    entries
}

fn consul_entries(table: &Table) -> Vec<Entry> {
    // `addr.consul` is the parent of names that are not in the index.
    let mut entries = vec![address_entry("addr.consul", [])];
    for (name, host) in &table.hosts {
        let name = format!("{}.node.consul", name.to_ascii_lowercase());
        entries.push(address_entry(&name, [host.address]));
    }
    for (service, name, rank) in SERVICES {
        let all = consul::records(endpoints(table, service).map(|(_, endpoint)| endpoint));
        entries.push(consul::entry(name, rank, &all));
        if matches!(service, "master" | "scheduler") {
            let leader = consul::records(leader(table, service));
            entries.push(consul::entry(&format!("leader.{name}"), rank, &leader));
        }
    }
    entries
}

/// The hosts with a service, sorted by name.
fn endpoints<'a>(
    table: &'a Table,
    service: &'a str,
) -> impl Iterator<Item = (&'a str, SocketAddr)> {
    table.hosts.iter().filter_map(move |(name, host)| {
        Some((&**name, SocketAddr::new(host.address, *host.services.get(service)?)))
    })
}

fn leader(table: &Table, service: &str) -> Option<SocketAddr> {
    let leader = if service == "master" { &table.leaders.master } else { &table.leaders.scheduler };
    leader.as_ref().map(|leader| leader.address)
}

fn address_entry(name: &str, addresses: impl IntoIterator<Item = IpAddr>) -> Entry {
    Entry::new(name, Rank::Cluster, &Records::of_addresses(addresses))
}
