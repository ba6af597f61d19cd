use super::Timestamp;
use serde::{Deserialize, Serialize};

/// The quorum in which the records were last known to list all tasks. In any other quorum, they come
/// from a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct QuorumRecord {
    pub id: u64,
    /// When the tasks were taken over. Instances from before may have had launches without a record.
    pub restored_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rehearsal: bool,
}
