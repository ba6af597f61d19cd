//! Blocks and restores the network connections between hosts. Packet filters on the hosts drop the
//! packets, so that neither side is notified.

use std::process::Command;
use std::time::Duration;

use super::Host;
use crate::network::Network;
use crate::run::{Run, run};
use crate::wait::eventually;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

impl Host {
    /// Drops all packets between this host and the address.
    pub(crate) fn drop_packets(&self, other: std::net::Ipv4Addr) {
        for rule in rules(&other.to_string()) {
            self.iptables(&["-I"], &rule).expect_success();
        }
    }

    /// Drops the packets of the operator's machine to this TCP port, like a firewall.
    pub fn block_port(&self, port: u16) {
        self.filter(&format!(
            "-I INPUT -s {} -p tcp --dport {port} -j DROP",
            crate::network::OPERATOR
        ));
    }

    /// Limits the rate at which the host sends, such as `20mbit`.
    pub fn slow_uplink(&self, rate: &str) {
        let mut tc = Command::new("nsenter");
        tc.args([
            "-t",
            &self.init().expect("the host has no power").to_string(),
            "-n",
            "tc",
            "qdisc",
            "replace",
            "dev",
            "host0",
        ]);
        run(
            tc.args(["root", "tbf", "rate", rate, "burst", "64kb", "latency", "100ms"]),
            COMMAND_TIMEOUT,
        )
        .expect_success();
    }

    /// Runs this machine's `iptables` for the host's network. Most hosts have no such program.
    pub fn filter(&self, arguments: &str) {
        self.iptables(&arguments.split(' ').collect::<Vec<_>>(), &[]).expect_success();
    }

    /// Removes the filter of [`Self::drop_packets`]. A host that was restarted has no filter.
    pub(crate) fn pass_packets(&self, other: std::net::Ipv4Addr) {
        for rule in rules(&other.to_string()) {
            while self.iptables(&["-C"], &rule).success() {
                self.iptables(&["-D"], &rule).expect_success();
            }
        }
    }

    /// Sets the address of an emulated host, since systemd-networkd does not work under emulation.
    pub(super) fn configure_address(&self) {
        // The image of emulated hosts masks networkd with this symlink.
        let networkd = self.root().join("etc/systemd/system/systemd-networkd.service");
        if !networkd.is_symlink() {
            return;
        }
        let address = format!("address replace {}/24 dev host0", self.address());
        for line in [address.as_str(), "link set host0 up"] {
            eventually(&format!("{}: ip {line}", self.name()), COMMAND_TIMEOUT, || self.ip(line));
        }
    }

    /// Runs `ip` in the host's network namespace. Returns false if the host has no interface yet.
    fn ip(&self, line: &str) -> bool {
        let Some(init) = self.init() else { return false };
        let mut command = Command::new("nsenter");
        command.args(["-t", &init.to_string(), "-n", "--", "ip"]).args(line.split(' '));
        run(&mut command, COMMAND_TIMEOUT).success()
    }

    fn iptables(&self, verb: &[&str], rule: &[String]) -> Run {
        let init = self.init().expect("the host has no power").to_string();
        let mut command = Command::new("nsenter");
        command.args(["-t", &init, "-n", "--", "iptables", "-w", "60"]).args(verb).args(rule);
        run(&mut command, COMMAND_TIMEOUT)
    }
}

fn rules(other: &str) -> [Vec<String>; 2] {
    [["INPUT", "-s"], ["OUTPUT", "-d"]]
        .map(|[chain, side]| [chain, side, other, "-j", "DROP"].map(str::to_owned).to_vec())
}

/// Removes the network interface, so that no packet of the host's kernel gets out.
pub(super) fn disconnect(network: &Network, machine: &str) {
    if let Some(name) = interface(network, machine) {
        network.ip(&format!("link delete {name}")).expect_success();
    }
}

/// The name of the bridge's end of the host's veth pair. nspawn shortens long interface names, and
/// adds the full name as an alias.
pub(super) fn interface(network: &Network, machine: &str) -> Option<String> {
    let links = network.ip("-o link show master br0").stdout;
    let full_name = format!("vb-{machine}");
    // Compares whole words, since `full_name` may be a prefix of other names.
    let mut lines = links.lines();
    let line = lines.find(|line| words(line).any(|word| word == full_name))?;
    words(line).find(|word| word.starts_with("vb-")).map(str::to_owned)
}

/// Splits a line such as `7: NAME@if2: <UP> ... \    altname NAME` into words, which include the
/// interface names.
fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split([' ', ':', '@', '\\'])
}
