use mesoform_identity::IdentityError;
use mesoform_subnets::{Ipv4Net, OverlayRange, RangeError};
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use thiserror::Error;

pub(crate) type Result<T> = std::result::Result<T, OverlayError>;

/// Why the overlay network cannot be set up or removed.
#[derive(Debug, Error)]
pub enum OverlayError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("mesoform_overlay_range: {0}")]
    Range(#[from] RangeError),
    #[error("the client for the masters cannot be created: {cause}")]
    Client { cause: String },
    #[error("this host's address {name} is unusable: {cause}")]
    Address { name: String, cause: String },
    #[error("the range {range} overlaps this host's route to {route}")]
    Overlap { range: OverlayRange, route: Ipv4Net },
    #[error("UDP port {0} is in use")]
    PortInUse(u16),
    #[error("the kernel has no VXLAN")]
    NoVxlan,
    #[error("the kernel has no WireGuard")]
    NoWireGuard,
    #[error("UDP port {0} is in use")]
    TunnelPortInUse(u16),
    #[error("cannot {action}: {cause}")]
    Kernel { action: &'static str, cause: io::Error },
    #[error("cannot change the packet filter: {0}")]
    Filter(io::Error),
    #[error("{0}")]
    Refused(String),
    #[error("the host {peer} cannot be reached from {own}")]
    OtherFamily { peer: IpAddr, own: IpAddr },
    #[error("`{command}` failed: {cause}")]
    Command { command: String, cause: String },
    #[error("{}: {cause}", path.display())]
    File { path: PathBuf, cause: io::Error },
}

impl OverlayError {
    pub(crate) fn cure(&self) -> &'static str {
        match self {
            Self::Address { .. } => "set mesoform_address to an IP address",
            Self::Overlap { .. } => "remove that network, or set another mesoform_overlay_range",
            Self::PortInUse(_) => "stop the program that uses it, or set mesoform_overlay_port",
            Self::NoVxlan => "install the kernel module vxlan",
            Self::NoWireGuard => "use Linux 5.6 or later with the module wireguard",
            Self::TunnelPortInUse(_) => {
                "stop the program that uses it, or set mesoform_wireguard_port"
            }
            Self::Filter(_) => {
                "it needs Linux 5.2 or later with the modules nf_tables, nft_nat and nft_chain_nat"
            }
            Self::Refused(_) => "run `mesoform up` for all hosts after that change",
            Self::OtherFamily { .. } => "give all hosts a mesoform_address of the same IP version",
            _ => "`mesoform doctor` checks the host",
        }
    }
}
