//! Chooses the crypto library of all TLS configurations.

use rustls::crypto::CryptoProvider;
use std::sync::Arc;

/// Pass this to each configuration, since rustls's process-wide default is not set.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange, but SSH, ACME and certificates use it, too"
    )]
    Arc::new(rustls::crypto::ring::default_provider())
}
