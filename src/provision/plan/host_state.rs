use crate::Packages;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The file type of a path. Symlinks are not followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileKind {
    File,
    Directory,
    Link,
    /// A device, socket or pipe.
    Other,
}

/// State of one path on the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathState {
    pub kind: FileKind,
    /// The user name, or the numeric uid if the user has no name.
    pub user: String,
    pub group: String,
    /// Permission bits only.
    pub mode: u32,
    /// Hash of a file's content. `None` if the query did not ask for it or the file cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// Target of a symlink.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<PathBuf>,
    /// Content for diffs, or a certificate: at most 64 KiB of UTF-8, never a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// State of a systemd unit.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct UnitState {
    pub enabled: bool,
    /// Whether the unit file has no `[Install]` section, so that the unit cannot be enabled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_static: bool,
    /// `ActiveState` of systemd: `active`, `activating`, `inactive`, `failed`, …
    pub active: String,
    /// Whether systemd knows a unit file for the unit.
    #[serde(default)]
    pub loaded: bool,
    /// Whether the unit file changed after systemd loaded it.
    #[serde(default)]
    pub needs_reload: bool,
    /// Fingerprint of the unit's input files at its last start. `None` if no start is recorded.
    #[serde(rename = "started_inputs", default, skip_serializing_if = "Option::is_none")]
    pub inputs_at_last_start: Option<String>,
}

impl UnitState {
    /// Whether the unit runs or is starting.
    pub fn is_up(&self) -> bool {
        matches!(self.active.as_str(), "active" | "activating" | "reloading")
    }
}

/// The state of a host, as far as a [`crate::StateQuery`] asked for it. What does not exist on the
/// host is not listed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostState {
    pub paths: BTreeMap<PathBuf, PathState>,
    pub users: BTreeSet<String>,
    pub units: BTreeMap<String, UnitState>,
    /// Public certificates in PEM format, by path.
    pub certificates: BTreeMap<PathBuf, String>,
    /// Name of the cluster in `/etc/mesoform/cluster`. Serialized as `identity`.
    #[serde(rename = "identity")]
    pub cluster_name: Option<String>,
    #[serde(default)]
    pub versions: BinaryVersions,
    #[serde(default)]
    pub packages: Packages,
}

/// The versions of the mesoform binary on a host.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BinaryVersions {
    /// The installation time (Unix timestamp in seconds) of each version, by folder name.
    /// Serialized as `there`.
    #[serde(rename = "there")]
    pub installed: BTreeMap<String, i64>,
    /// Targets of the symlinks that services start from.
    pub links: BTreeMap<PathBuf, PathBuf>,
    /// Versions with running processes.
    pub running: BTreeSet<String>,
}

impl BinaryVersions {
    /// Whether `name` can be the folder name of a version.
    pub fn is_valid_name(name: &str) -> bool {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        !name.is_empty() && !name.starts_with('.') && name.chars().all(is_allowed)
    }
}
