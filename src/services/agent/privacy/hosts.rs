//! The hosts of the cluster. The table of endpoints forgets a silent host within seconds, but the tasks of this host
//! may still run and need their database. Does no IO.

use mesoform_endpoints::Table;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// How long a working scheduler may miss a host that has not announced its removal.
pub const LIFETIME: Duration = Duration::from_secs(7 * 86_400);

#[derive(Debug, Default)]
pub struct Hosts(BTreeMap<String, Host>);

#[derive(Debug, Default)]
struct Host {
    addresses: BTreeSet<IpAddr>,
    is_leaving: bool,
    missed_for: Duration,
}

impl Hosts {
    pub fn new(stored: BTreeMap<String, BTreeSet<IpAddr>>) -> Self {
        let host = |(name, addresses)| (name, Host { addresses, ..Host::default() });
        Self(stored.into_iter().map(host).collect())
    }

    /// `table` has been current for `elapsed`.
    pub fn follow(&mut self, table: &Table, elapsed: Duration) {
        let is_replaced = |old: &Host| {
            table
                .hosts
                .values()
                .any(|it| !it.address.is_loopback() && old.addresses.contains(&it.address))
        };
        self.0.retain(|name, host| {
            host.missed_for += elapsed;
            table.hosts.contains_key(name.as_str())
                || !host.is_leaving && host.missed_for < LIFETIME && !is_replaced(host)
        });
        for (name, listed) in &table.hosts {
            let host = self.0.entry(name.to_string()).or_default();
            // A new leader may have heard only from a service that does not know the other addresses.
            if !listed.sources.is_empty() || !host.addresses.contains(&listed.address) {
                host.addresses = listed.sources.iter().copied().chain([listed.address]).collect();
            }
            (host.is_leaving, host.missed_for) = (listed.is_leaving, Duration::ZERO);
        }
    }

    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.0.values().flat_map(|host| &host.addresses).copied()
    }

    /// What a restart needs. A new scheduler would not say again that a host has left.
    pub fn by_name(&self) -> BTreeMap<String, BTreeSet<IpAddr>> {
        let staying = self.0.iter().filter(|(_, host)| !host.is_leaving);
        staying.map(|(name, host)| (name.clone(), host.addresses.clone())).collect()
    }
}
