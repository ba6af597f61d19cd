use super::{Timestamp, is_active_state};
use mesoform_mesos::TaskState;
use serde::{Deserialize, Serialize};

/// The task of one container in an instance of a pod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Task {
    /// The name of the container.
    pub name: String,
    /// Never `TASK_UNREACHABLE`, which is a state of the whole instance.
    pub state: TaskState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// The last result of the executor's health check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy: Option<bool>,
    /// Why the task has ended.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

impl Task {
    pub fn staging(name: String) -> Self {
        Self {
            name,
            state: TaskState::Staging,
            started_at: None,
            finished_at: None,
            healthy: None,
            message: String::new(),
        }
    }

    pub fn has_ended(&self) -> bool {
        !is_active_state(self.state)
    }
}
