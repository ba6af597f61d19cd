use crate::{PackageNames, Registries};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::PathBuf;

/// Owner and permissions of a file or folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ownership {
    /// A user name. If empty, a new file belongs to the user who applies the plan, and the owner of
    /// an existing file is not compared.
    pub user: String,
    /// A group name. If empty, a new file gets the group of the user who applies the plan, and the
    /// group of an existing file is not compared.
    pub group: String,
    /// Permission bits, at most `0o7777`.
    pub mode: u32,
}

impl Ownership {
    pub fn new(user: impl Into<String>, group: impl Into<String>, mode: u32) -> Self {
        Self { user: user.into(), group: group.into(), mode }
    }

    pub fn root(mode: u32) -> Self {
        Self::new("root", "root", mode)
    }

    /// The user who applies the plan, for clusters that run without root.
    pub fn current_user(mode: u32) -> Self {
        Self::new("", "", mode)
    }
}

/// One part of the desired state. Paths are absolute and do not contain `..`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Step {
    /// A system user without login, and a group of the same name.
    User { name: String, home: PathBuf },
    /// A folder. Its parent must exist.
    Directory { path: PathBuf, ownership: Ownership },
    /// A file with public content.
    File { path: PathBuf, ownership: Ownership, content: String },
    /// A symbolic link, replaced atomically.
    Link { path: PathBuf, target: PathBuf },
    /// An executable (mode 0755, owned by root). It is uploaded separately, and the host verifies
    /// its hash when it arrives.
    Binary { path: PathBuf, sha256: String, size: u64 },
    /// `<dir>/<role>.key` (mode 0600, generated on the host) and `<dir>/<role>.crt` (mode 0644,
    /// signed on the operator's machine). The plan must contain a `File` step for `<dir>/ca.crt`.
    Certificate {
        dir: PathBuf,
        role: String,
        /// The user who owns the key. Empty: the user who applies the plan.
        owner: String,
        host: String,
        dns: Vec<String>,
        ips: Vec<IpAddr>,
        /// SHA-256 of the CA certificate's DER, hexadecimal.
        ca_fingerprint: String,
        /// A certificate that expires within this many seconds is replaced.
        renew_before_s: u64,
    },
    /// A secret file. Its content is sent separately under `name` and never shown.
    Credential { path: PathBuf, ownership: Ownership, name: String, sha256: String },
    /// A systemd unit with a unit file from a `File` step. An enabled unit also runs. It restarts
    /// when one of its `inputs` (files and symlinks) changes.
    Unit { name: String, enabled: bool, inputs: Vec<PathBuf> },
    /// The unit does not run and has no file in `/etc/systemd/system`.
    UnitAbsent { name: String },
    /// Nothing exists at this path. `recursive` is needed to remove a folder with content.
    Absent { path: PathBuf, recursive: bool },
    /// Neither a user nor a group of this name exists.
    UserAbsent { name: String },
    /// Removes old versions from `dir`, which has one folder per version. Keeps the versions that a
    /// symlink in `links` points to or that are running, and the `unused_to_keep` newest of the
    /// rest.
    Versions {
        dir: PathBuf,
        links: PathBuf,
        // `spare` is the serialized name.
        #[serde(rename = "spare")]
        unused_to_keep: usize,
    },
    /// Packages of the distribution. If one of the files in `unless` exists, the host already has
    /// equivalent software, and no package is installed. Packages may start services during their
    /// installation, so the settings of those services come in earlier steps.
    Packages { names: PackageNames, unless: Vec<PathBuf> },
    /// Settings of the container engine that the host has or that a later step installs. Other
    /// settings in the file stay.
    EngineSettings { registries: Registries },
    /// The container engine runs and is enabled. With `settings`, it has loaded the settings of an
    /// earlier step.
    Engine { settings: bool },
}

impl Step {
    /// The oldest plan format that supports this step.
    pub(crate) fn format(&self) -> u32 {
        match self {
            Self::Packages { .. } | Self::EngineSettings { .. } | Self::Engine { .. } => 2,
            _ => 1,
        }
    }

    /// Paths of a certificate step: key, certificate, and the marker of an unfinished renewal.
    pub fn certificate_paths(dir: &std::path::Path, role: &str) -> [PathBuf; 3] {
        ["key", "crt", "crt.new"].map(|extension| dir.join(format!("{role}.{extension}")))
    }
}
