//! The certificate that this server presents to joining hosts. The server renews it itself.

use super::interfaces;
use anyhow::Context as _;
use jiff::{SignedDuration, Timestamp};
use mesoform_cluster::{ClusterSpec, OperatorDir};
use mesoform_identity::{Authority, CertInfo, Identity, RENEW_BEFORE, inspect_file};
use mesoform_settings::PkiPaths;
use std::fs::DirBuilder;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::DirBuilderExt as _;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// Interval at which the expiry of the certificate is checked. A single timer until the renewal could fire too late,
/// since timers stop while the machine is suspended.
const CHECK_INTERVAL: Duration = Duration::from_secs(3600);

pub struct Certificate {
    authority: Arc<Authority>,
    dns: Vec<String>,
    ips: Vec<IpAddr>,
    /// Each process has its own folder, since two servers must not share a key. The folder is
    /// deleted when this value is dropped.
    folder: TempDir,
    paths: PkiPaths,
    identity: Identity,
}

impl Certificate {
    /// Creates a certificate for the server names that boot documents (user data) may contain. If
    /// the server listens on all addresses, these are all names and addresses of this machine.
    pub fn create(
        operator_dir: &OperatorDir,
        spec: &ClusterSpec,
        listen: SocketAddr,
    ) -> anyhow::Result<Self> {
        let (mut dns, mut ips) = match listen.ip().is_unspecified() {
            true => (interfaces::host_name().into_iter().collect(), interfaces::addresses()),
            false => (Vec::new(), vec![listen.ip()]),
        };
        if let Some(url) = &spec.options.join_url {
            match url.host().parse::<IpAddr>() {
                Ok(ip) if ips.contains(&ip) => {}
                Ok(ip) => ips.push(ip),
                Err(_) if dns.iter().any(|name| name == url.host()) => {}
                Err(_) => dns.push(url.host().to_owned()),
            }
        }
        Self::of(operator_dir.authority.clone(), dns, ips)
    }

    fn of(authority: Arc<Authority>, dns: Vec<String>, ips: Vec<IpAddr>) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir().context("cannot create a temporary folder")?;
        let paths =
            authority.issue_join_server_certificate(folder.path(), dns.clone(), ips.clone())?;
        let identity = Identity::load(&paths)?;
        Ok(Self { authority, dns, ips, folder, paths, identity })
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Regularly renews the certificate if it is due. The HTTP server reloads the renewed files by
    /// itself.
    pub async fn renew_regularly(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if let Err(error) = self.renew(Timestamp::now()) {
                tracing::warn!("cannot renew the certificate of this server: {error:#}");
            }
        }
    }

    /// Renews the certificate if it expires within `RENEW_BEFORE`, the threshold that host
    /// certificates use too. Returns whether the renewal was due.
    fn renew(&self, now: Timestamp) -> anyhow::Result<bool> {
        let renew_before = SignedDuration::try_from(RENEW_BEFORE)?;
        let is_valid_long_enough =
            |info: CertInfo| info.not_after.duration_since(now) > renew_before;
        if inspect_file(&self.paths.cert, &self.paths.ca).is_ok_and(is_valid_long_enough) {
            return Ok(false);
        }
        // The system may delete temporary folders after some time.
        if !self.folder.path().exists() {
            DirBuilder::new().mode(0o700).create(self.folder.path())?;
        }
        let (dns, ips) = (self.dns.clone(), self.ips.clone());
        self.authority.issue_join_server_certificate(self.folder.path(), dns, ips)?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: SignedDuration = SignedDuration::from_hours(24);

    #[test]
    fn certificate_is_renewed_before_it_expires() {
        let root = Arc::new(Authority::create("c").unwrap());
        let certificate = Certificate::of(root, vec!["ops".into()], Vec::new()).unwrap();
        let text = || std::fs::read_to_string(&certificate.paths.cert).unwrap();
        let (first, now) = (text(), Timestamp::now());
        // The certificate is valid for 90 days, and due 30 days before it expires.
        assert!(!certificate.renew(now + DAY * 59).unwrap() && text() == first);
        assert!(certificate.renew(now + DAY * 61).unwrap() && text() != first);
        let info = inspect_file(&certificate.paths.cert, &certificate.paths.ca).unwrap();
        assert_eq!(info.dns, ["ops"]);
        std::fs::remove_dir_all(certificate.folder.path()).unwrap();
        assert!(certificate.renew(now).unwrap() && text().contains("BEGIN CERTIFICATE"));
    }
}
