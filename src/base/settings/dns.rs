use crate::{FeedSettings, Settings};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// The settings that decide which DNS names an app has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NameSettings {
    /// The zone of containers' host names, in lower case and without a final dot.
    pub zone: String,
}

/// `dns.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DnsSettings {
    pub format: u32,
    pub feed: FeedSettings,
    /// For UDP and TCP.
    pub listen: SocketAddr,
    /// See [`NameSettings::zone`].
    pub zone: String,
    /// The file with the servers for all other names.
    pub resolv_conf: PathBuf,
}

impl Settings for DnsSettings {}

/// The DNS service that the containers of an agent use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ContainerDns {
    pub address: IpAddr,
    /// See [`NameSettings::zone`].
    pub zone: String,
}
