use crate::{NameSettings, RouteSettings};
use ipnet::Ipv4Net;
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
}
