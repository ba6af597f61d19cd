use super::{AppId, Timestamp};
use mesoform_mesos::TaskState;
use serde::{Deserialize, Serialize};

/// The last failed task of an app, for `lastTaskFailure`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TaskFailure {
    pub app_id: AppId,
    pub host: String,
    pub message: String,
    pub state: TaskState,
    pub task_id: String,
    pub timestamp: Timestamp,
    pub version: Timestamp,
    pub slave_id: String,
}
