use crate::ClientError;
use crate::verifier::Verifier;
use mesoform_client::AnyCertificate;
use rustls::ClientConfig;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The server certificates that a client accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// Those from the host's CAs, or from the CAs in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
    Host,
    /// Those from the CAs in this PEM file.
    File(PathBuf),
    Any,
}

pub fn config(
    trust: &Trust,
    identity: Option<&(PathBuf, PathBuf)>,
) -> Result<ClientConfig, ClientError> {
    let provider = mesoform_tls::provider();
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()?;
    let trusting = |trusted| Arc::new(Verifier::new(trusted, &provider));
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        Trust::Host => trusting(rustls_native_certs::load_native_certs().certs),
        Trust::File(path) => trusting(certificates(path)?),
        Trust::Any => Arc::new(AnyCertificate(provider)),
    };
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let Some((certificate, key)) = identity else { return Ok(builder.with_no_client_auth()) };
    let chain = certificates(certificate)?;
    let key = PrivateKeyDer::from_pem_file(key).map_err(|source| ClientError::Pem {
        content: "key",
        path: key.clone(),
        source,
    })?;
    Ok(builder.with_client_auth_cert(chain, key)?)
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, ClientError> {
    let found = CertificateDer::pem_file_iter(path).and_then(|found| found.collect());
    found.map_err(|source| ClientError::Pem { content: "certificates", path: path.into(), source })
}
