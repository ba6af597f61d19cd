//! The tasks that the leading master knows. Times are seconds since the Unix epoch.

use crate::{Amounts, Page};
use mesoform_mesos::TaskState;
use serde::de::IntoDeserializer as _;
use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The values may be secrets, so they are not in the query, which the audit log records.
#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct CommandVariables {
    pub variables: BTreeMap<String, String>,
}

/// The query of `/mesoform/tasks`, besides the parameters of pages.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct TaskFilter {
    pub id: Option<String>,
    pub state: Option<StateFilter>,
    /// The id or the host name of an agent.
    pub agent: Option<String>,
    pub framework: Option<String>,
    pub app: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum StateFilter {
    Active,
    Ended,
    Only(TaskState),
}

impl StateFilter {
    pub fn matches(self, state: TaskState) -> bool {
        match self {
            Self::Active => !state.is_terminal(),
            Self::Ended => state.is_terminal(),
            Self::Only(wanted) => state == wanted,
        }
    }
}

impl TryFrom<String> for StateFilter {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        match name.as_str() {
            "active" => Ok(Self::Active),
            "ended" => Ok(Self::Ended),
            state => {
                let state: StrDeserializer<'_, Error> = state.into_deserializer();
                let unknown = |_| "expected `active`, `ended`, or a state such as `TASK_RUNNING`";
                TaskState::deserialize(state).map(Self::Only).map_err(unknown)
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TaskList {
    #[serde(flatten)]
    pub page: Page<TaskRow>,
    /// The number of tasks in each state that match all filters except `state`.
    #[cfg_attr(test, schemars(with = "BTreeMap<String, usize>"))]
    pub states: BTreeMap<TaskState, usize>,
}

/// A task, without its command and environment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TaskRow {
    pub id: String,
    pub name: String,
    /// Set if the task's id has Marathon's format.
    pub app: Option<String>,
    pub framework_id: String,
    pub framework_name: String,
    pub agent_id: String,
    /// Null if the agent was removed.
    pub host: Option<String>,
    /// The `address` of its agent.
    pub agent_address: Option<String>,
    #[cfg_attr(test, schemars(with = "String"))]
    pub state: TaskState,
    /// The result of health checks that the agent runs.
    pub healthy: Option<bool>,
    /// The message of the last status.
    pub message: Option<String>,
    pub resources: Amounts,
    pub image: Option<String>,
    /// The time of the first status.
    pub started_at: Option<f64>,
    /// The time of the last status.
    pub updated_at: Option<f64>,
    /// The path of the sandbox in the agent's `/files/` routes.
    pub sandbox: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TaskDetails {
    #[serde(flatten)]
    pub task: TaskRow,
    pub labels: BTreeMap<String, String>,
    /// The host ports, such as `[31000-31001]`.
    pub ports: Option<String>,
    /// The last status of each state, oldest first.
    pub statuses: Vec<StatusRow>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct StatusRow {
    #[cfg_attr(test, schemars(with = "String"))]
    pub state: TaskState,
    pub timestamp: Option<f64>,
    pub healthy: Option<bool>,
    pub message: Option<String>,
    pub reason: Option<String>,
}
