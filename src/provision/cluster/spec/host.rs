use super::Extras;
use crate::Service;
use mesoform_inventory::Value;
use mesoform_plan::{PackageManager, Registries};
use mesoform_settings::{Attribute, ResourceSettings};
use mesoform_transport::TargetOptions;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

/// A host of the cluster, from the inventory.
#[derive(Debug, Clone)]
pub struct HostSpec {
    /// Name in the inventory.
    pub name: String,
    /// Host name in the APIs of Mesos and Marathon: the name in the inventory, with its domain.
    pub hostname: String,
    /// Name or address that the other hosts use.
    pub address: String,
    pub services: BTreeSet<Service>,
    /// The number (`zoo_id`) of the host's voter, if the host runs a server of the key-value store.
    pub slot: Option<u8>,
    pub attributes: Vec<Attribute>,
    pub resources: ResourceSettings,
    /// Architecture as in `uname -m`, for the user data of `mesoform render` (`mesoform_arch`).
    /// `up` detects the architecture instead.
    pub arch: String,
    /// Package manager, for the user data of `mesoform render` (`mesoform_package_manager`).
    /// `up` detects the package manager instead.
    pub package_manager: PackageManager,
    /// Set if the host needs a container engine (`mesoform_docker`), with its registry settings.
    pub engine: Option<Registries>,
    /// Files and units that the operator adds.
    pub extras: Extras,
    /// Merged into the host's `#cloud-config`.
    pub extra_cloud_config: Option<Value>,
    /// The host is not in the inventory, but has joined with the lasting token.
    pub has_joined: bool,
    /// How to connect to the host.
    pub connection: TargetOptions,
}

impl HostSpec {
    pub fn runs(&self, service: Service) -> bool {
        self.services.contains(&service)
    }

    /// Whether the host runs a voter, a master or a scheduler.
    pub fn is_central(&self) -> bool {
        Service::CENTRAL.iter().any(|service| self.runs(*service))
    }

    /// `address:port`, with an IPv6 address in brackets.
    pub fn at(&self, port: u16) -> String {
        match self.address.parse::<IpAddr>() {
            Ok(IpAddr::V6(v6)) => format!("[{v6}]:{port}"),
            _ => format!("{}:{port}", self.address),
        }
    }

    /// The address at which the operator logs in, if the other hosts use another one.
    pub fn outer_address(&self) -> Option<IpAddr> {
        let address: IpAddr = self.connection.address.as_ref()?.parse().ok()?;
        (!address.is_loopback() && self.address.parse() != Ok(address)).then_some(address)
    }

    /// Like [`Self::at`], for the operator.
    pub fn outer_endpoint(&self, port: u16) -> String {
        let outer = self.outer_address().map(|address| SocketAddr::new(address, port));
        outer.map_or_else(|| self.at(port), |it| it.to_string())
    }

    /// DNS names and addresses for the host's certificates.
    pub fn subject_names(&self) -> (Vec<String>, Vec<IpAddr>) {
        let mut dns = vec![self.hostname.clone(), "localhost".to_owned()];
        let mut ips = vec![IpAddr::from([127, 0, 0, 1])];
        let outer = self.outer_address().map(|address| address.to_string());
        for name in [&self.name, &self.address].into_iter().chain(&outer) {
            match name.parse::<IpAddr>() {
                Ok(ip) if !ips.contains(&ip) => ips.push(ip),
                Err(_) if !dns.contains(name) => dns.push(name.clone()),
                _ => {}
            }
        }
        (dns, ips)
    }
}
