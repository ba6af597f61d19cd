use crate::core::{Core, Task, TaskKey};
use crate::paths::AgentPaths;
use mesoform_mesos::agent_protocol::FencingToken;
use mesoform_mesos::{
    AgentId, FrameworkInfo, Resources, TaskInfo, TaskState, TaskStatus, VolumeUsage,
};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The agent's state for the API.
#[derive(Debug, Clone)]
pub struct View {
    pub agent_id: Option<AgentId>,
    pub newest_leader: Option<FencingToken>,
    pub registered: bool,
    pub reserved: Resources,
    pub volume_usage: Vec<VolumeUsage>,
    pub tasks: Vec<TaskView>,
    /// The number of tasks that have ended since the start of the agent, by final state.
    pub ended_tasks: BTreeMap<TaskState, u64>,
}

/// A task's state for the API.
#[derive(Debug, Clone)]
pub struct TaskView {
    pub key: TaskKey,
    pub framework: FrameworkInfo,
    pub info: TaskInfo,
    pub state: TaskState,
    /// The last status of each state, oldest first.
    pub statuses: Vec<TaskStatus>,
    /// The process id of the main process, if it runs and its id is known.
    pub pid: Option<i32>,
    /// The number of unacknowledged updates.
    pub pending_updates: usize,
    pub sandbox: PathBuf,
}

impl View {
    pub fn of(core: &Core, paths: &AgentPaths) -> Self {
        Self {
            agent_id: core.agent_id().cloned(),
            newest_leader: core.newest_leader(),
            registered: core.registered_leader().is_some(),
            reserved: core.reserved().clone(),
            volume_usage: core.volume_usage().to_vec(),
            tasks: core
                .tasks()
                .filter(|(_, task)| !task.is_owner())
                .map(|(key, task)| TaskView::of(key, task, paths))
                .collect(),
            ended_tasks: core.ended_tasks().clone(),
        }
    }
}

impl TaskView {
    fn of(key: &TaskKey, task: &Task, paths: &AgentPaths) -> Self {
        Self {
            key: key.clone(),
            framework: task.launch.framework.clone(),
            info: task.launch.task.clone(),
            state: task.progress.state,
            statuses: task.progress.statuses.clone(),
            pid: task.running.as_ref().map(|running| running.pid).filter(|pid| *pid > 0),
            pending_updates: task.progress.pending.len(),
            sandbox: paths.sandbox(key),
        }
    }
}
