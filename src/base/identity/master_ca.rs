use crate::{ApprovedRequest, IdentityError, Result, Role, Secret, files, inspect};
use jiff::Timestamp;
use mesoform_settings::PkiPaths;
use rcgen::{Issuer, KeyPair};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::path::Path;
use std::time::SystemTime;

/// A master's intermediate CA, signed by the cluster's root. The master signs renewed certificates with it
/// ([`crate::approve_renewal`]). Its key is created on the master's host; an operator without the root's key
/// reads it over SSH, to sign with it.
#[derive(Debug)]
pub struct MasterCa {
    cluster: String,
    end: Timestamp,
    /// The CA's certificate, which is appended to all certificates that it signs.
    chain_pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl MasterCa {
    /// Reads the files of `paths`.
    ///
    /// # Errors
    /// A file cannot be read or is malformed, other users can read the key, the key belongs to
    /// another certificate, or the certificate was not signed by the root or is not that of a
    /// master's CA.
    pub fn load(paths: &PkiPaths) -> Result<Self> {
        let (chain, ca) = (files::read_text(&paths.cert)?, files::read_text(&paths.ca)?);
        Self::read(&chain, &files::read_secret(&paths.key)?, &ca, [&paths.cert, &paths.key])
    }

    /// Like [`Self::load`], from the contents of the files.
    ///
    /// # Errors
    /// See [`Self::load`].
    pub fn from_pem(chain_pem: &str, key_pem: &Secret, ca_pem: &str) -> Result<Self> {
        Self::read(chain_pem, key_pem, ca_pem, ["issuer.crt", "issuer.key"].map(Path::new))
    }

    /// `cert` and `key_file` are only used in error messages.
    fn read(
        chain_pem: &str,
        key_pem: &Secret,
        ca_pem: &str,
        [cert, key_file]: [&Path; 2],
    ) -> Result<Self> {
        let malformed = |cause: String| IdentityError::malformed(cert.display(), cause);
        let info = inspect(chain_pem, ca_pem)?;
        if info.role != Role::Issuer {
            return Err(malformed(format!("this is the certificate of a {}", info.role)));
        }
        let der = CertificateDer::from_pem_slice(chain_pem.as_bytes())
            .map_err(|e| malformed(e.to_string()))?;
        let key = KeyPair::from_pem(key_pem.expose())
            .map_err(|e| IdentityError::malformed(key_file.display(), e))?;
        if crate::x509::parse(&der)?.public_key().subject_public_key.data != key.public_key_raw() {
            return Err(malformed("the key belongs to another certificate".into()));
        }
        let issuer = Issuer::from_ca_cert_der(&der, key).map_err(|e| malformed(e.to_string()))?;
        let chain_pem = chain_pem.to_owned();
        Ok(Self { cluster: info.cluster, end: info.not_after, chain_pem, issuer })
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// When the CA expires. No certificate that it signs is valid longer.
    pub fn expires_at(&self) -> Timestamp {
        self.end
    }

    /// Signs a certificate. Returns it with this CA's certificate (PEM).
    ///
    /// # Errors
    /// A name for the certificate is invalid.
    pub fn sign(&self, approved: &ApprovedRequest, now: Timestamp) -> Result<String> {
        let system_time = |time| SystemTime::try_from(time).map_err(IdentityError::creation_failed);
        let (now, end) = (system_time(now)?, system_time(self.end)?);
        let params = approved.grant.params_at(now, &self.cluster, end)?;
        let cert = params
            .signed_by(&approved.key, &self.issuer)
            .map_err(IdentityError::creation_failed)?;
        Ok(format!("{}{}", cert.pem(), self.chain_pem))
    }
}
