//! Decides which hosts run DNS, balancer and overlay.

use super::reader::Reader;
use super::{ClusterSpec, Options};
use crate::Service;
use mesoform_inventory::Host;
use mesoform_settings::DiscoverySettings;
use std::collections::BTreeSet;

/// Adds the services that variables switch on. The group `balancers` has been applied.
pub(super) fn add_services(members: &mut [(&Host, BTreeSet<Service>)], options: &Options) {
    let has_balancers = members.iter().any(|(_, services)| services.contains(&Service::Balancer));
    let masters_balance = !has_balancers && options.balancer.domain.is_some();
    for (_, services) in members {
        if masters_balance && services.contains(&Service::Master) {
            services.insert(Service::Balancer);
        }
        services.extend(options.dns.is_on().then_some(Service::Dns));
        services.extend(options.overlay.is_on().then_some(Service::Overlay));
    }
}

/// Reports the ports of the balancer that another service of the same host uses too.
pub(super) fn check_balancer_ports(
    members: &[(&Host, BTreeSet<Service>)],
    options: &Options,
    reader: &mut Reader,
) {
    let balancers = members.iter().filter(|(_, services)| services.contains(&Service::Balancer));
    let neighbours: BTreeSet<Service> = balancers.flat_map(|(_, all)| all).copied().collect();
    let mut ports = options.ports_of_services();
    ports.retain(|(_, service, _)| neighbours.contains(service));
    for (index, (port, service, name)) in ports.iter().enumerate() {
        let other = ports[..index].iter().find(|(other, ..)| other == port);
        if let Some((_, _, other)) = other.filter(|_| *service == Service::Balancer) {
            let (name, other) = (format!("mesoform_{name}"), format!("mesoform_{other}"));
            let origin = reader.origin(&[&name, &other]);
            let cause = format!("{name} and {other} are both {port}");
            reader.spec_errors.add(&origin, cause, "use different ports");
        }
    }
}

impl Options {
    /// The TCP ports that services need on all addresses of their hosts, each with its service and
    /// its variable without `mesoform_`.
    pub fn ports_of_services(&self) -> Vec<(u16, Service, &'static str)> {
        let of_balancer = self.balancer.ports().into_iter();
        let of_balancer = of_balancer.map(|(port, variable)| (port, Service::Balancer, variable));
        self.core_ports().chain(of_balancer).collect()
    }

    /// The same without the balancer.
    pub(crate) fn core_ports(&self) -> impl Iterator<Item = (u16, Service, &'static str)> {
        self.ports
            .all()
            .into_iter()
            .chain(self.libmesos_port.map(|port| (port, Service::Master, "libmesos_port")))
    }

    /// Whether a variable says that no host runs `service`.
    pub fn is_switched_off(&self, service: Service) -> bool {
        match service {
            Service::Dns => self.dns.switch == Some(false),
            Service::Overlay => self.overlay.switch == Some(false),
            _ => false,
        }
    }
}

impl ClusterSpec {
    /// What the scheduler must know about DNS, balancer and overlay.
    pub fn discovery(&self) -> DiscoverySettings {
        let Options { dns, balancer, overlay, privacy, .. } = &self.options;
        let hosts = self.hosts_with(Service::Balancer);
        let balancers: Vec<String> = hosts.map(|host| host.hostname.clone()).collect();
        DiscoverySettings {
            names: dns.names(),
            routes: (!balancers.is_empty()).then(|| balancer.routes_with_certified_names()),
            balancers,
            overlay: overlay.is_on().then_some(overlay.range),
            expose: privacy.expose,
            guards_host_ports: privacy.guards_host_ports,
            trusted_networks: privacy.trusted_networks.clone(),
            is_local: false,
        }
    }
}
