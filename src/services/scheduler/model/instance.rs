use super::{AppId, InstanceId, Timestamp};
use mesoform_mesos::TaskState;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The desired state of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Goal {
    /// The instance should run.
    Running,
    /// The instance is being killed, and is replaced after it has ended.
    Replaced,
    /// The instance is being killed, and is not replaced.
    Decommissioned,
}

/// Whether a task in `state` exists. An unreachable task may or may not exist, and does not count.
pub const fn is_active_state(state: TaskState) -> bool {
    matches!(
        state,
        TaskState::Staging | TaskState::Starting | TaskState::Running | TaskState::Killing
    )
}

/// Whether a task that ended in `state`, without a kill, delays the next launch of its app.
pub const fn delays_next_launch(state: TaskState) -> bool {
    matches!(
        state,
        TaskState::Failed
            | TaskState::Finished
            | TaskState::Error
            | TaskState::Dropped
            | TaskState::Gone
    )
}

/// An instance of an app. Its record is written before its task is launched.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    pub id: InstanceId,
    pub app: AppId,
    /// The app's version that the instance was launched from.
    pub version: Timestamp,
    /// The version of the app's configuration that the instance was launched from. The field is
    /// stored under the name `config`.
    #[serde(rename = "config")]
    pub config_version: Timestamp,
    pub agent_id: String,
    pub host: String,
    /// The address of the host, if the agent reports one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The task's own addresses, as reported by the agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub task_addresses: Vec<String>,
    /// The agent's attributes, including `@region` and `@zone`, as text for constraints.
    #[serde(default)]
    pub attributes: BTreeMap<String, String>,
    /// One host port for each port of the app that needs one, in the same order.
    pub ports: Vec<u16>,
    pub goal: Goal,
    pub state: TaskState,
    pub staged_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    /// Set while the agent is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreachable_since: Option<Timestamp>,
}

impl Instance {
    /// Whether the instance counts towards the number of instances of the app.
    pub fn is_active(&self) -> bool {
        self.goal != Goal::Decommissioned
    }

    /// Whether the task runs and is not being killed.
    pub fn is_running(&self) -> bool {
        self.state == TaskState::Running && self.goal == Goal::Running
    }

    /// The value of a constraint's field on this instance's agent.
    pub fn field(&self, name: &str) -> Option<&str> {
        match name {
            "hostname" | "@hostname" => Some(&self.host),
            attribute => self.attributes.get(attribute).map(String::as_str),
        }
    }
}
