//! The overlay network between the containers of all hosts: the kernel's VXLAN, in routed form, or its WireGuard.
//!
//! Each host leases a subnet from the leading master, and has a route to the subnet of each other host (its peers). No
//! packet passes this service, and it removes nothing when it stops, so the network works without it.

mod app_ports;
mod bridge;
mod error;
mod filter;
mod findings;
mod firewall;
mod host_ports;
mod key;
mod leasing;
mod masters;
mod netlink;
mod network;
mod offload;
mod paths;
mod published;
mod routes;
mod run;
mod switch;
#[cfg(test)]
mod tests;
mod topology;
mod underlay;
mod vxlan;
mod wireguard;

pub use error::OverlayError;
pub use run::{run, tear_down};
