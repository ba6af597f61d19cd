//! What the cluster remembers about a Compose project, so that each checkout deploys it in the same way.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The command line writes it with each release. Schedulers keep it in this form, while its group has apps or volumes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Project {
    /// The id of its group.
    pub group: String,
    pub origin: Origin,
    /// The id of each service's app.
    pub services: BTreeMap<String, String>,
    /// What each writable path means.
    pub paths: BTreeMap<String, PathChoice>,
    /// By the name in the file.
    pub images: BTreeMap<String, ResolvedImage>,
    /// The names of the variables that had a value.
    pub variables: BTreeSet<String>,
    /// Whether `.env` or a file in its place was read.
    pub had_env_file: bool,
    /// The port of each service that `--publish` has made public.
    pub published: BTreeMap<String, u16>,
    /// The services whose ports `--open` has opened.
    pub opened: BTreeSet<String>,
    /// The apps that were created by a release which removed others, as in a rename.
    pub successors: BTreeSet<String>,
    /// The names of the files that were merged into the first.
    pub merged_files: BTreeSet<String>,
    /// The apps with `restart: "no"`. If one fails right after its release, it stays stopped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub not_restarted: BTreeSet<String>,
    /// By app: the main TCP port in `ports` or `expose`. A new version must listen there if the old one does, and need not have its other ports.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub ports: BTreeMap<String, u16>,
}

/// Where the files of a project are from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Origin {
    /// Those of its git repository, as `HOST/PATH`, without credentials.
    pub remotes: BTreeSet<String>,
    /// The commits without a parent. A shallow clone does not know them.
    pub first_commits: BTreeSet<String>,
    /// The project's folder within the repository; null outside of git.
    pub folder: Option<String>,
    /// The folder above the project's, if the project is named after a folder that many repositories have, such as `docker`.
    pub parent: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PathChoice {
    pub meaning: PathMeaning,
    /// False if it is only a guess.
    pub is_chosen: bool,
    /// The `containerPath` of the volume that has the data.
    pub volume: Option<String>,
}

names! {
    PathMeaning {
        Send = "send",
        Copy = "copy",
        Empty = "empty",
        Host = "host",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResolvedImage {
    pub digest: String,
    pub resolved_at: Timestamp,
    /// `mesoform compose pull` has found it, so the next release replaces the running image.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_pulled: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ProjectStatus {
    /// Null for a new project, and for one that only version 0.4 has deployed.
    pub project: Option<Project>,
    /// By app: the image with its digest, where the definition has only a tag.
    pub running_images: BTreeMap<String, String>,
    /// The virtual IP of each app.
    pub addresses: BTreeMap<String, String>,
    /// Whether this cluster gives services virtual IPs.
    pub has_addresses: bool,
    /// Whether a service without `replicas` keeps the number of instances that it has.
    pub keeps_numbers: bool,
    /// It changes with the record, and with each app of the project.
    pub revision: Option<String>,
}
