use super::Core;
use crate::model::{AppDefinition, Problems};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The range of automatic service ports. Marathon's default.
const AUTOMATIC_PORTS: RangeInclusive<u16> = mesoform_endpoints::Port::AUTOMATIC;

/// A set of ports as a bitmap, which is small enough to copy for each change.
#[derive(Debug, Clone)]
pub struct PortSet(Box<[u64; 1024]>);

impl PortSet {
    pub fn contains(&self, port: u16) -> bool {
        self.0[usize::from(port / 64)] >> (port % 64) & 1 == 1
    }

    pub fn insert(&mut self, port: u16) {
        self.0[usize::from(port / 64)] |= 1 << (port % 64);
    }

    pub fn remove(&mut self, port: u16) {
        self.0[usize::from(port / 64)] &= !(1 << (port % 64));
    }

    /// The lowest port in `range` that is not in the set.
    fn first_free(&self, range: RangeInclusive<u16>) -> Option<u16> {
        let mut port = *range.start();
        while range.contains(&port) {
            // The bits from `port` to the end of its word.
            let word = self.0[usize::from(port / 64)] >> (port % 64);
            let taken = word.trailing_ones() as u16;
            if taken < 64 - port % 64 {
                return Some(port + taken).filter(|port| range.contains(port));
            }
            port = port.checked_add(taken)?;
        }
        None
    }
}

impl Default for PortSet {
    fn default() -> Self {
        Self(Box::new([0; 1024]))
    }
}

/// The service ports of all apps.
#[derive(Debug, Default)]
pub struct ServicePorts {
    taken: PortSet,
    /// The number of port definitions and mappings that use each port.
    users: BTreeMap<u16, usize>,
}

impl ServicePorts {
    pub fn taken(&self) -> &PortSet {
        &self.taken
    }

    pub fn add(&mut self, app: &AppDefinition) {
        for port in app.service_ports() {
            self.taken.insert(port);
            *self.users.entry(port).or_default() += 1;
        }
    }

    pub fn remove(&mut self, app: &AppDefinition) {
        for port in app.service_ports() {
            let Some(users) = self.users.get_mut(&port) else { continue };
            *users -= 1;
            if *users == 0 {
                self.users.remove(&port);
                self.taken.remove(port);
            }
        }
    }
}

impl Core {
    /// Assigns a service port to each port definition or port mapping that has none, and adds the
    /// app's ports to `taken`. An existing app keeps its current ports, unless `taken` contains
    /// them. With `requirePorts`, the port is a host port and not assigned here.
    pub(super) fn assign_service_ports(
        &self,
        app: &mut AppDefinition,
        taken: &mut PortSet,
    ) -> Result<(), Problems> {
        app.service_ports().into_iter().for_each(|port| taken.insert(port));
        let path =
            if app.has_host_network() { "/portDefinitions" } else { "/container/portMappings" };
        let before = self.state.apps.get(&app.id);
        let current = before.map(|before| before.service_ports()).unwrap_or_default();
        let mut current = current.into_iter().filter(|port| AUTOMATIC_PORTS.contains(port));
        for port in app.unassigned_service_ports() {
            let kept = current.find(|port| !taken.contains(*port));
            let free = kept.or_else(|| taken.first_free(AUTOMATIC_PORTS));
            *port = free.ok_or_else(|| Problems::single(path, NO_FREE_PORT))?;
            taken.insert(*port);
        }
        Ok(())
    }
}

const NO_FREE_PORT: &str =
    "all service ports from 10000 to 20000 are in use; set a service port explicitly";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_free_port_is_found() {
        let mut ports = PortSet::default();
        for expected in 100..=300 {
            assert_eq!(ports.first_free(100..=300), Some(expected));
            ports.insert(expected);
        }
        assert_eq!(ports.first_free(100..=300), None);
        for free in [100, 127, 128, 300] {
            ports.remove(free);
            assert_eq!(ports.first_free(100..=300), Some(free));
            ports.insert(free);
        }
        (65_500..=65_535).for_each(|port| ports.insert(port));
        assert_eq!(ports.first_free(65_500..=65_535), None);
    }
}
