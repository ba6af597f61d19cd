use crate::{PkiPaths, Settings};
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// `overlay.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OverlaySettings {
    pub format: u32,
    pub cluster: String,
    /// The name or address at which other hosts reach this host.
    pub address: String,
    /// `host:port` of each master's port for the cluster's services (5055).
    pub masters: Vec<String>,
    pub pki: PkiPaths,
    /// The range that contains the subnets of all hosts.
    pub range: Ipv4Net,
    /// The UDP port of VXLAN.
    pub port: u16,
    pub data_dir: PathBuf,
    /// The file that tells the agent the subnet of this host.
    pub network_file: PathBuf,
    /// Set if the network is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wireguard: Option<WireGuardSettings>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WireGuardSettings {
    pub port: u16,
    /// `None`: it follows from that of the host's interface.
    pub mtu: Option<u32>,
    /// The ranges that other hosts reach through the tunnel.
    pub tcp_ports: Vec<(u16, u16)>,
    pub udp_ports: Vec<(u16, u16)>,
    /// These stay outside, even if a range contains them.
    pub spared_ports: Vec<u16>,
    /// The host replaces its key when this number changes.
    pub key_generation: u32,
}

impl Settings for OverlaySettings {}
