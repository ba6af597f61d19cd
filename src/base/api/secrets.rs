//! The secrets of apps. No answer has a value.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// One of the two fields.
#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct SecretValue {
    pub value: Option<String>,
    pub base64: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct SecretInfo {
    /// The `source` in definitions.
    pub name: String,
    pub origin: SecretOrigin,
    pub changed_at: Option<Timestamp>,
    pub apps: Vec<String>,
    pub jobs: Vec<String>,
    /// The apps with instances that have an earlier value.
    pub stale_apps: Vec<String>,
    /// The apps that take it as the password of a new database, and ignore later values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<String>,
    /// Why tasks cannot get it.
    pub problem: Option<String>,
    /// Whether a rollback can bring an earlier value back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_previous: bool,
    /// It is not yet encrypted with the cluster's current key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_old_key: bool,
}

names! {
    SecretOrigin {
        /// Encrypted in the quorum.
        Stored = "stored",
        /// From the folder of `mesoform_secrets`.
        File = "file",
        Missing = "missing",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct SecretList {
    pub secrets: Vec<SecretInfo>,
}
