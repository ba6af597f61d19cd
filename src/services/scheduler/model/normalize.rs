//! Applies Marathon 1.10's defaults for networks and ports.

use super::{
    AppDefinition, Container, ContainerKind, HealthProtocol, Network, NetworkMode, PortDefinition,
    PortMapping,
};

/// `ports` comes from the field `ports` or `portDefinitions` of the definition.
pub fn normalize(mut app: AppDefinition, ports: Option<Vec<PortDefinition>>) -> AppDefinition {
    if app.networks.is_empty() {
        app.networks = Network::default_list();
    }
    if app.has_host_network() {
        app.port_definitions = ports.unwrap_or_else(PortDefinition::default_list);
        if let Some(container) = &mut app.container {
            container.port_mappings = None;
        }
    } else {
        // These fields are only for the host's network.
        app.port_definitions = Vec::new();
        app.require_ports = false;
        let container = app.container.get_or_insert_with(|| Container::of(ContainerKind::Mesos));
        let bridge = app.networks.iter().any(|network| network.mode == NetworkMode::Bridge);
        map_ports(container, ports.map_or(0, |ports| ports.len()), bridge);
    }
    if app.accepted_resource_roles.is_empty() {
        app.accepted_resource_roles = AppDefinition::default_roles();
    }
    for check in &mut app.health_checks {
        if check.protocol == HealthProtocol::Command {
            (check.port, check.port_index) = (None, None);
        } else if check.port.is_none() && check.port_index.is_none() {
            check.port_index = Some(0);
        }
    }
    app
}

/// Adds mappings, so that there is one for each port. With a bridge, each mapping gets a host port.
fn map_ports(container: &mut Container, count: usize, bridge: bool) {
    let mappings = container.port_mappings.get_or_insert_with(PortMapping::default_list);
    while mappings.len() < count {
        mappings.push(PortMapping::default());
    }
    for mapping in mappings.iter_mut().filter(|_| bridge) {
        mapping.host_port = mapping.host_port.or(Some(0));
    }
}
