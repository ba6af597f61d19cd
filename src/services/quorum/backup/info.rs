use serde::{Deserialize, Serialize};

/// The header of a backup file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupInfo {
    /// The level (version of the data format, see [`crate::levels`]) of the records. Only versions
    /// of mesoform that support this level can read them.
    pub format: u32,
    /// The cluster's name.
    pub cluster: String,
    /// The cluster id in hexadecimal, like in the output of `etcdctl`.
    pub cluster_id: String,
    /// The newest revision.
    pub revision: i64,
    /// The index of the last applied log entry.
    pub applied: u64,
    /// When the backup was created, as a Unix timestamp. `made` is the name in backup files.
    #[serde(rename = "made")]
    pub created_at: u64,
    /// The version of mesoform that wrote the backup.
    pub version: String,
}
