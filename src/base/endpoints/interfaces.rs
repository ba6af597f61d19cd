//! Tells a host's interfaces to containers from those to other hosts.

use mesoform_subnets::{BRIDGE_INTERFACE, VXLAN_INTERFACE, WIREGUARD_INTERFACE};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The interfaces behind which there are only containers. `*` stands for any text.
const CONTAINER_INTERFACES: [&str; 6] =
    [BRIDGE_INTERFACE, VXLAN_INTERFACE, WIREGUARD_INTERFACE, "docker0", "podman*", "cni-podman*"];

/// Every host receives them.
pub(crate) const MAX_ADDRESSES: usize = 16;

/// Without those that have the same value on many hosts. `None`: they cannot be read.
pub fn own_addresses() -> Option<BTreeSet<IpAddr>> {
    let all = nix::ifaddrs::getifaddrs().ok()?;
    let external = all.filter(|it| !is_for_containers(&it.interface_name));
    let addresses = external.filter_map(|it| {
        let address = it.address?;
        if let Some(v4) = address.as_sockaddr_in().map(|it| it.ip()) {
            return (!v4.is_loopback() && !v4.is_link_local()).then_some(IpAddr::V4(v4));
        }
        let v6 = address.as_sockaddr_in6()?.ip();
        (!v6.is_loopback() && !v6.is_unicast_link_local()).then_some(IpAddr::V6(v6))
    });
    Some(addresses.take(MAX_ADDRESSES).collect())
}

/// The names and patterns of the interfaces behind which there are only containers. Docker's bridges are listed one
/// by one, since their prefix also matches bridges to the outside, such as `br-lan`.
pub fn container_interfaces() -> BTreeSet<String> {
    let present = nix::ifaddrs::getifaddrs().into_iter().flatten().map(|it| it.interface_name);
    let bridges = present.filter(|name| is_docker_bridge(name));
    bridges.chain(CONTAINER_INTERFACES.map(str::to_owned)).collect()
}

fn is_for_containers(name: &str) -> bool {
    let matches = |pattern: &&str| {
        pattern.strip_suffix('*').map_or(name == *pattern, |prefix| name.starts_with(prefix))
    };
    CONTAINER_INTERFACES.iter().any(matches) || is_docker_bridge(name)
}

/// Docker names the bridges of further networks after their ids.
fn is_docker_bridge(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.strip_prefix("br-").is_some_and(is_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bridges_of_the_host_are_not_for_containers() {
        for name in ["docker0", "br-3f9a1c07be52", "podman1", "mesoform0"] {
            assert!(is_for_containers(name), "{name}");
        }
        for name in ["br-lan", "br0", "vmbr0", "eth0", "docker0x"] {
            assert!(!is_for_containers(name), "{name}");
        }
    }
}
