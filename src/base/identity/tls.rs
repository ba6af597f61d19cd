use crate::{IdentityError, Result, Secret};
use mesoform_tls::provider;
use rustls::RootCertStore;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::path::Path;
use std::sync::Arc;

pub(crate) fn root_store(roots: Vec<CertificateDer<'static>>) -> Result<Arc<RootCertStore>> {
    let mut store = RootCertStore::empty();
    for root in roots {
        store.add(root).map_err(IdentityError::tls)?;
    }
    Ok(Arc::new(store))
}

/// Combines the certificates from the file `cert_path` with `key`, from the file `key_path`.
pub(crate) fn certified_key(
    (chain, cert_path): (Vec<CertificateDer<'static>>, &Path),
    (key, key_path): (&Secret, &Path),
) -> Result<CertifiedKey> {
    let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes())
        .map_err(|e| IdentityError::malformed(key_path.display(), e))?;
    CertifiedKey::from_der(chain, key, &provider()).map_err(|e| match e {
        rustls::Error::InconsistentKeys(_) => {
            let (certificate, key) = (cert_path.to_owned(), key_path.to_owned());
            IdentityError::Pair { certificate, key, cause: e.to_string() }
        }
        rustls::Error::InvalidCertificate(_) => IdentityError::malformed(cert_path.display(), e),
        // Using `cause` instead of `e` omits rustls's prefix "unexpected error: ".
        rustls::Error::General(cause) => IdentityError::malformed(key_path.display(), cause),
        _ => IdentityError::malformed(key_path.display(), e),
    })
}

/// Converts the names of ALPN protocols, such as `h2`, for rustls.
pub(crate) fn protocols(alpn: &[&[u8]]) -> Vec<Vec<u8>> {
    alpn.iter().map(|name| name.to_vec()).collect()
}
