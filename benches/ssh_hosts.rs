use crate::delay::delay_ssh;
use mesoform_tests::{Host, Rig};
use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

/// Hosts with Python. Each has one address per simulated network latency.
pub struct SshHosts<'a> {
    rig: &'a Rig,
    /// Round-trip times in milliseconds, each with the addresses of all hosts.
    addresses: Vec<(u64, Vec<Ipv4Addr>)>,
}

/// The hosts of one measurement.
pub struct Targets {
    /// The file name of the hosts' Ansible inventory in the operator's folder.
    pub inventory: String,
    pub addresses: Vec<Ipv4Addr>,
}

impl<'a> SshHosts<'a> {
    /// Boots `count` hosts. `delays`: additional round-trip times in milliseconds.
    pub fn boot(rig: &'a Rig, count: usize, delays: &[u64]) -> Self {
        let hosts: Vec<Host> = (1..=count).map(|n| rig.cloud_host(&format!("h{n}"))).collect();
        std::thread::scope(|scope| {
            for host in &hosts {
                // The cloud image is used only because it includes Python.
                fs::write(host.root().join("etc/cloud/cloud-init.disabled"), "").unwrap();
                // One bench opens 200 connections.
                fs::write(
                    host.root().join("etc/ssh/sshd_config.d/bench.conf"),
                    "MaxStartups 200\n",
                )
                .unwrap();
                scope.spawn(|| host.boot());
            }
        });
        let direct: Vec<Ipv4Addr> = hosts.iter().map(Host::address).collect();
        let with_delay = |(number, delay): (usize, &u64)| {
            let round_trip = Duration::from_millis(*delay);
            let addresses = match delay {
                0 => direct.clone(),
                _ => delay_ssh(rig, &direct, round_trip, u8::try_from(number).unwrap()),
            };
            (*delay, addresses)
        };
        let hosts = Self { rig, addresses: delays.iter().enumerate().map(with_delay).collect() };
        hosts.accept_host_keys();
        hosts
    }

    /// Adds the addresses with simulated latency to the operator's known_hosts.
    fn accept_host_keys(&self) {
        let path = self.rig.known_hosts();
        let mut known = fs::read_to_string(&path).unwrap();
        let keys: Vec<(Ipv4Addr, String)> = known
            .lines()
            .filter_map(|line| line.split_once(' '))
            .map(|(address, key)| (address.parse().unwrap(), key.to_owned()))
            .collect();
        for (_, addresses) in self.addresses.iter().filter(|(delay, _)| *delay > 0) {
            for address in addresses {
                // An address with simulated latency has the same last octet as its host's address.
                let is_same = |host: &Ipv4Addr| host.octets()[3] == address.octets()[3];
                let (_, key) = keys.iter().find(|(host, _)| is_same(host)).unwrap();
                known += &format!("{address} {key}\n");
            }
        }
        fs::write(path, known).unwrap();
    }

    /// The options with which OpenSSH connects to these hosts.
    pub fn ssh_options(&self) -> String {
        let known_hosts = self.rig.known_hosts();
        let known_hosts = known_hosts.display();
        format!("-F none -o UserKnownHostsFile={known_hosts} -o GlobalKnownHostsFile=none")
    }

    /// Writes an inventory with the first `count` hosts.
    pub fn targets(&self, count: usize, delay: u64) -> Targets {
        let (_, addresses) = self.addresses.iter().find(|(known, _)| *known == delay).unwrap();
        let addresses = addresses[..count].to_vec();
        let lines = addresses.iter().enumerate();
        let lines: String =
            lines.map(|(n, address)| format!("h{} ansible_host={address}\n", n + 1)).collect();
        let vars = format!(
            "[all:vars]\nansible_user=root\nansible_ssh_private_key_file={}\n\
             ansible_ssh_common_args='{}'\nansible_python_interpreter=/usr/bin/python3\n",
            self.rig.key().display(),
            self.ssh_options(),
        );
        let inventory = format!("hosts-{count}-{delay}.ini");
        fs::write(self.rig.dir().join(&inventory), format!("{lines}\n{vars}")).unwrap();
        Targets { inventory, addresses }
    }
}
