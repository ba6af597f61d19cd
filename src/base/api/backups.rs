//! Scheduled backups.

use crate::Timestamp;
use crate::monitoring::Problem;
use serde::{Deserialize, Serialize};

/// The secret that has the [`BackupSettings`].
pub const BACKUP_SECRET: &str = "mesoform/backup";

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BackupSettings {
    pub location: BackupLocation,
    /// The public key for age.
    pub recipient: String,
    /// A cron expression, in UTC.
    pub schedule: String,
    pub keep_seconds: u64,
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
    /// The apps with volumes that ask for no backup.
    pub omitted_apps: Vec<String>,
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
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct SavedVolume {
    pub app: String,
    pub instance: String,
    /// Null for a dump, which stands for all volumes of the instance.
    pub container_path: Option<String>,
    /// In the folder of its backup.
    pub file: String,
    /// Before compression.
    pub bytes: u64,
}
