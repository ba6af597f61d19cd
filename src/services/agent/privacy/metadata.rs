//! Keeps tasks from the metadata service, on a host whose user data has the lasting token.

use Expression::{Accept, DestinationPort, Differs, Equals, Reset, TopCgroup};
use mesoform_nftables::matches::{
    DESTINATION_V4, DESTINATION_V6, TCP, has_protocol, is_ipv4, is_ipv6, octets,
};
use mesoform_nftables::{Chain, Connection, Expression, Hook, Table};
use mesoform_settings::PrivacySettings;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

pub const TABLE: &str = "mesoform-metadata";
/// Most providers; AWS, Google and OpenStack over IPv6; Alibaba; Scaleway; Linode over IPv6.
const KNOWN_ADDRESSES: [&str; 8] = [
    "169.254.169.254",
    "fd00:ec2::254",
    "fd20:ce::254",
    "fe80::a9fe:a9fe",
    "100.100.100.200",
    "169.254.42.42",
    "fd00:42::42",
    "fd00:a9fe:a9fe::1",
];
/// At some providers, the same address is the name server.
const DNS_PORT: u16 = 53;
/// The host's own programs, such as cloud-init. These folders exist only with cgroup v2.
const HOST_CGROUPS: [&str; 2] = ["/sys/fs/cgroup/system.slice", "/sys/fs/cgroup/user.slice"];

pub struct MetadataFilter {
    addresses: Vec<IpAddr>,
    /// The connection stays open, since it protects the table.
    written: Option<(Connection, Table)>,
}

impl MetadataFilter {
    /// `None` on other hosts.
    pub fn of(settings: &PrivacySettings) -> Option<Self> {
        let known = || KNOWN_ADDRESSES.iter().flat_map(|address| address.parse()).collect();
        let addresses = settings.metadata_addresses.clone().unwrap_or_else(known);
        Path::new(PrivacySettings::LASTING_USER_DATA)
            .exists()
            .then_some(Self { addresses, written: None })
    }

    /// Writes the rules, unless the kernel has them.
    pub fn enforce(&mut self) -> io::Result<()> {
        if self.written.as_ref().is_some_and(|(kernel, table)| kernel.is_complete(table)) {
            return Ok(());
        }
        let kernel = self.written.take().map_or_else(Connection::open, |(kernel, _)| Ok(kernel))?;
        let cgroups =
            Vec::from_iter(HOST_CGROUPS.iter().flat_map(std::fs::metadata).map(|it| it.ino()));
        let mut rules = table(&self.addresses, &cgroups);
        if kernel.write_protected(&rules).is_err() {
            // This kernel cannot tell the host's programs from tasks, so none of them passes.
            rules = table(&self.addresses, &[]);
            kernel.write_protected(&rules)?;
        }
        self.written = Some((kernel, rules));
        Ok(())
    }
}

/// Containers with a network of their own pass the chain `forward`, and all other tasks `output`.
fn table(addresses: &[IpAddr], host_cgroups: &[u64]) -> Table {
    let to = |address: IpAddr| {
        let (family, destination) = match address {
            IpAddr::V4(_) => (is_ipv4(), DESTINATION_V4),
            IpAddr::V6(_) => (is_ipv6(), DESTINATION_V6),
        };
        [family, vec![destination, Equals(octets(address))], has_protocol(TCP)].concat()
    };
    let refusal = [DestinationPort, Differs(DNS_PORT.to_be_bytes().into()), Reset];
    let (mut forwarded, mut local) = (Vec::new(), Vec::new());
    for condition in addresses.iter().copied().map(to) {
        for id in host_cgroups {
            local.push(
                [&condition[..], &[TopCgroup, Equals(id.to_ne_bytes().into()), Accept]].concat(),
            );
        }
        local.push([&condition[..], &refusal].concat());
        forwarded.push([&condition[..], &refusal].concat());
    }
    let chain = |name, hook, rules| Chain { name, kind: "filter", hook, priority: -10, rules };
    let chains =
        vec![chain("forward", Hook::Forward, forwarded), chain("output", Hook::Output, local)];
    Table { name: TABLE, sets: Vec::new(), chains }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_known_address_is_refused_on_both_paths_and_only_local_programs_of_the_host_pass() {
        let addresses = KNOWN_ADDRESSES.map(|address| address.parse::<IpAddr>().unwrap());
        let Table { chains, .. } = table(&addresses, &[7]);
        for address in addresses {
            let verdicts = |chain: &Chain| {
                let rules =
                    chain.rules.iter().filter(|rule| rule.contains(&Equals(octets(address))));
                Vec::from_iter(rules.filter_map(|rule| rule.last().cloned()))
            };
            assert_eq!(
                Vec::from_iter(chains.iter().map(verdicts)),
                [vec![Reset], vec![Accept, Reset]]
            );
        }
    }
}
