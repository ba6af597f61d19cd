//! Decides who may use the server: this host and its containers. Routers do not forward packets to the server's
//! link-local address, but a neighbour can send them to the host directly.

use crate::responder::Client;
use ipnet::IpNet;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::sys::socket::SockaddrStorage;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How old the list of networks may be for a client in it.
const MAX_AGE: Duration = Duration::from_secs(10);
/// The same for any other client, which may be the first container on a new bridge.
const MAX_AGE_FOR_UNKNOWN: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub struct Clients(Mutex<Networks>);

#[derive(Debug, Default)]
struct Networks {
    list: Vec<IpNet>,
    read_at: Option<Instant>,
}

impl Clients {
    pub fn identify(&self, client: IpAddr) -> Client {
        if client.is_loopback() {
            return Client::Host;
        }
        let mut networks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = networks.identify(client);
        let max_age = if known == Client::Foreign { MAX_AGE_FOR_UNKNOWN } else { MAX_AGE };
        if networks.read_at.is_some_and(|read_at| read_at.elapsed() < max_age) {
            return known;
        }
        match getifaddrs() {
            Ok(addresses) => networks.list = addresses.filter_map(|a| local_network(&a)).collect(),
            Err(error) => tracing::debug!(%error, "cannot list the addresses of this host"),
        }
        networks.read_at = Some(Instant::now());
        networks.identify(client)
    }
}

impl Networks {
    fn identify(&self, client: IpAddr) -> Client {
        match self.list.iter().find(|network| network.contains(&client)) {
            Some(network) if network.addr() == client => Client::Host,
            Some(_) => Client::Container(client),
            None => Client::Foreign,
        }
    }
}

/// The whole subnet on a bridge of containers, and only the host's own address on any other interface.
fn local_network(interface: &InterfaceAddress) -> Option<IpNet> {
    let ip = |address: Option<&SockaddrStorage>| {
        let v4 = address?.as_sockaddr_in().map(|address| IpAddr::V4(address.ip()));
        v4.or_else(|| address?.as_sockaddr_in6().map(|address| IpAddr::V6(address.ip())))
    };
    let address = ip(interface.address.as_ref())?;
    match is_container_bridge(Path::new("/sys/class/net"), &interface.interface_name) {
        true => IpNet::with_netmask(address, ip(interface.netmask.as_ref())?).ok(),
        false => Some(address.into()),
    }
}

/// Whether `name` is a bridge that has only veth devices as ports. Names tell nothing, since users can choose them.
fn is_container_bridge(interfaces: &Path, name: &str) -> bool {
    let Ok(mut ports) = interfaces.join(name).join("brif").read_dir() else { return false };
    ports.all(|port| port.is_ok_and(|port| !leaves_host(&interfaces.join(port.file_name()))))
}

/// sysfs does not name the type veth, but it marks the others: hardware, taps, and devices such as bonds, VLANs and
/// tunnels.
fn leaves_host(interface: &Path) -> bool {
    let uevent = std::fs::read_to_string(interface.join("uevent")).unwrap_or_default();
    let is_mark = |name: &str| matches!(name, "device" | "tun_flags") || name.starts_with("lower_");
    let mut files = interface.read_dir().into_iter().flatten().flatten();
    uevent.contains("DEVTYPE=") || files.any(|file| is_mark(&file.file_name().to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn bridge_with_a_way_out_of_the_host_is_not_for_containers() {
        let is_for_containers = |port_file: &str, content: &str| {
            let interfaces = tempfile::tempdir().unwrap();
            for folder in ["br0/brif/veth1", "br0/brif/port", "veth1", "port"] {
                fs::create_dir_all(interfaces.path().join(folder)).unwrap();
            }
            fs::write(interfaces.path().join("port").join(port_file), content).unwrap();
            assert!(!is_container_bridge(interfaces.path(), "veth1"));
            is_container_bridge(interfaces.path(), "br0")
        };
        assert!(is_for_containers("uevent", "INTERFACE=port\nIFINDEX=7\n"));
        assert!(!is_for_containers("uevent", "DEVTYPE=vxlan\nINTERFACE=port\n"));
        for mark in ["device", "tun_flags", "lower_eth0"] {
            assert!(!is_for_containers(mark, ""), "{mark}");
        }
    }
}
