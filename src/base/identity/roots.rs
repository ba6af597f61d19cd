//! The root CAs that a cluster trusts: one, or several while `mesoform rotate` replaces it. The first one signs.
//!
//! The name of a successor has the fingerprint of the cluster's first CA, and a counter. So every operator can tell that a
//! host with an earlier CA belongs to the same cluster.

use crate::{Result, x509};
use rustls_pki_types::CertificateDer;

const END_OF_CERTIFICATE: &str = "-----END CERTIFICATE-----";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Root {
    pub pem: String,
    pub fingerprint: String,
    /// The fingerprint of the cluster's first CA.
    pub origin: String,
    /// 0 for the first CA.
    pub generation: u32,
}

impl Root {
    /// The certificates in the text of a `ca.crt`, without those that are malformed.
    pub fn all(pem: &str) -> Vec<Self> {
        let read = |pem: &str| Self::of(pem, &x509::first_certificate(pem, "the CA certificate")?);
        pem.split_inclusive(END_OF_CERTIFICATE).flat_map(read).collect()
    }

    fn of(pem: &str, der: &CertificateDer<'_>) -> Result<Self> {
        let (cert, fingerprint) = (x509::parse(der)?, x509::fingerprint(der));
        let origin = cert.subject().iter_organization().find_map(|it| it.as_str().ok());
        let generation =
            cert.subject().iter_organizational_unit().find_map(|it| it.as_str().ok()?.parse().ok());
        Ok(Self {
            pem: format!("{}\n", pem.trim()),
            origin: origin.unwrap_or(&fingerprint).to_owned(),
            generation: generation.unwrap_or(0),
            fingerprint,
        })
    }

    pub fn replaces(&self, other: &Self) -> bool {
        self.origin == other.origin && self.generation > other.generation
    }
}
