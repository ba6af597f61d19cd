//! The field `ipAddress` of Marathon 1.x, which `networks` and port mappings replace since 1.5.

use super::network::IpAddress;
use super::read::Object;
use super::{Container, ContainerKind, PortMapping, Problems};

/// Reads the field `ipAddress`. Its ports are added to `container`, which is created if necessary.
pub fn read(
    object: &Object<'_>,
    container: &mut Option<Container>,
    problems: &mut Problems,
) -> Option<IpAddress> {
    let ip = object.object("ipAddress", problems)?;
    let container = container.get_or_insert_with(|| Container::of(ContainerKind::Mesos));
    let discovery = ip.object("discovery", problems);
    let ports = discovery.and_then(|discovery| discovery.objects("ports", problems));
    let ports: Vec<PortMapping> =
        ports.unwrap_or_default().iter().map(|port| read_discovery_port(port, problems)).collect();
    if !ports.is_empty() {
        if container.kind == ContainerKind::Docker {
            problems.add("/ipAddress", "ipAddress/discovery is not allowed for Docker containers");
        }
        if container.port_mappings.is_some() {
            let message =
                "container.portMappings and ipAddress.discovery.ports must not both be set";
            problems.add("/ipAddress", message);
        }
        container.port_mappings = Some(ports);
    }
    Some(IpAddress {
        name: ip.string("networkName", problems).filter(|name| !name.is_empty()),
        labels: ip.text_map("labels", problems).unwrap_or_default(),
    })
}

/// Discovery ports belong to the task's own address, so no host ports are used.
fn read_discovery_port(port: &Object<'_>, problems: &mut Problems) -> PortMapping {
    PortMapping {
        container_port: port.port("number", problems).unwrap_or_default(),
        name: port.required("name", problems),
        protocol: port.choice("protocol", problems).unwrap_or_default(),
        labels: port.text_map("labels", problems).unwrap_or_default(),
        ..PortMapping::default()
    }
}
