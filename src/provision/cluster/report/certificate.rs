//! Certificates in the report of a host.

use jiff::Timestamp;
use mesoform_identity::{Role, inspect_ca_file, inspect_file};
use mesoform_settings::PkiPaths;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// Value of `role` for the root CA.
pub const CA: &str = "ca";

/// A certificate on a host or in the operator's folder.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CertificateView {
    pub path: PathBuf,
    /// The role in the certificate, or [`CA`].
    pub role: String,
    /// Expiry date.
    pub not_after: Option<Timestamp>,
    /// Set if the certificate is unusable for a reason other than expiry.
    pub error: Option<String>,
}

impl CertificateView {
    /// The certificate of `role` in the folder `pki`, which also contains the root CA.
    pub fn of_role(pki: &Path, role: Role) -> Self {
        let paths = PkiPaths::in_dir(pki, role.as_str());
        let found = inspect_file(&paths.cert, &paths.ca).map(|info| info.not_after);
        Self::of(paths.cert, role.as_str(), found)
    }

    /// The root CA in the folder `pki`.
    pub fn of_ca(pki: &Path) -> Self {
        let path = pki.join("ca.crt");
        let found = inspect_ca_file(&path).map(|info| info.not_after);
        Self::of(path, CA, found)
    }

    fn of(path: PathBuf, role: &str, found: mesoform_identity::Result<Timestamp>) -> Self {
        let (not_after, error) = match found {
            Ok(not_after) => (Some(not_after), None),
            Err(error) => (None, Some(error.to_string())),
        };
        Self { path, role: role.to_owned(), not_after, error }
    }
}
