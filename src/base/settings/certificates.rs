use crate::{PkiPaths, Settings};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::PathBuf;

/// Settings for the port on which a master renews certificates of the cluster's services.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewalSettings {
    /// The port (5056), always with mutual TLS.
    pub listen: SocketAddr,
    /// The master's intermediate CA, signed by the cluster's root CA.
    pub issuer: PkiPaths,
}

/// `certificates.yml`, for the service that renews a host's certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificatesSettings {
    pub format: u32,
    pub cluster: String,
    /// The folder with the certificates.
    pub pki: PathBuf,
    /// `host:port` of each master's port for renewals (5056).
    pub masters: Vec<String>,
    /// The file for the result of the last renewal.
    pub outcome: PathBuf,
}

impl Settings for CertificatesSettings {}
