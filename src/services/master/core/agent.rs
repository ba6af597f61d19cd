use super::executor::Executors;
use super::{StreamId, TaskKey};
use mesoform_mesos::{AgentInfo, FrameworkId, OfferId, OperationStatus, Resources, VolumeUsage};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A registered agent. If it disconnects, it is kept until the ping time-out, so that it can
/// reconnect.
#[derive(Debug, Clone)]
pub struct Agent {
    pub info: Arc<AgentInfo>,
    pub stream_id: Option<StreamId>,
    /// See [`mesoform_mesos::agent_capability`].
    pub capabilities: Vec<String>,
    /// Includes the effects of `pending_operations`.
    pub total: Resources,
    /// Oldest first.
    pub pending_operations: Vec<PendingOperations>,
    pub volume_usage: Vec<VolumeUsage>,
    /// Resources of its tasks that have not ended, and of their executors.
    pub used: Resources,
    pub offered: Resources,
    pub offers: BTreeSet<OfferId>,
    pub tasks: BTreeSet<TaskKey>,
    pub executors: Executors,
    /// The agent has not answered the last ping in time, or its stream has ended. It is not
    /// unreachable yet, and may still answer or reconnect.
    pub is_unresponsive: bool,
    /// The agent has timed out. The master removes it once the registry has stored it as
    /// unreachable.
    pub being_removed: bool,
    /// When the agent registered, in seconds since the Unix epoch.
    pub registered_at: f64,
}

/// The operations of one ACCEPT or of an operator, until the agent confirms them.
#[derive(Debug, Clone)]
pub struct PendingOperations {
    pub sequence: u64,
    /// What the framework gets after the confirmation: a status for each operation with an id.
    pub statuses: Vec<(FrameworkId, OperationStatus)>,
}

impl Agent {
    pub fn has_capability(&self, name: &str) -> bool {
        self.capabilities.iter().any(|capability| capability == name)
    }

    /// The resources that are neither used nor offered.
    pub fn free(&self) -> Resources {
        let mut free = self.total.clone();
        free.subtract(&self.used);
        free.subtract(&self.offered);
        free
    }

    /// The free amount of the resource `name`, in thousandths of its unit.
    pub fn free_milli(&self, name: &str) -> u64 {
        let taken = self.used.milli(name) + self.offered.milli(name);
        self.total.milli(name).saturating_sub(taken)
    }

    /// Whether its resources can be offered.
    pub fn is_active(&self) -> bool {
        self.stream_id.is_some() && !self.being_removed
    }
}
