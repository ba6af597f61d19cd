use mesoform_identity::{Authority, CertificateSpec, LIFETIME, Role};
use mesoform_settings::PkiPaths;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

/// Creates a key and a certificate for 127.0.0.1 in `dir`.
pub fn issue(authority: &Authority, dir: &Path, role: Role, host: &str) -> PkiPaths {
    issue_for(authority, dir, role, host, LIFETIME)
}

/// Like [`issue`], with this lifetime.
pub fn issue_for(
    authority: &Authority,
    dir: &Path,
    role: Role,
    host: &str,
    lifetime: Duration,
) -> PkiPaths {
    std::fs::create_dir_all(dir).unwrap();
    let ips = vec![Ipv4Addr::LOCALHOST.into()];
    authority
        .issue(dir, &CertificateSpec { ips, lifetime, ..CertificateSpec::new(role, host) })
        .unwrap()
}
