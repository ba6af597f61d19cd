use crate::cert_info::inspect_trusted;
use crate::{CertInfo, IdentityError, Peer, ReloadedFiles, Result, files, tls, x509};
use jiff::Timestamp;
use mesoform_settings::PkiPaths;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// A certificate and its key, which are read again when their files change. New connections then
/// use the new certificate. If the new certificate is unusable, the error is logged and the old one
/// stays in use.
#[derive(Debug)]
pub(crate) struct ReloadingKey {
    paths: PkiPaths,
    /// The root that must have signed each new certificate.
    ca_pem: String,
    /// The identity that each new certificate must have.
    peer: Peer,
    /// The current certificate with its key, and its identity.
    pair: ReloadedFiles<(Arc<CertifiedKey>, Peer)>,
}

/// Why a new certificate is not used.
enum UnusableKeyPair {
    OtherPeer(Peer),
    /// Perhaps only one of the two files has been replaced so far.
    Broken(IdentityError),
}

impl ReloadingKey {
    pub(crate) fn load(paths: &PkiPaths, ca_pem: String) -> Result<Self> {
        let files = vec![paths.cert.clone(), paths.key.clone()];
        let pair = ReloadedFiles::new(files, || read_pair(paths, &ca_pem))?;
        let peer = pair.last().1.clone();
        Ok(Self { paths: paths.clone(), ca_pem, peer, pair })
    }

    pub(crate) fn certificate(&self) -> &Path {
        &self.paths.cert
    }

    pub(crate) fn peer(&self) -> &Peer {
        &self.peer
    }

    fn current(&self) -> Arc<CertifiedKey> {
        self.current_at(Instant::now())
    }

    pub(crate) fn current_at(&self, now: Instant) -> Arc<CertifiedKey> {
        let pair = self.pair.current(now, || self.reload(), |error| self.report(&error));
        pair.0.clone()
    }

    fn reload(&self) -> std::result::Result<(Arc<CertifiedKey>, Peer), UnusableKeyPair> {
        let (key, peer) = read_pair(&self.paths, &self.ca_pem).map_err(UnusableKeyPair::Broken)?;
        if peer != self.peer {
            return Err(UnusableKeyPair::OtherPeer(peer));
        }
        tracing::info!(certificate = %self.paths.cert.display(), "using a renewed certificate");
        Ok((key, peer))
    }

    fn report(&self, error: &UnusableKeyPair) {
        let certificate = self.paths.cert.display();
        match error {
            UnusableKeyPair::OtherPeer(peer) => tracing::warn!(%certificate, %peer,
                "the new certificate is for another service; the old one stays in use"),
            UnusableKeyPair::Broken(error) => tracing::warn!(%certificate, %error,
                "the new certificate is unusable; the old one stays in use"),
        }
    }
}

/// Reads a certificate that is valid now, and its key.
fn read_pair(paths: &PkiPaths, ca_pem: &str) -> Result<(Arc<CertifiedKey>, Peer)> {
    let pem = files::read_text(&paths.cert)?;
    let chain = x509::certificates(&pem, &paths.cert.display().to_string())?;
    let info = inspect_trusted(&pem, ca_pem)?;
    check_validity(Timestamp::now(), &info, &paths.cert)?;
    let secret = files::read_secret(&paths.key)?;
    let pair = tls::certified_key((chain, &paths.cert), (&secret, &paths.key))?;
    Ok((Arc::new(pair), Peer { cluster: info.cluster, role: info.role, host: info.host }))
}

/// Checks the validity period at once, since an expired or future certificate would otherwise cause
/// failed handshakes without a clear message.
fn check_validity(now: Timestamp, info: &CertInfo, path: &Path) -> Result<()> {
    let path = path.to_owned();
    if now >= info.not_after {
        return Err(IdentityError::Expired { path, end: info.not_after });
    }
    if now < info.not_before {
        return Err(IdentityError::NotYetValid { path, begin: info.not_before, now });
    }
    Ok(())
}

impl ResolvesServerCert for ReloadingKey {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }
}

impl ResolvesClientCert for ReloadingKey {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
