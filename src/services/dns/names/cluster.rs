//! The records of the cluster's own hosts and services.

use super::consul;
use super::records::{Entry, Rank, Records, Target};
use super::zone::NAME_SERVER;
use mesoform_endpoints::Table;
use mesoform_endpoints::names::label;
use std::net::{IpAddr, SocketAddr};

/// A service of the cluster, one of its names in Consul's zone, and the rank of this name.
const SERVICES: [(&str, &str, Rank); 10] = [
    ("quorum", "quorum", Rank::Cluster),
    ("quorum", "zookeeper", Rank::Alias),
    ("quorum", "zookeeper-2181", Rank::Alias),
    ("master", "master", Rank::Cluster),
    ("master", "mesos", Rank::Cluster),
    ("scheduler", "scheduler", Rank::Cluster),
    ("scheduler", "marathon", Rank::Cluster),
    ("scheduler", "consul", Rank::Alias),
    ("agent", "agent", Rank::Cluster),
    ("balancer", "balancer", Rank::Cluster),
];

/// `own_address` is the address of this server.
pub fn entries(table: &Table, own_address: IpAddr, container_zone: &str) -> Vec<Entry> {
    let mut entries = vec![address_entry(NAME_SERVER, [own_address])];
    // Tasks search this zone, so they resolve the names of hosts that the APIs show.
    entries.extend(table.hosts.iter().map(|(name, host)| {
        let name = format!("{}.{container_zone}", name.to_ascii_lowercase());
        Entry::new(name, Rank::Alias, &Records::of_addresses([host.address]))
    }));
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

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_endpoints::{Host, Leader, Leaders, Role};

    #[test]
    fn certificates_have_the_names_of_their_services() {
        let (name, address) = ("Db_1.example.com", IpAddr::from([10, 0, 0, 1]));
        let names_of = |services: &[&str]| {
            let leader = Leader { host: name.into(), address: (address, 1).into() };
            let leader = |service| services.contains(&service).then(|| leader.clone());
            let host = Host::new(address, services.iter().map(|it| ((*it).into(), 1)).collect());
            let table = Table {
                hosts: [(name.into(), host.into())].into(),
                leaders: Leaders { master: leader("master"), scheduler: leader("scheduler") },
                ..Table::default()
            };
            let mut all = entries(&table, [10, 0, 0, 2].into(), "zone");
            all.retain(|it| it.records.ipv4() == [address] && !it.name.starts_with('_'));
            all.retain(|it| !it.name.ends_with(".zone") && !it.name.contains("._"));
            all.into_iter().map(|it| it.name.to_string()).collect::<Vec<_>>()
        };
        for role in [Role::Quorum, Role::Master, Role::Scheduler, Role::Agent, Role::Balancer] {
            let (served, certified) = (names_of(&[role.as_str()]), role.names_in_dns(name));
            assert!(served.len() > 1, "{served:?}");
            let missing: Vec<_> = served.iter().filter(|it| !certified.contains(it)).collect();
            assert!(missing.is_empty(), "{role}: {missing:?}");
        }
    }
}
