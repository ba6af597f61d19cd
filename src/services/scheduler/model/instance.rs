use super::instance_id::APP_CONTAINER;
use super::{AppId, InstanceId, Reservation, Task, Timestamp};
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

/// An instance of a run specification. Its record is written before its tasks are launched. An
/// instance with a reservation outlives its tasks, and is launched again on the same agent.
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
    /// For a pod, the summary of its tasks.
    pub state: TaskState,
    pub staged_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    /// The task has passed its health checks at some time. A new leader has no results yet, and gets
    /// none from a silent agent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_ready: bool,
    /// Set while the agent is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreachable_since: Option<Timestamp>,
    /// How often the instance was launched. The number is part of the ids of its tasks.
    #[serde(default = "first_incarnation", skip_serializing_if = "is_first_incarnation")]
    pub incarnation: u32,
    /// One task for each container of a pod. Other instances have a single task, which `state`
    /// describes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tasks: Vec<Task>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reservation: Option<Reservation>,
    /// The number of the instance, if its app has stable indexes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// The last incarnation that has passed the readiness checks of its app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready_incarnation: Option<u32>,
    /// Set if the process has ended, but the task is still RUNNING because the container engine is slow. The agent reports
    /// this only once, so it is stored for the next leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending_incarnation: Option<u32>,
    /// The task has started in an update or a drain, and is ready only after the start check.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_start_check: bool,
    /// Set while the instance has only its reservation, and no tasks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_at: Option<Timestamp>,
    /// Decides its host name, if its app has `MESOFORM_NAMES`. Unlike an index, a replacement may have it at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<usize>,
}

impl Instance {
    /// The id of the instance's first task: `shop_web.instance-<uuid>._app.1`.
    pub fn task_id(&self) -> String {
        self.task_id_of(self.tasks.first().map_or(APP_CONTAINER, |task| &task.name))
    }

    pub fn task_id_of(&self, container: &str) -> String {
        format!("{}.{container}.{}", self.id, self.incarnation)
    }

    /// The ids of the tasks that have not ended.
    pub fn live_task_ids(&self) -> Vec<String> {
        if self.tasks.is_empty() {
            return vec![self.task_id()];
        }
        let live = self.tasks.iter().filter(|task| !task.has_ended());
        live.map(|task| self.task_id_of(&task.name)).collect()
    }

    /// The state of the task of `container`; `None` if there is no such task, or if it has ended.
    pub fn live_task_state(&self, container: &str) -> Option<TaskState> {
        if self.tasks.is_empty() {
            return (container == APP_CONTAINER).then_some(self.state);
        }
        let task = self.tasks.iter().find(|task| task.name == container && !task.has_ended())?;
        Some(if self.state == TaskState::Unreachable { self.state } else { task.state })
    }

    /// The task of a pod whose end stops the instance. A failure takes precedence over a kill, which
    /// may be its consequence.
    pub fn failed_task(&self) -> Option<&Task> {
        let has_failed = |task: &&Task| task.has_ended() && task.state != TaskState::Finished;
        let failed = self.tasks.iter().filter(has_failed);
        failed.min_by_key(|task| (task.state == TaskState::Killed, task.finished_at))
    }

    /// Whether versions of mesoform that only know the record format 2 would lose track of the
    /// instance's tasks or volumes.
    pub fn needs_format_3(&self) -> bool {
        !self.tasks.is_empty() || self.reservation.is_some() || self.app.is_job_run()
    }

    /// Whether the instance counts towards the number of instances of the app.
    pub fn is_active(&self) -> bool {
        self.goal != Goal::Decommissioned
    }

    /// Whether the task runs and is not being killed.
    pub fn is_running(&self) -> bool {
        self.state == TaskState::Running && self.goal == Goal::Running
    }

    /// See [`Self::ending_incarnation`].
    pub fn is_ending(&self) -> bool {
        self.ending_incarnation == Some(self.incarnation)
    }

    /// Like [`Self::is_running`], but also true if the task ran when its agent became unreachable.
    pub fn may_be_running(&self) -> bool {
        self.is_running()
            || self.goal == Goal::Running
                && self.unreachable_since.is_some()
                && self.started_at.is_some()
    }

    /// The value of a constraint's field on this instance's agent.
    pub fn field(&self, name: &str) -> Option<&str> {
        match name {
            "hostname" | "@hostname" => Some(&self.host),
            attribute => self.attributes.get(attribute).map(String::as_str),
        }
    }
}

const fn first_incarnation() -> u32 {
    1
}

fn is_first_incarnation(incarnation: &u32) -> bool {
    *incarnation == first_incarnation()
}

#[cfg(test)]
impl Instance {
    /// A running instance on the host `h1`.
    pub fn for_test(app: &AppId) -> Self {
        Self {
            id: InstanceId::new(app, uuid::Uuid::nil()),
            app: app.clone(),
            version: Timestamp::default(),
            config_version: Timestamp::default(),
            agent_id: "S1".to_owned(),
            host: "h1".to_owned(),
            address: None,
            task_addresses: Vec::new(),
            attributes: BTreeMap::new(),
            ports: Vec::new(),
            goal: Goal::Running,
            state: TaskState::Running,
            staged_at: Timestamp::default(),
            started_at: None,
            was_ready: false,
            unreachable_since: None,
            incarnation: 1,
            tasks: Vec::new(),
            reservation: None,
            index: None,
            ready_incarnation: None,
            ending_incarnation: None,
            needs_start_check: false,
            number: None,
            stopped_at: None,
        }
    }
}
