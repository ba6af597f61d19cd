use super::{Launch, Progress, ReservationChange, Task, TaskKey, ToExecutor};
use crate::executor::protocol::ExecutorRequest;
use mesoform_mesos::AgentId;
use mesoform_mesos::agent_protocol::{FencingToken, Pong, Report};
use std::time::Duration;

/// An action of the agent's main loop. The loop must finish writing state to the disk before it
/// starts the next action. `agent_loop::save` describes what happens if a write fails.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Store the fencing token of a new leading master.
    StoreNewestLeader(FencingToken),
    StoreAgentId(AgentId),
    /// Create and delete the folders of volumes, store the reservations, and call [`super::Core::finish_change`].
    StoreReservations(Box<ReservationChange>),
    /// Close the connection, so that the master learns the agent's reservations from the next registration.
    RegisterAgain,
    /// Create the folder of a new task.
    StoreLaunch {
        key: TaskKey,
        launch: Box<Launch>,
    },
    StoreProgress {
        key: TaskKey,
        progress: Box<Progress>,
    },
    /// Start an executor and connect to it.
    Launch {
        key: TaskKey,
    },
    /// Connect to an executor that an earlier agent process has started. `may_be_starting`: the executor may not
    /// listen on its socket yet. Otherwise, an executor that is not listening has exited.
    Reconnect {
        key: TaskKey,
        may_be_starting: bool,
    },
    Kill {
        key: TaskKey,
        grace: Duration,
    },
    /// Tell the executor of an instance how to keep it alive, or that it may end.
    Instruct {
        key: TaskKey,
        request: ExecutorRequest,
    },
    /// Tell the executor that the exit of its task is stored, so that it may stop.
    Release {
        key: TaskKey,
    },
    /// Send an event to a custom executor.
    ToExecutor {
        key: TaskKey,
        event: ToExecutor,
    },
    Report(Report),
    Pong(Pong),
    /// Reject a message and close its connection: `sender` is a former leading master, or was
    /// elected in the key-value store of another cluster.
    RejectMessage {
        sender: FencingToken,
        newest_leader: FencingToken,
    },
    /// A message of an unknown type, which is ignored.
    IgnoreMessage,
    /// All tasks have ended after a request to shut down: remove the agent's id and stop.
    Deregister {
        reason: String,
    },
}

impl Effect {
    pub(super) fn store_progress(key: &TaskKey, task: &Task) -> Self {
        Self::StoreProgress { key: key.clone(), progress: Box::new(task.progress.clone()) }
    }
}
