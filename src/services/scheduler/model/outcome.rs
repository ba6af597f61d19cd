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
}
