//! The private network and the firewall around the machines of a cluster.

use ipnet::IpNet;
use mesoform_cluster::{Auth, ClusterSpec, Service};
use mesoform_settings::Scheme;
use std::collections::BTreeSet;

const SSH_PORT: u16 = 22;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Perimeter {
    pub cluster: String,
    /// As in [`crate::Labels::cluster_id`].
    pub cluster_id: String,
    /// As in [`crate::NewDevice::location`].
    pub locations: BTreeSet<String>,
    /// The ports of TCP that everyone may use.
    pub open_ports: BTreeSet<u16>,
    /// They may use all ports.
    pub trusted_networks: Vec<IpNet>,
    /// The ids of the machines that exist.
    pub machines: Vec<String>,
}

/// The result of [`crate::Provider::protect`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Protection {
    /// The provider has no such service.
    Unsupported,
    /// With the reason.
    Impossible(String),
    /// With the changes that this took, or would take.
    Active(Vec<String>),
}

/// SSH, the load balancer, and those ports of the APIs that need credentials and keep them secret.
pub(crate) fn open_ports(spec: &ClusterSpec) -> BTreeSet<u16> {
    let options = &spec.options;
    let mut ports: BTreeSet<u16> =
        spec.hosts.iter().filter_map(|host| host.connection.port).chain([SSH_PORT]).collect();
    if spec.hosts_with(Service::Balancer).next().is_some() {
        let routes = options.balancer.routes();
        ports.extend(routes.https_port.into_iter().chain([routes.http_port]));
    }
    if options.auth == Auth::Basic && options.scheme == Scheme::Https {
        ports.extend([options.ports.master, options.ports.scheduler]);
    }
    ports
}
