//! The addresses of the overlay network: its range, and the subnet that each host leases. Does no IO.
//!
//! The overlay service of a host sends a [`Claim`] to the leading master, which answers with all [`Leases`]. The service
//! then describes its [`HostNetwork`] in a file, from which executors create the network of the container engine.

mod leases;
mod range;
#[cfg(test)]
mod tests;
mod tunnel;

pub use ipnet::Ipv4Net;
pub use leases::{Claim, Lease, Leases, RangeFull};
pub use range::{OverlayRange, RangeError, Subnet, is_private};
pub use tunnel::{AppPorts, PublicKey, Tunnel};

use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The route for a [`Claim`] on the masters' internal port.
pub const CLAIM_PATH: &str = "/mesoform/overlay";
/// The key of the [`Leases`] in the quorum.
pub const LEASES_KEY: &str = "/mesoform/master/overlay";
/// How long a master delays its response while the host knows the current leases.
pub const CLAIM_WAIT: Duration = Duration::from_secs(20);

/// The VXLAN interface of a host.
pub const VXLAN_INTERFACE: &str = "mesoform-vxlan";
/// Takes its place in an encrypted network.
pub const WIREGUARD_INTERFACE: &str = "mesoform-wg";
/// The overlay service lists the subnets and addresses of its encrypted peers here, as a JSON object.
pub const TUNNELS_FILE: &str = "/run/mesoform/overlay/tunnels.json";
/// The port of the discard protocol. Hosts refuse it at their gateway address, which shows that a tunnel works.
pub const PROBE_PORT: u16 = 9;
/// The bridge of [`ENGINE_NETWORK`].
pub const BRIDGE_INTERFACE: &str = "mesoform0";
/// The network of Docker or Podman that has the host's subnet.
pub const ENGINE_NETWORK: &str = "mesoform";
/// The label of [`ENGINE_NETWORK`] with its subnet. It also shows that mesoform has created the network.
pub const SUBNET_LABEL: &str = "mesoform.subnet";

/// An agent has this attribute while its obstacle for containers spares those that are in the overlay network.
pub const WORKS_ATTRIBUTE: &str = "mesoform_overlay_works";

/// A host's part of the overlay network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostNetwork {
    pub subnet: Subnet,
    pub mtu: u32,
}
