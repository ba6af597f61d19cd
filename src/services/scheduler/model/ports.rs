//! The ports of an app, from port definitions or port mappings.

use super::port_definition::Protocol;
use super::{AppDefinition, Instance, PortMapping};
use std::collections::{BTreeMap, BTreeSet};

/// The host port that an instance needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostPort {
    /// No host port, since the task has its own address.
    None,
    Any,
    Fixed(u16),
}

/// One port of an app.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct AppPort<'a> {
    pub name: Option<&'a str>,
    pub protocol: Protocol,
    pub labels: &'a BTreeMap<String, String>,
    pub host: HostPort,
    /// The `containerPort` of a port mapping or, with the host's network, the `port` of a port definition.
    /// 0: not set.
    pub requested: u16,
    pub service_port: u16,
    /// `None` with the host's network.
    pub mapping: Option<&'a PortMapping>,
}

/// A port of an instance.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct AssignedPort<'a> {
    pub port: AppPort<'a>,
    /// The host port; `None` if the task is only reachable at its own address.
    pub host: Option<u16>,
    /// The port in the task's network. `None`: a port that the image exposes, which only the agent
    /// knows.
    pub container: Option<u16>,
}

impl AssignedPort<'_> {
    /// The port for clients: the host port, or the port at the container's own address.
    pub fn client_port(&self) -> Option<u16> {
        self.host.or(self.container)
    }
}

impl AppDefinition {
    /// The ports, in order: `PORT0`, `PORT1`….
    pub fn ports(&self) -> impl Iterator<Item = AppPort<'_>> {
        // An app has either port definitions or port mappings, never both.
        let require_ports = self.require_ports;
        let defined =
            self.port_definitions.iter().map(move |d| AppPort::from_definition(d, require_ports));
        defined.chain(self.port_mappings().iter().map(AppPort::from_mapping))
    }

    /// The port mappings of the container; empty with the host's network.
    pub fn port_mappings(&self) -> &[PortMapping] {
        self.container.as_ref().and_then(|c| c.port_mappings.as_deref()).unwrap_or_default()
    }

    /// The service ports, on which load balancers listen for this app.
    pub fn service_ports(&self) -> Vec<u16> {
        self.ports().map(|port| port.service_port).collect()
    }

    /// The service ports that are not assigned yet.
    pub fn unassigned_service_ports(&mut self) -> Vec<&mut u16> {
        // With `requirePorts`, the definitions contain host ports.
        let are_service_ports = self.has_host_network() && !self.require_ports;
        let defined = self.port_definitions.iter_mut().filter(|_| are_service_ports);
        let defined = defined.map(|d| &mut d.port);
        let mappings = self.container.iter_mut().flat_map(|c| &mut c.port_mappings).flatten();
        defined.chain(mappings.map(|m| &mut m.service_port)).filter(|port| **port == 0).collect()
    }

    /// The ports of `instance`.
    pub fn assigned_ports(&self, instance: &Instance) -> Vec<AssignedPort<'_>> {
        let mut host_ports = instance.ports.iter().copied();
        let mut taken: BTreeSet<u16> = self.ports().map(|port| port.requested).collect();
        taken.extend(&instance.ports);
        let seed = instance.id.as_str();
        let mut ports = Vec::new();
        for port in self.ports() {
            let host = if port.host == HostPort::None { None } else { host_ports.next() };
            let container = match port.mapping {
                None => host,
                Some(mapping) if mapping.takes_port_from_image() => None,
                Some(mapping) if mapping.container_port != 0 => Some(mapping.container_port),
                Some(_) => host.or_else(|| Some(free_port(seed, &mut taken))),
            };
            ports.push(AssignedPort { port, host, container });
        }
        ports
    }
}

impl<'a> AppPort<'a> {
    fn from_definition(definition: &'a super::PortDefinition, require_ports: bool) -> Self {
        let host = match definition.port {
            port if require_ports && port != 0 => HostPort::Fixed(port),
            _ => HostPort::Any,
        };
        Self {
            name: definition.name.as_deref(),
            protocol: definition.protocol,
            labels: &definition.labels,
            host,
            requested: definition.port,
            service_port: definition.port,
            mapping: None,
        }
    }

    fn from_mapping(mapping: &'a PortMapping) -> Self {
        let host = match mapping.host_port {
            None => HostPort::None,
            Some(0) => HostPort::Any,
            Some(port) => HostPort::Fixed(port),
        };
        Self {
            name: mapping.name.as_deref(),
            protocol: mapping.protocol,
            labels: &mapping.labels,
            host,
            requested: mapping.container_port,
            service_port: mapping.service_port,
            mapping: Some(mapping),
        }
    }
}

/// A port above 1024 for a container with its own address and no fixed port. It is derived from the
/// instance's id, so that each call returns the same port for an instance.
fn free_port(seed: &str, taken: &mut BTreeSet<u16>) -> u16 {
    const FIRST: u32 = 1025;
    const COUNT: u32 = 65536 - FIRST;
    // The hash function is FNV-1a.
    let hash = seed
        .bytes()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    let start = hash % COUNT;
    let nth = |n: u32| u16::try_from(FIRST + (start + n) % COUNT).ok();
    let port = (0..COUNT).filter_map(nth).find(|port| !taken.contains(port)).unwrap_or(u16::MAX);
    taken.insert(port);
    port
}
