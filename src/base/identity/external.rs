use crate::{IdentityError, Result, Secret, files, tls, x509};
use jiff::Timestamp;
use mesoform_settings::EtcdTls;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use std::path::Path;
use std::sync::Arc;

/// The CA and the client certificate for an external etcd. The cluster's own CA has not signed them.
#[derive(Debug, Clone)]
pub struct ExternalIdentity {
    roots: Arc<RootCertStore>,
    client_key: Option<Arc<CertifiedKey>>,
}

impl ExternalIdentity {
    /// Reads the files of `paths`.
    ///
    /// # Errors
    /// A file cannot be read or is malformed, other users can read the key, the key belongs to
    /// another certificate, or the certificate is not valid now.
    pub fn load(paths: &EtcdTls) -> Result<Self> {
        let ca = files::read_text(&paths.ca)?;
        let Some(client) = &paths.client else { return Self::read((&ca, &paths.ca), None) };
        let (cert, key) = (files::read_text(&client.cert)?, files::read_secret(&client.key)?);
        let files =
            KeyPairFiles { cert: &cert, cert_path: &client.cert, key: &key, key_path: &client.key };
        Self::read((&ca, &paths.ca), Some(files))
    }

    fn read((ca, ca_path): (&str, &Path), files: Option<KeyPairFiles<'_>>) -> Result<Self> {
        let roots = x509::certificates(ca, &ca_path.display().to_string())?;
        let mut store = RootCertStore::empty();
        for root in roots {
            store.add(root).map_err(|e| IdentityError::malformed(ca_path.display(), e))?;
        }
        let client_key = files.map(|files| files.to_certified_key()).transpose()?.map(Arc::new);
        Ok(Self { roots: Arc::new(store), client_key })
    }

    /// Returns the expiry time of the client certificate in `cert`, which may be in the past.
    ///
    /// # Errors
    /// The file cannot be read or is malformed.
    pub fn certificate_expiry(cert: &Path) -> Result<Timestamp> {
        let der = x509::first_certificate(&files::read_text(cert)?, &cert.display().to_string())?;
        validity(&der, cert).map(|(_, end)| end)
    }

    /// The TLS configuration of a client, for servers with a certificate of this CA.
    ///
    /// # Errors
    /// The CA certificate is unusable.
    pub fn client_config(&self, alpn: &[&[u8]]) -> Result<Arc<ClientConfig>> {
        let roots = WebPkiServerVerifier::builder_with_provider(
            self.roots.clone(),
            mesoform_tls::provider(),
        )
        .build()
        .map_err(IdentityError::tls)?;
        let builder = ClientConfig::builder_with_provider(mesoform_tls::provider())
            .with_protocol_versions(&[&TLS13, &TLS12])
            .map_err(IdentityError::tls)?
            .with_webpki_verifier(roots);
        let mut config = match &self.client_key {
            Some(key) => {
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key.clone())))
            }
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = tls::protocols(alpn);
        // A resumed session would not verify the server's certificate again.
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }
}

/// A certificate and its key, with the paths of their files.
struct KeyPairFiles<'a> {
    cert: &'a str,
    cert_path: &'a Path,
    key: &'a Secret,
    key_path: &'a Path,
}

impl KeyPairFiles<'_> {
    fn to_certified_key(&self) -> Result<CertifiedKey> {
        let chain = x509::certificates(self.cert, &self.cert_path.display().to_string())?;
        self.check_validity(&chain[0])?;
        tls::certified_key((chain, self.cert_path), (self.key, self.key_path))
    }

    fn check_validity(&self, der: &CertificateDer<'_>) -> Result<()> {
        let (begin, end) = validity(der, self.cert_path)?;
        let (path, now) = (self.cert_path.to_owned(), Timestamp::now());
        if now >= end {
            return Err(IdentityError::ExternalExpired { path, end });
        }
        if now < begin {
            return Err(IdentityError::NotYetValid { path, begin, now });
        }
        Ok(())
    }
}

/// Returns the certificate's `not_before` and `not_after`. `path` is for error messages.
fn validity(der: &CertificateDer<'_>, path: &Path) -> Result<(Timestamp, Timestamp)> {
    let malformed = |e: &dyn std::fmt::Display| IdentityError::malformed(path.display(), e);
    let cert = x509::parse(der).map_err(|e| malformed(&e))?;
    let at = |seconds| Timestamp::from_second(seconds).map_err(|e| malformed(&e));
    let period = cert.validity();
    Ok((at(period.not_before.timestamp())?, at(period.not_after.timestamp())?))
}
