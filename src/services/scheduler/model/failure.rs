use super::{AppId, Timestamp};
use mesoform_mesos::TaskState;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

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

/// Consecutive failures of the tasks of one configuration of an app.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailureStreak {
    pub config_version: Timestamp,
    /// Tasks that ran at the same time count once, so one failed host is not a loop.
    pub count: u32,
    /// When `count` was last increased.
    pub counted_at: Timestamp,
    pub last: Arc<TaskFailure>,
    /// How long the last task ran.
    pub run_seconds: f64,
    /// The longest run of any failed task of this configuration, also of those before the streak.
    pub longest_run_seconds: f64,
}
