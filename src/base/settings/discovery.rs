use crate::{NameSettings, RouteSettings};
use ipnet::{IpNet, Ipv4Net};
use serde::{Deserialize, Serialize};

/// Tells the scheduler which of the services DNS, balancer and overlay the cluster has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DiscoverySettings {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub names: Option<NameSettings>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub routes: Option<RouteSettings>,
    /// The names of the hosts with a balancer. A new leader waits for them before it stops an
    /// instance.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub balancers: Vec<String>,
    /// The range of the overlay network's addresses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overlay: Option<Ipv4Net>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expose: Option<Expose>,
    /// The host ports of apps with routes answer only the cluster (`mesoform_host_ports`).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub guards_host_ports: bool,
    /// As in [`crate::PrivacySettings`], to tell users who can reach an app.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub trusted_networks: Vec<IpNet>,
    /// The cluster runs on one machine, and does not change its packet filter.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_local: bool,
}

/// Which apps are public (`mesoform_expose`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Expose {
    /// All but those whose labels restrict access.
    All,
    /// Only those whose labels ask for a route.
    Labelled,
}
