use super::{CommandResult, Probe, Refusal};
use crate::model::{AppDefinition, Instance};
use mesoform_mesos::Operation;
use std::sync::Arc;
use std::time::Duration;

/// A task and its agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskRef {
    pub task_id: String,
    pub agent_id: Option<String>,
}

impl TaskRef {
    /// The tasks of `instance` that have not ended.
    pub fn all(instance: &Instance) -> impl Iterator<Item = Self> {
        let agent_id = Some(instance.agent_id.clone());
        let ids = instance.live_task_ids().into_iter();
        ids.map(move |task_id| Self { task_id, agent_id: agent_id.clone() })
    }
}

/// A new instance, and the definition that it is launched from.
#[derive(Debug, Clone, PartialEq)]
pub struct Launch {
    /// As they were at the launch.
    pub secrets: super::SecretRecords,
    /// Those of another app that it mounts.
    pub shared_volumes: Vec<crate::model::LocalVolume>,
    pub instance: Arc<Instance>,
    pub app: Arc<AppDefinition>,
    pub service: crate::model::ServiceRecord,
}

/// An action that the engine (the scheduler's event loop) performs after the changed records are
/// committed to the key-value store.
#[derive(Debug, PartialEq)]
pub enum Effect {
    /// Answer the command with this id.
    Reply {
        id: u64,
        answer: Result<CommandResult, Refusal>,
    },
    /// Launch instances on an offer.
    Accept {
        offer_id: String,
        /// Changes of reservations and volumes, which precede the launches.
        operations: Vec<Operation>,
        launches: Vec<Launch>,
        /// How long the master must not offer the remaining resources again.
        refuse: Duration,
    },
    Decline {
        offer_ids: Vec<String>,
        /// How long the master must not offer these resources again.
        refuse: Duration,
    },
    Revive,
    Suppress,
    /// Run a health check and pass the result to the core. At most `MAX_PROBES` run at a time.
    Probe(Probe),
    /// Kill a task. The agent knows the grace period, which is part of the task.
    Kill(TaskRef),
    Acknowledge {
        task: TaskRef,
        uuid: Vec<u8>,
    },
    Reconcile(Vec<TaskRef>),
    /// Ask the master for the state of all tasks that have not ended.
    ReconcileAll,
    /// Ask the master for the reservations on all agents.
    ListReservations,
}
