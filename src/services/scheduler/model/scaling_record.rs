use super::{AppId, Timestamp};
use serde::{Deserialize, Serialize};

/// The stored state of an app's autoscaling. The number of instances is in the app's own record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScalingRecord {
    pub app: AppId,
    pub paused: bool,
    /// The latest ones, the newest first.
    pub decisions: Vec<ScalingDecision>,
}

/// A change of the number of instances, or of whether autoscaling is paused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScalingDecision {
    pub time: Timestamp,
    pub from: u32,
    pub to: u32,
    pub reason: String,
}
