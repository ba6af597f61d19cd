use super::{AppId, Timestamp};
pub use mesoform_api::apps::VersionOutcome as Outcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The outcomes of the stored versions of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcomes {
    pub app: AppId,
    pub versions: BTreeMap<Timestamp, Outcome>,
    /// When the current version got its outcome.
    pub changed_at: Timestamp,
    /// The last configuration of which an instance became ready in a release that is all or nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proven: Option<Timestamp>,
}
