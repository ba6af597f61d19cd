//! Lists the parts of a host's state that have to be collected.

use crate::{ContainerEngine, PackageNames, Plan, Step, sha256_hex, unit_file};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// How much of a path is examined. Each variant includes the previous ones. The tag on the wire is
/// `look`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "look", rename_all = "kebab-case")]
pub enum PathDetail {
    /// Type, owner, mode and symlink target.
    Stat,
    /// Hash of the content.
    Hash,
    /// The content if its hash is not `wanted`, for diffs.
    Text { wanted: String },
    /// The content of a public certificate.
    Certificate,
}

/// The parts of a host's state that a comparison with a plan needs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StateQuery {
    pub paths: BTreeMap<PathBuf, PathDetail>,
    pub users: BTreeSet<String>,
    pub units: BTreeSet<String>,
    /// Host names that the host must be able to resolve.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub names: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub versions: Option<VersionPaths>,
    /// Packages to look up; if set, the package manager is reported as well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packages: Option<PackageNames>,
    /// Checksums that the installed files probably have. Only the probe script uses them: `cksum` is 30 times faster
    /// than `sha256sum`.
    #[serde(skip)]
    pub checksums: BTreeMap<PathBuf, Checksum>,
    /// The SHA-256 of each binary that the plan installs.
    #[serde(skip)]
    pub binaries: BTreeMap<PathBuf, String>,
}

/// Lets the probe script skip `sha256sum`: a file with this CRC and size is assumed to have this
/// SHA-256. A CRC does not detect deliberate tampering.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checksum {
    pub sha256: String,
    /// As printed by the command `cksum`.
    pub cksum: u32,
    /// Bytes.
    pub size: u64,
}

/// The folder with the versions of the binary, and the folder with the symlinks to them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionPaths {
    pub dir: PathBuf,
    pub links: PathBuf,
}

/// Lists the state that a comparison of `plan` needs.
pub fn state_query(plan: &Plan) -> StateQuery {
    let mut query = StateQuery::default();
    for step in &plan.steps {
        query.add(step);
    }
    query
}

impl StateQuery {
    /// Adds `path`. If the query has the path already, the higher level of detail wins.
    pub fn add_path(&mut self, path: &Path, detail: PathDetail) {
        let existing = self.paths.entry(path.to_owned()).or_insert(PathDetail::Stat);
        if let (PathDetail::Text { wanted: first }, PathDetail::Text { wanted }) =
            (&mut *existing, &detail)
        {
            // Two steps want different content. No file matches an empty hash, so the content is always sent.
            if *first != *wanted {
                first.clear();
            }
        } else if detail > *existing {
            *existing = detail;
        }
    }

    fn add(&mut self, step: &Step) {
        match step {
            Step::User { name, .. } | Step::UserAbsent { name } => {
                self.users.insert(name.clone());
            }
            Step::Directory { path, .. } | Step::Link { path, .. } | Step::Absent { path, .. } => {
                self.add_path(path, PathDetail::Stat);
            }
            Step::File { path, content, .. } => {
                self.add_path(path, PathDetail::Text { wanted: sha256_hex(content) });
            }
            Step::Binary { path, sha256, .. } => {
                self.add_path(path, PathDetail::Hash);
                self.binaries.insert(path.clone(), sha256.clone());
            }
            Step::Credential { path, .. } => self.add_path(path, PathDetail::Hash),
            Step::Certificate { dir, role, .. } => self.add_certificate(dir, role),
            Step::Versions { dir, links, .. } => {
                self.versions = Some(VersionPaths { dir: dir.clone(), links: links.clone() });
            }
            Step::Unit { name, inputs, .. } => {
                self.units.insert(name.clone());
                inputs.iter().for_each(|path| self.add_path(path, PathDetail::Hash));
            }
            Step::UnitAbsent { name } => {
                self.units.insert(name.clone());
                self.add_path(&unit_file(name), PathDetail::Stat);
            }
            Step::Packages { names, unless } => {
                self.packages.get_or_insert_default().add(names);
                unless.iter().for_each(|path| self.add_path(path, PathDetail::Stat));
            }
            Step::EngineSettings { .. } | Step::Engine { .. } => self.add_engine(),
        }
    }

    /// The host's container engine is not known yet, so the query covers all supported engines.
    fn add_engine(&mut self) {
        // Setting `packages` makes the host report its package manager. If the host has no
        // container engine, the package manager determines which engine is installed.
        self.packages.get_or_insert_default();
        ContainerEngine::programs().for_each(|path| self.add_path(path, PathDetail::Stat));
        self.units.extend(ContainerEngine::units().map(str::to_owned));
        for path in ContainerEngine::settings_files() {
            let folders = ContainerEngine::parent_folders(path);
            folders.iter().for_each(|folder| self.add_path(folder, PathDetail::Stat));
            // An empty hash never matches, so the content is always sent.
            self.add_path(path, PathDetail::Text { wanted: String::new() });
        }
    }

    fn add_certificate(&mut self, dir: &Path, role: &str) {
        let [key, certificate, renewal_marker] = Step::certificate_paths(dir, role);
        self.add_path(&key, PathDetail::Stat);
        self.add_path(&certificate, PathDetail::Certificate);
        self.add_path(&renewal_marker, PathDetail::Stat);
    }
}
