use crate::{IdentityError, Result, Secret};
use rcgen::{
    CertificateParams, CertificateSigningRequestParams, DistinguishedName, KeyPair, PublicKey,
    PublicKeyData,
};

/// A P-256 request has about 400 bytes.
const MAX_REQUEST_BYTES: usize = 16 * 1024;

/// A new key and the request for its certificate. The key must not leave its host.
#[derive(Debug, Clone)]
pub struct KeyRequest {
    /// The private key, PKCS#8.
    pub key_pem: Secret,
    /// The request, PKCS#10. It contains no names, since the CA decides on the certificate's
    /// content.
    pub csr_pem: String,
}

impl KeyRequest {
    /// Creates a P-256 key and its request.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub fn generate() -> Result<Self> {
        // The default algorithm differs between versions of rcgen.
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256);
        Self::from_key(&key.map_err(IdentityError::creation_failed)?)
    }

    /// Creates a request for an existing key, to renew its certificate.
    ///
    /// # Errors
    /// `key_pem` is not a private key.
    pub fn renew(key_pem: &Secret) -> Result<Self> {
        let key = KeyPair::from_pem(key_pem.expose())
            .map_err(|e| IdentityError::malformed("the private key", e))?;
        Self::from_key(&key)
    }

    fn from_key(key: &KeyPair) -> Result<Self> {
        let mut params = CertificateParams::default();
        // rcgen's default contains the name "rcgen self signed cert".
        params.distinguished_name = DistinguishedName::new();
        let csr_pem = params
            .serialize_request(key)
            .and_then(|request| request.pem())
            .map_err(IdentityError::creation_failed)?;
        Ok(Self { key_pem: Secret::new(key.serialize_pem()), csr_pem })
    }
}

/// Verifies a request's signature and returns its public key.
pub(crate) fn verified_key(csr_pem: &str) -> Result<PublicKey> {
    let refuse = |cause: String| IdentityError::Request { cause };
    if csr_pem.len() > MAX_REQUEST_BYTES {
        return Err(refuse(format!("it is longer than {MAX_REQUEST_BYTES} bytes")));
    }
    let request =
        CertificateSigningRequestParams::from_pem(csr_pem).map_err(|e| refuse(e.to_string()))?;
    let key = request.public_key;
    // `from_pem` has verified the signature. `algorithm` is derived from the signature and is the
    // same for a P-384 key that signs with SHA-256, so the length is checked too: an uncompressed
    // P-256 point has 65 bytes.
    let p256 = key.algorithm() == &rcgen::PKCS_ECDSA_P256_SHA256 && key.der_bytes().len() == 65;
    p256.then_some(key).ok_or_else(|| refuse("its key is not P-256".into()))
}
