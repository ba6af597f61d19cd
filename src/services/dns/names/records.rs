use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// The records of a name.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// Sorted, so IPv4 comes first.
    addresses: Box<[IpAddr]>,
    targets: Box<[Target]>,
}

/// An SRV record, with the address of its host for the additional section.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    pub host: Arc<str>,
    pub address: IpAddr,
    pub port: u16,
}

/// Decides between the records of different owners of one name: only those of the first rank are served.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    App,
    /// An app without instances, or an instance that does not serve.
    Standby,
    Cluster,
    /// An app has the name from its image.
    Image,
    /// A service of the cluster has the name of the program that it replaces.
    Alias,
}

/// What an app or the cluster contributes to a name.
#[derive(Debug, Clone)]
pub struct Entry {
    pub name: Arc<str>,
    pub rank: Rank,
    pub records: Arc<Records>,
}

impl Records {
    /// Removes duplicates.
    pub fn new(
        addresses: impl IntoIterator<Item = IpAddr>,
        targets: impl IntoIterator<Item = Target>,
    ) -> Arc<Self> {
        Arc::new(Self { addresses: sorted(addresses), targets: sorted(targets) })
    }

    pub fn of_addresses(addresses: impl IntoIterator<Item = IpAddr>) -> Arc<Self> {
        Self::new(addresses, [])
    }

    pub fn of_targets(targets: impl IntoIterator<Item = Target>) -> Arc<Self> {
        Self::new([], targets)
    }

    pub fn union(all: &[&Arc<Self>]) -> Arc<Self> {
        let addresses = all.iter().flat_map(|records| records.addresses.iter().copied());
        Self::new(addresses, all.iter().flat_map(|records| records.targets.iter().cloned()))
    }

    pub fn ipv4(&self) -> &[IpAddr] {
        &self.addresses[..self.addresses.partition_point(IpAddr::is_ipv4)]
    }

    pub fn ipv6(&self) -> &[IpAddr] {
        &self.addresses[self.ipv4().len()..]
    }

    pub fn targets(&self) -> &[Target] {
        &self.targets
    }
}

impl Target {
    pub fn new(host: impl Into<Arc<str>>, endpoint: SocketAddr) -> Self {
        Self { host: host.into(), address: endpoint.ip(), port: endpoint.port() }
    }
}

impl Entry {
    pub fn new(name: impl Into<Arc<str>>, rank: Rank, records: &Arc<Records>) -> Self {
        Self { name: name.into(), rank, records: records.clone() }
    }
}

fn sorted<T: Ord>(items: impl IntoIterator<Item = T>) -> Box<[T]> {
    let mut items: Vec<T> = items.into_iter().collect();
    items.sort_unstable();
    items.dedup();
    items.into()
}
