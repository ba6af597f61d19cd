//! The settings that the scheduler shares with the services that follow the table of endpoints.

use crate::{NameSettings, PkiPaths, RouteSettings};
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// How a service follows the table of endpoints, and what it announces about its host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FeedSettings {
    pub cluster: String,
    /// The name or address at which other hosts reach this host.
    pub address: String,
    /// The ports of the cluster's services on this host: `quorum`, `master`, `scheduler`, `agent`
    /// and `balancer`.
    pub services: BTreeMap<String, u16>,
    /// `host:port` of each scheduler's API (8080).
    pub schedulers: Vec<String>,
    pub pki: PkiPaths,
    /// The service's own folder. It contains the copy of the table.
    pub data_dir: PathBuf,
}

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
