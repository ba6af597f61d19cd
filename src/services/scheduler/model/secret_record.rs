use super::Timestamp;
use serde::{Deserialize, Serialize};

/// What the quorum has of a secret. Without the key, it says nothing about the value but its length.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SecretRecord {
    pub name: String,
    /// The id of the key for `sealed` and `fingerprint`.
    pub key: String,
    /// The encrypted value, in base64. `None`: the value is in a file, and this record only notes its changes.
    pub sealed: Option<String>,
    pub fingerprint: String,
    /// Instances that were launched before have another value. `None`: no change was seen.
    pub changed_at: Option<Timestamp>,
}
