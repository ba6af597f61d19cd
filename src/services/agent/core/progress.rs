use super::{GroupRole, TaskKey};
use crate::disk::Stored;
use mesoform_mesos::agent_protocol::StatusUpdate;
use mesoform_mesos::{
    Binary, CommandInfo, ContainerInfo, ExecutorInfo, FrameworkInfo, TaskInfo, TaskState,
    TaskStatus,
};
use serde::{Deserialize, Serialize};

/// `launch.json`: the request to launch a task. See `store::secrets` for the parts that the file lacks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Launch {
    pub format: u32,
    pub framework: FrameworkInfo,
    pub task: TaskInfo,
    /// The host's boot id when the task was launched. Processes do not survive a reboot.
    pub boot_id: String,
    /// When the agent received the request, in milliseconds since 1970. `ordered_ms` is the stored
    /// name.
    #[serde(rename = "ordered_ms")]
    pub requested_ms: u64,
    /// [`TaskKey::run`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub run: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupRole>,
}

/// `progress.json`: the state of a task.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    pub format: u32,
    /// The latest state, even if no update was acknowledged.
    pub state: TaskState,
    /// Unacknowledged updates, oldest first.
    pub pending: Vec<StatusUpdate>,
    /// Whether the task is being killed on request.
    pub killing: bool,
    /// The shortest grace period of the requests to kill the task, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kill_grace_ms: Option<u64>,
    /// Whether updates are discarded, since the master no longer needs them. `silent` is the stored
    /// name.
    #[serde(rename = "silent")]
    pub updates_discarded: bool,
    /// When the task ended, in milliseconds since 1970.
    pub ended_ms: Option<u64>,
    /// When a task with a `max_completion_time` began to run, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_ms: Option<u64>,
    /// Whether the task is killed since that time has passed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_overdue: bool,
    /// The last reported health.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy: Option<bool>,
    /// The last status of each state, oldest first. The APIs of agents and masters show them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub statuses: Vec<TaskStatus>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub custom: CustomProgress,
    /// The reported restarts by its executor.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restarts: u32,
}

/// The state of a custom executor, or of one of its tasks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CustomProgress {
    pub has_subscribed: bool,
    /// The executor's memory limit; 0 before its first task.
    pub memory_mib: u64,
    /// Whether the task was sent to its executor.
    pub is_delivered: bool,
    /// The last updates that the executor has sent for the task.
    pub update_ids: Vec<Binary>,
}

impl Launch {
    /// The format of a custom executor and its tasks. All others have format 1, so that they allow a downgrade.
    pub const FORMAT_WITH_CUSTOM_EXECUTOR: u32 = 2;

    /// `unix_seconds`: when the agent received the request.
    pub fn new(
        framework: FrameworkInfo,
        task: TaskInfo,
        boot_id: String,
        unix_seconds: f64,
    ) -> Self {
        let requested_ms = (unix_seconds * 1e3) as u64;
        Self { format: 1, framework, task, boot_id, requested_ms, run: 0, group: None }
    }

    pub fn key(&self) -> TaskKey {
        TaskKey { run: self.run, ..TaskKey::of(&self.framework, &self.task) }
    }

    /// Whether the agent has added this task itself. The masters are not told of it.
    pub fn is_internal(&self) -> bool {
        matches!(self.group, Some(GroupRole::Owner | GroupRole::Executor))
    }

    /// A copy without the commands, variables and secrets, which only the start of the task needs.
    pub fn without_secrets(&self) -> Self {
        let mut launch = self.clone();
        let task = &mut launch.task;
        task.command =
            task.command.take().map(|it| CommandInfo { user: it.user, ..Default::default() });
        task.container = task.container.as_ref().map(ContainerInfo::without_secrets);
        task.data = None;
        task.executor = task.executor.as_ref().map(ExecutorInfo::without_secrets);
        // The rest of the checks stays: `/state` shows one, and statuses need the type of the other.
        if let Some(command) = task.health_check.as_mut().and_then(|it| it.command.as_mut()) {
            command.environment = None;
        }
        let check = task.extra.get_mut("check").and_then(|it| it.pointer_mut("/command/command"));
        if let Some(command) = check.and_then(|it| it.as_object_mut()) {
            command.remove("environment");
        }
        launch
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Default for Progress {
    fn default() -> Self {
        Self {
            format: Self::FORMAT,
            state: TaskState::Staging,
            pending: Vec::new(),
            killing: false,
            kill_grace_ms: None,
            updates_discarded: false,
            ended_ms: None,
            started_ms: None,
            is_overdue: false,
            healthy: None,
            restarts: 0,
            statuses: Vec::new(),
            custom: CustomProgress::default(),
        }
    }
}

impl Stored for Launch {
    const FORMAT: u32 = 2;
}

impl Stored for Progress {
    const FORMAT: u32 = 1;
}
