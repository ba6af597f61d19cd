use super::{AppId, Timestamp};
use serde::{Deserialize, Serialize};

/// A deployment that has missed its deadline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The id of the deployment.
    pub deployment: String,
    /// The version that it deployed.
    pub version: Timestamp,
    /// The app that was not ready.
    pub app: AppId,
    pub timestamp: Timestamp,
    pub reason: String,
}
