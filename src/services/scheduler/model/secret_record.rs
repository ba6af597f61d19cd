use super::Timestamp;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// What the quorum has of a secret. Without the key, it says nothing about the value but its length.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Only a request of a user brings it back, since it may have leaked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<PreviousValue>,
    /// After a return to the previous value: when the secret had it before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_period: Option<Range<Timestamp>>,
    /// While the release that has brought this value can still be undone: the record that it has replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_release: Option<Box<SecretRecord>>,
}

/// It is encrypted with the key of its record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PreviousValue {
    pub sealed: String,
    pub changed_at: Option<Timestamp>,
}

impl SecretRecord {
    /// Whether a task that was launched at `time` has another value.
    pub fn has_changed_since(&self, time: Timestamp) -> bool {
        self.changed_at > Some(time)
            && self.earlier_period.as_ref().is_none_or(|it| !it.contains(&time))
    }
}
