//! Scheduled backups.

use crate::Timestamp;
use crate::monitoring::{Problem, excerpt};
use crate::volumes::lineage;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The secret that has the [`BackupSettings`].
pub const BACKUP_SECRET: &str = "mesoform/backup";
/// In a [`Verification`], the quorum, the secrets, and the images and files.
pub const CLUSTER_PART: &str = "cluster";
/// The scheduler's remark if a verification has run a database on its files.
pub const STARTED_WITH_FILES: &str = "the database has started with them";
/// The start of its remark for each object of a dump that an import could not create.
pub const MISSING_OBJECT: &str = "missing: ";

/// Which volumes a schedule saves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum VolumeSelection {
    /// All that do not say `none`. Those without a method get a snapshot.
    All,
    /// Only those for which a label names a method.
    Labelled,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BackupSettings {
    pub location: BackupLocation,
    /// The public key for age.
    pub recipient: String,
    /// A cron expression, in UTC. If this or a later field is omitted, its stored value stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub schedule: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "u64"))]
    pub keep_seconds: Option<u64>,
    /// Of older backups, only the last one of each day stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "u64"))]
    pub thin_seconds: Option<u64>,
    /// A new schedule has `all`, and one of version 0.5 or earlier has `labelled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "VolumeSelection"))]
    pub volumes: Option<VolumeSelection>,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BackupLocation {
    /// `s3://BUCKET/PATH`, or the absolute path of a folder.
    pub url: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub access_key_id: Option<String>,
    pub secret_access_key: Option<String>,
    /// Temporary keys have one. They expire, so the cluster never gets them.
    #[serde(skip)]
    pub session_token: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// The folder of this cluster; null without a schedule.
    pub url: Option<String>,
    pub next_at: Option<Timestamp>,
    pub running_since: Option<Timestamp>,
    /// When the last attempt of this leader has begun, once it is over.
    pub last_attempt: Option<Timestamp>,
    /// Oldest first.
    pub backups: Vec<Backup>,
    pub problems: Vec<Problem>,
    /// The apps with volumes that the schedule leaves out, although they do not say `none`.
    pub omitted_apps: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub schedule: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Retention"))]
    pub retention: Option<Retention>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "VolumeSelection"))]
    pub volumes: Option<VolumeSelection>,
    /// The `writer` of the backups of this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub writer: Option<String>,
    /// The apps whose volumes are being saved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running_apps: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Also the content of its `index.json`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    pub format: u32,
    pub time: Timestamp,
    /// False if pruning has left only some volumes.
    pub has_quorum: bool,
    /// The digests of images and files. The API leaves them out.
    pub content: Vec<String>,
    pub volumes: Vec<SavedVolume>,
    /// The apps whose volumes could not be saved.
    pub failed_apps: Vec<String>,
    /// The volumes that belong into it, and are not saved: still running, failed or lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved: Vec<UnsavedVolume>,
    /// The secrets, images and files that could not be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<String>,
    /// The public key of its files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub recipient: Option<String>,
    /// Identifies the quorum that has written it. A restore makes a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub writer: Option<String>,
    /// The setting at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Retention"))]
    pub retention: Option<Retention>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Verification"))]
    pub verification: Option<Verification>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub schedule: Option<String>,
    /// Whether the schedule was for all volumes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_of_all_volumes: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct SavedVolume {
    pub app: String,
    pub instance: String,
    /// Null for a dump.
    pub container_path: Option<String>,
    /// In the folder of its backup.
    pub file: String,
    /// Before compression.
    pub bytes: u64,
    /// The volumes that a dump stands for, if its app has said so.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub covers: Vec<String>,
    /// When it was read, if that was a later attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Timestamp"))]
    pub retried_at: Option<Timestamp>,
    /// The size of the last large copy, if this one is much smaller. That copy is not pruned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "u64"))]
    pub shrunk_from: Option<u64>,
    /// Its files are of one moment at which the app was paused or idle.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_snapshot: bool,
    /// A file of a database that has changed during a `live` copy, so that the copy may be damaged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub changed_database: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct UnsavedVolume {
    pub app: String,
    pub instance: String,
    /// Null for a dump.
    pub container_path: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    pub keep_seconds: u64,
    /// Of older backups, only the last one of each day stays.
    pub thin_seconds: Option<u64>,
}

/// What happened when a backup was loaded, by `mesoform backup verify` or by an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    pub time: Timestamp,
    pub failures: usize,
    /// The volumes whose files were read, but not restored.
    pub only_read: usize,
    /// By the ids of apps, and `cluster` for the rest.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parts: BTreeMap<String, PartResult>,
    /// Only the `parts` were loaded. In a request, the stored results of the others stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PartResult {
    pub state: PartState,
    /// Empty for `loaded`.
    pub cause: String,
}

names! {
    PartState {
        Loaded = "loaded",
        OnlyRead = "only-read",
        Failed = "failed",
    }
}

impl Verification {
    /// Counts the result of one volume. An app keeps the worst result of its volumes.
    pub fn add(&mut self, part: &str, state: PartState, cause: &str) {
        self.failures += usize::from(state == PartState::Failed);
        self.only_read += usize::from(state == PartState::OnlyRead);
        let stored = self.parts.get(part).map(|result| result.state);
        if stored.is_none_or(|stored| stored == PartState::Loaded || state == PartState::Failed) {
            let cause = if state == PartState::Loaded { String::new() } else { excerpt(cause) };
            self.parts.insert(part.to_owned(), PartResult { state, cause });
        }
    }

    /// The result after this one has followed `earlier`.
    #[must_use]
    pub fn after(self, earlier: Option<Self>) -> Self {
        let Some(earlier) = earlier.filter(|_| self.is_partial) else { return self };
        // Version 0.5 has stored no parts, so it is not known what has failed.
        let has_unknown_parts =
            earlier.parts.is_empty() && earlier.failures + earlier.only_read > 0;
        let time = if earlier.is_partial { self.time } else { earlier.time };
        let mut merged =
            Self { time, is_partial: earlier.is_partial || has_unknown_parts, ..Self::default() };
        for (part, result) in BTreeMap::from_iter(earlier.parts.into_iter().chain(self.parts)) {
            merged.add(&part, result.state, &result.cause);
        }
        merged
    }
}

/// What pruning deletes, wholly or in part.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PrunedBackups {
    pub times: Vec<Timestamp>,
}

/// Identifies a volume or a dump in all backups: the lineage of its instance, and its path.
pub type VolumeKey = (String, Option<String>);

impl SavedVolume {
    /// Pruning keeps the last copy for which this holds.
    pub fn is_good(&self) -> bool {
        self.shrunk_from.is_none() && self.changed_database.is_none()
    }

    pub fn key(&self) -> VolumeKey {
        self.unsaved().key()
    }

    pub fn unsaved(&self) -> UnsavedVolume {
        UnsavedVolume {
            app: self.app.clone(),
            instance: self.instance.clone(),
            container_path: self.container_path.clone(),
        }
    }
}

impl UnsavedVolume {
    pub fn key(&self) -> VolumeKey {
        (lineage(&self.instance).to_owned(), self.container_path.clone())
    }

    /// For messages.
    pub fn name(&self) -> String {
        self.container_path
            .as_ref()
            .map_or("the dump".to_owned(), |path| format!("the volume {path}"))
    }
}
