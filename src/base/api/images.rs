//! The images and files that the schedulers store.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A tag. Schedulers also keep it in this form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StoredImage {
    /// `REPOSITORY:TAG`.
    pub name: String,
    /// Of its manifest.
    pub digest: String,
    /// The digests of its configurations: one for each architecture.
    pub ids: Vec<String>,
    pub architectures: Vec<String>,
    /// With compressed layers, some of which other images may share.
    pub bytes: u64,
    pub pushed_at: Timestamp,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ImageList {
    pub images: Vec<StoredImage>,
}

/// The digests that a tag, a definition, a task or one of an app's last five versions names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct UsedContent {
    pub images: BTreeSet<String>,
    pub files: BTreeSet<String>,
    /// Who needs a digest now: `app ID`, `job NAME` or `image NAME`.
    pub users: BTreeMap<String, BTreeSet<String>>,
}

/// The store of one scheduler.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ContentUsage {
    pub bytes: u64,
    /// The setting, or less if the disk is nearly full.
    pub limit_bytes: u64,
    pub unused_bytes: u64,
    /// The number of used blobs that it could not get from the other schedulers.
    pub missing: usize,
    /// The first apps, jobs and images that need these.
    pub incomplete: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PruneResult {
    pub hosts: Vec<PrunedHost>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PrunedHost {
    /// Of its scheduler.
    pub address: String,
    pub freed_bytes: u64,
    /// Unused, but uploaded too recently.
    pub recent_bytes: u64,
    /// Why nothing was removed there.
    pub error: Option<String>,
}
