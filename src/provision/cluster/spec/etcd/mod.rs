//! An external etcd cluster (`mesoform_quorum_endpoints`) that replaces the quorum, mesoform's
//! bundled key-value store.

mod endpoints;
mod files;
mod variables;

pub use files::EtcdFiles;
pub(super) use variables::{InventoryContext, read};

use super::ClusterSpec;
use super::paths::NamedFile;
use crate::RunError;
use mesoform_transport::shell_word;

/// Settings of the etcd that masters and schedulers use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdSpec {
    /// `host:port` of the client port of each member.
    pub endpoints: Vec<String>,
    /// The value of `mesoform_quorum_prefix`, or `/` and the cluster's name.
    pub prefix: String,
    /// `None` for plain HTTP.
    pub tls: Option<EtcdTlsSpec>,
}

/// The TLS files for etcd, on the operator's machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdTlsSpec {
    pub ca: NamedFile,
    /// A certificate and its key.
    pub client: Option<(NamedFile, NamedFile)>,
}

impl EtcdSpec {
    pub fn urls(&self) -> Vec<String> {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        self.endpoints.iter().map(|endpoint| format!("{scheme}://{endpoint}")).collect()
    }

    /// All keys of the cluster start with this.
    pub fn key_prefix(&self) -> String {
        format!("{}/mesoform/", self.prefix)
    }

    /// The command line of `etcdctl` with the operator's files.
    pub fn etcdctl(&self, args: &str) -> String {
        let endpoints = shell_word(self.urls().join(","));
        let mut command = format!("ETCDCTL_API=3 etcdctl --endpoints={endpoints}");
        if let Some(tls) = &self.tls {
            let path = |file: &NamedFile| shell_word(file.path.display());
            command += &format!(" --cacert={}", path(&tls.ca));
            if let Some((cert, key)) = &tls.client {
                command += &format!(" --cert={} --key={}", path(cert), path(key));
            }
        }
        format!("{command} {args}")
    }

    /// Whether mesoform has no client certificate for etcd. Other clients may then be able to read and change the
    /// cluster's data, too.
    pub fn lacks_client_certificate(&self) -> bool {
        self.tls.as_ref().is_none_or(|tls| tls.client.is_none())
    }
}

impl ClusterSpec {
    /// Fails if the cluster uses an external etcd. `remedy` tells the operator how to perform the
    /// refused operation with etcd's own tools.
    ///
    /// # Errors
    /// The cluster uses an external etcd.
    pub(crate) fn require_bundled_quorum(&self, remedy: &str) -> Result<(), RunError> {
        let Some(etcd) = &self.etcd else { return Ok(()) };
        Err(RunError::Refused(format!(
            "the quorum of the cluster {:?} is an external etcd ({}): {remedy}",
            self.name,
            etcd.urls().join(", ")
        )))
    }
}
