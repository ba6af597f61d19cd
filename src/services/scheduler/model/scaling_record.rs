use super::AppId;
pub use mesoform_api::scaling::ScalingDecision;
use serde::{Deserialize, Serialize};

/// The stored state of an app's autoscaling. The number of instances is in the app's own record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScalingRecord {
    pub app: AppId,
    pub paused: bool,
    /// The latest ones, the newest first.
    pub decisions: Vec<ScalingDecision>,
}
