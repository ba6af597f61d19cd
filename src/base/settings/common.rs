use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// The newest settings format that this version reads and writes.
pub const FORMAT: u32 = 1;

/// The PEM files of a service's certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PkiPaths {
    /// The cluster's root certificate.
    pub ca: PathBuf,
    /// This service's certificate chain. The certificate contains the service's role.
    pub cert: PathBuf,
    /// The key of `cert`, mode 0600.
    pub key: PathBuf,
}

impl PkiPaths {
    /// The files of `role` in the folder `dir`: `ca.crt`, `<role>.crt`, `<role>.key`.
    pub fn in_dir(dir: &Path, role: &str) -> Self {
        Self {
            ca: dir.join("ca.crt"),
            cert: dir.join(format!("{role}.crt")),
            key: dir.join(format!("{role}.key")),
        }
    }
}

/// The connection to the quorum (the bundled key-value store), or to an external etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuorumClientSettings {
    /// `host:port` of the client port of each server of the key-value store.
    pub endpoints: Vec<String>,
    /// Set if an external etcd replaces the cluster's own quorum. Otherwise the endpoints are the cluster's
    /// voters, always with TLS and the service's own certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd: Option<EtcdSettings>,
}

impl QuorumClientSettings {
    /// For the cluster's own quorum.
    pub fn for_cluster_quorum(endpoints: Vec<String>) -> Self {
        Self { endpoints, etcd: None }
    }
}

/// Settings for an external etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdSettings {
    /// A prefix for all keys, so that several clusters can share an etcd.
    pub prefix: String,
    /// None: without TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<EtcdTls>,
}

/// The PEM files for the connection to an external etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdTls {
    /// The CA of etcd's certificates.
    pub ca: PathBuf,
    /// The client certificate. If etcd has users, the certificate's common name is the user name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<EtcdClient>,
}

/// A client certificate and its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdClient {
    pub cert: PathBuf,
    /// Mode 0600.
    pub key: PathBuf,
}

/// The scheme of an HTTP API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scheme {
    /// Plain HTTP, used on 127.0.0.1 or if the inventory sets `mesoform_http=plain`. The port also
    /// accepts TLS with a certificate of the cluster.
    Http,
    /// With TLS and this service's certificate.
    Https,
}

impl Scheme {
    /// `http` or `https`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Https => "https",
        }
    }
}

/// Settings for an HTTP API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpSettings {
    /// Address on which the service listens.
    pub listen: SocketAddr,
    /// The `host:port` at which other hosts reach this API.
    pub advertise: String,
    pub scheme: Scheme,
    /// The file with the credentials for Basic authentication (see `mesoform-http`). `None`
    /// disables authentication.
    pub credentials: Option<PathBuf>,
}
