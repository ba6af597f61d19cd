use crate::Service;
use serde::Serialize;
use std::path::{Path, PathBuf};

/// Paths of mesoform's files on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HostPaths {
    /// Versions of the binary, and the services' symlinks to them.
    pub opt: PathBuf,
    /// Symlinks: `<bin>/mesoform-quorum` points to the version that the quorum runs.
    pub bin: PathBuf,
    /// Settings and certificates.
    pub etc: PathBuf,
    /// Certificates and keys.
    pub pki: PathBuf,
    /// Data, with one folder per service.
    pub var: PathBuf,
    /// Data that is deleted at a reboot.
    pub run: PathBuf,
    /// Unit files, on hosts with systemd. A cluster on this machine has none.
    pub units: PathBuf,
}

impl HostPaths {
    /// The standard paths on a host of the inventory.
    pub fn system() -> Self {
        Self::new("/opt/mesoform", "/etc/mesoform", "/var/lib/mesoform", "/run/mesoform")
    }

    /// All paths except `units` below one folder, for a cluster on this machine.
    pub fn under(root: &Path) -> Self {
        Self::new(root.join("opt"), root.join("etc"), root.join("var"), root.join("run"))
    }

    fn new(
        opt: impl Into<PathBuf>,
        etc: impl Into<PathBuf>,
        var: impl Into<PathBuf>,
        run: impl Into<PathBuf>,
    ) -> Self {
        let (opt, etc) = (opt.into(), etc.into());
        Self {
            bin: opt.join("bin"),
            pki: etc.join("pki"),
            opt,
            etc,
            var: var.into(),
            run: run.into(),
            units: PathBuf::from("/etc/systemd/system"),
        }
    }

    /// File with the accepted credentials of the HTTP API of `service`.
    pub fn credentials(&self, service: Service) -> PathBuf {
        self.etc.join(format!("{service}.credentials"))
    }

    /// File with the key that encrypts the secrets of apps.
    pub fn secrets_key(&self) -> PathBuf {
        self.pki.join("scheduler-secrets.key")
    }

    /// The binary with this SHA-256. Each version has its own folder.
    pub fn binary(&self, sha256: &str) -> PathBuf {
        let short = sha256.get(..16).unwrap_or(sha256);
        self.opt.join("versions").join(short).join("mesoform")
    }
}
