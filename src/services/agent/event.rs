use crate::core::{CallError, ExecutorCall, ExecutorEvent, TaskKey};
use crate::engine::containers::AgentContainer;
use crate::live_task::LiveTask;
use crate::memory_kills::Kill;
use crate::subscription::Subscription;
use crate::view::View;
use mesoform_mesos::VolumeUsage;
use mesoform_mesos::agent_protocol::{MasterMessage, Subscribe};
use tokio::sync::oneshot;

/// An event for the agent's main loop.
pub enum Event {
    /// A message from the leading master, for example to launch a task.
    Message(MasterMessage),
    /// The connection to the master has ended.
    Disconnected,
    /// A change of an executor's state.
    Executor { key: TaskKey, executor_event: ExecutorEvent },
    /// A call of a custom executor. Only SUBSCRIBE gives a subscription.
    Call(TaskKey, ExecutorCall, oneshot::Sender<Result<Option<Subscription>, CallError>>),
    /// All containers of this agent in the engine. The main loop removes those whose tasks have ended.
    Containers(Vec<AgentContainer>),
    /// A task's folder was removed.
    FolderRemoved(TaskKey),
    /// The latest measurement of all persistent volumes.
    VolumeUsage(Vec<VolumeUsage>),
    /// Asks for the `Subscribe` request with which the agent registers with a master.
    BuildSubscribeRequest(oneshot::Sender<Subscribe>),
    /// Asks for the latest [`TaskKey::run`] of each task; 0 for an unknown one.
    LatestRuns(Vec<TaskKey>, oneshot::Sender<Vec<u32>>),
    /// Asks for the tasks that have not ended, without the owners of groups.
    LiveTasks(oneshot::Sender<Vec<LiveTask>>),
    /// Asks for the instances that have ended, and that no scheduler has taken note of.
    Unreplaced(oneshot::Sender<Vec<TaskKey>>),
    /// Asks for the tasks that have ended for lack of memory.
    MemoryKills(oneshot::Sender<Vec<Kill>>),
    /// Asks for a snapshot of the agent's state, for the HTTP API.
    View(oneshot::Sender<View>),
}
