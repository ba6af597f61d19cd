use super::*;
use mesoform_settings::PkiPaths;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

/// The content of a certificate for `role` on the host `h1`.
fn grant(role: Role) -> CertificateSpec {
    CertificateSpec {
        dns: vec!["localhost".into(), "h1.example".into()],
        ips: vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
        ..CertificateSpec::new(role, "h1")
    }
}

/// Writes the key and certificate of a service with `role` to `dir`, signed by `authority`.
fn install(authority: &Authority, dir: &Path, role: Role) -> PkiPaths {
    authority.issue(dir, &grant(role)).unwrap()
}

fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().permissions().mode() & 0o7777
}

mod authority;
mod external;
mod peers;
mod reloading;
mod secrets;
