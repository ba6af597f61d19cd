//! The network for machines that are systemd-nspawn containers: a bridge in a network namespace.
//! A veth pair connects the bridge to the host.

use crate::MachineError;
use crate::program::{Program, run};
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;
use std::path::PathBuf;

pub(crate) const IP: Program = Program { name: "ip", package: "iproute2" };
const BRIDGE_PROGRAM: Program = Program { name: "bridge", package: "iproute2" };

const BRIDGE: &str = "br0";
/// The bridge's interface to the host.
const UPLINK: &str = "uplink";
/// The bridge's interface to the gateway.
pub(crate) const GATEWAY_INTERFACE: &str = "gateway";

/// ARP settings of the host's interface to the machines. With the defaults, the kernel takes up to
/// a second to notice that a machine has booted, and up to a minute to notice that it is off.
const ARP_SETTINGS: [(&str, &str); 3] = [
    ("retrans_time_ms", "50"),
    ("base_reachable_time_ms", "1000"),
    ("delay_first_probe_time", "1"),
];

/// The network of the machines that belong to one `vagrant/` folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// Part of the namespace and interface names. It is random, since several folders can have
    /// machines at the same time.
    id: String,
    /// Third byte of 10.213.x.0/24.
    network: u8,
}

impl Network {
    /// Chooses a network without a route on this host.
    ///
    /// # Errors
    /// The host has routes to all possible networks.
    pub fn choose() -> Result<Self, MachineError> {
        let routes = std::fs::read_to_string("/proc/net/route").unwrap_or_default();
        let network = free_network(&routes, rand::random()).ok_or(MachineError::NoNetwork)?;
        Ok(Self { id: format!("{:06x}", rand::random::<u32>() >> 8), network })
    }

    /// The address of a machine. Number 0 is the host.
    pub fn address(&self, number: u8) -> Ipv4Addr {
        let last = if number == 0 { 1 } else { 10 + number };
        [10, 213, self.network, last].into()
    }

    pub(crate) fn cidr(&self) -> String {
        format!("10.213.{}.0/24", self.network)
    }

    /// slirp4netns uses the second address of its network for the gateway.
    pub(crate) fn gateway(&self) -> Ipv4Addr {
        [10, 213, self.network, 2].into()
    }

    /// slirp4netns forwards DNS queries for the third address to the host's name server.
    pub(crate) fn name_server(&self) -> Ipv4Addr {
        [10, 213, self.network, 3].into()
    }

    /// Connects the gateway's interface to the bridge. Fails if no gateway runs.
    pub(crate) async fn attach_gateway(&self) -> Result<(), MachineError> {
        let namespace = self.namespace_name();
        let set = format!("-n {namespace} link set {GATEWAY_INTERFACE}");
        ip(&format!("{set} master {BRIDGE}")).await?;
        // slirp4netns ignores the destination of frames. If it got those for a machine that is off, it would connect to
        // this machine itself, again and again, and use up the connections of its sshd after the boot.
        ip(&format!("{set} type bridge_slave flood off")).await?;
        for address in [self.gateway(), self.name_server()] {
            let bytes = address.octets().map(|byte| format!("{byte:02x}")).join(":");
            let entry = format!("52:55:{bytes} dev {GATEWAY_INTERFACE} master static");
            let arguments = format!("-n {namespace} fdb replace {entry}");
            run(BRIDGE_PROGRAM.command().args(arguments.split(' '))).await?;
        }
        ip(&format!("{set} up")).await.map(drop)
    }

    /// The name of a machine for systemd-nspawn: unique on this host, and short enough for an interface.
    pub fn machine_name(&self, number: u8) -> String {
        format!("m{number}-{}", self.id)
    }

    /// Removes the interface of a killed machine. The kernel also does this, but only after a
    /// delay, and the restarted machine needs an interface with the same name.
    pub async fn remove_interface(&self, machine: &str) {
        let _ = ip(&format!("-n {} link delete vb-{machine}", self.namespace_name())).await;
    }

    /// The file of the network namespace.
    pub fn namespace(&self) -> PathBuf {
        PathBuf::from("/run/netns").join(self.namespace_name())
    }

    pub(crate) fn namespace_name(&self) -> String {
        format!("mesoform-{}", self.id)
    }

    /// Creates the namespace, the bridge and the connection to the host, unless they exist.
    pub async fn connect(&self) -> Result<(), MachineError> {
        let (namespace, host_interface) = (self.namespace_name(), format!("mf-{}", self.id));
        if !self.namespace().exists() {
            ip(&format!("netns add {namespace}")).await?;
        }
        let in_namespace = |arguments: &str| format!("-n {namespace} {arguments}");
        if ip(&in_namespace(&format!("link show {BRIDGE}"))).await.is_err() {
            ip(&in_namespace(&format!("link add {BRIDGE} type bridge forward_delay 0"))).await?;
        }
        if ip(&format!("link show {host_interface}")).await.is_err() {
            let peer = format!("peer name {UPLINK} netns {namespace}");
            ip(&format!("link add {host_interface} type veth {peer}")).await?;
        }
        for arguments in [
            in_namespace("link set lo up"),
            in_namespace(&format!("link set {BRIDGE} up")),
            in_namespace(&format!("link set {UPLINK} master {BRIDGE} up")),
            format!("address replace {}/24 dev {host_interface}", self.address(0)),
            format!("link set {host_interface} up"),
        ] {
            ip(&arguments).await?;
        }
        let settings = PathBuf::from("/proc/sys/net/ipv4/neigh").join(host_interface);
        for (name, value) in ARP_SETTINGS {
            // The setting may be read-only. The machines work without it, only more slowly.
            let _ = std::fs::write(settings.join(name), value);
        }
        Ok(())
    }

    /// Deletes the namespace. The kernel removes the interfaces together with it.
    pub async fn disconnect(&self) -> Result<(), MachineError> {
        if self.namespace().exists() {
            ip(&format!("netns delete {}", self.namespace_name())).await?;
        }
        Ok(())
    }
}

async fn ip(arguments: &str) -> Result<String, MachineError> {
    run(IP.command().args(arguments.split(' '))).await
}

/// The first network, from `start` on, to which `/proc/net/route` has no route.
fn free_network(routes: &str, start: u8) -> Option<u8> {
    // Addresses are hexadecimal, in little-endian byte order.
    let hex = |text: &str| u32::from_str_radix(text, 16).ok().map(u32::swap_bytes);
    let route = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        Some((hex(fields.get(1)?)?, hex(fields.get(7)?)?))
    };
    // The default route has the mask 0.
    let is_default = |(_, mask): &(u32, u32)| *mask == 0;
    let routes: Vec<(u32, u32)> =
        routes.lines().filter_map(route).filter(|route| !is_default(route)).collect();
    let mut candidates = (0..=u8::MAX).map(|offset| start.wrapping_add(offset));
    candidates.find(|network| {
        let (address, mask) = (u32::from_be_bytes([10, 213, *network, 0]), 0xffff_ff00);
        let is_separate = |(destination, route_mask): &(u32, u32)| {
            (destination ^ address) & mask & route_mask != 0
        };
        routes.iter().all(is_separate)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn network_with_a_route_is_not_used() {
        let head = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\n";
        let default = "eth0\t00000000\t0100A8C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n";
        // 10.213.7.0/24 and 10.0.0.0/8.
        let neighbour = "mf-1\t0007D50A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n";
        let vpn = "vpn\t0000000A\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n";
        assert_eq!(free_network(&format!("{head}{default}{neighbour}"), 7), Some(8));
        assert_eq!(free_network(&format!("{head}{default}{neighbour}"), 255), Some(255));
        assert_eq!(free_network(&format!("{head}{default}{vpn}"), 0), None);
    }
}
