use super::{AppId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Whether a version of an app has worked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// It has reached its goal, and its configuration has had a ready instance.
    Ready,
    /// It has reached its goal without any instance.
    Untested,
    NeverReady,
    /// An earlier version of mesoform has deployed it.
    #[serde(other)]
    Unknown,
}

impl Outcome {
    pub fn counts_as_ready(self) -> bool {
        matches!(self, Self::Ready | Self::Unknown)
    }
}

/// The outcomes of the stored versions of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcomes {
    pub app: AppId,
    pub versions: BTreeMap<Timestamp, Outcome>,
    /// When the current version got its outcome.
    pub changed_at: Timestamp,
}
