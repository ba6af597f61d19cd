use super::allocate::{OfferFilters, Sweep};
use super::amounts::Amounts;
use super::task::Task;
use super::unshared::Unshared;
use super::{Now, StreamId};
use mesoform_mesos::{FrameworkInfo, OfferId, TaskId, TaskState, capability};
use mesoform_sharedmap::{SharedMap, SharedSet};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// Number of finished tasks per framework that the API shows.
const MAX_COMPLETED_TASKS: usize = 200;

/// A framework. If it disconnects, it is kept until its failover time-out expires.
#[derive(Debug, Clone)]
pub struct Framework {
    /// Includes the id.
    pub info: FrameworkInfo,
    pub stream_id: Option<StreamId>,
    pub suppressed: Suppressed,
    pub tasks: SharedMap<TaskId, Arc<Task>>,
    /// The latest finished tasks, oldest first.
    pub completed_tasks: VecDeque<Arc<Task>>,
    pub offers: SharedSet<OfferId>,
    /// An offer has timed out since the framework last answered one.
    pub keeps_offers: bool,
    pub sweep: Sweep,
    /// The calls and fields without an effect that the framework has used.
    pub ignored: BTreeSet<&'static str>,
    /// The resources of its tasks and offers.
    pub allocated: Amounts,
    /// The resources of each agent that the framework refuses.
    pub offer_filters: Unshared<OfferFilters>,
    /// Seconds since the Unix epoch.
    pub registered_at: f64,
    /// When the framework last resubscribed, in seconds since the Unix epoch.
    pub reregistered_at: Option<f64>,
    pub removed_at: Option<f64>,
    /// The framework is only known from its tasks, since it has not reconnected after the election.
    pub recovered: bool,
}

/// The roles that get no offers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Suppressed(pub BTreeSet<String>);

impl Framework {
    pub fn new(info: FrameworkInfo, now: Now) -> Self {
        Self {
            info,
            stream_id: None,
            suppressed: Suppressed::default(),
            tasks: SharedMap::default(),
            completed_tasks: VecDeque::new(),
            offers: SharedSet::default(),
            keeps_offers: false,
            sweep: Sweep::default(),
            ignored: BTreeSet::new(),
            allocated: Amounts::default(),
            offer_filters: Unshared::default(),
            registered_at: now.unix,
            reregistered_at: None,
            removed_at: None,
            recovered: false,
        }
    }

    /// The roles that get offers: those that are not suppressed. None while the framework is disconnected.
    pub fn offer_roles(&self) -> impl Iterator<Item = String> {
        let roles = self.stream_id.map(|_| self.info.effective_roles()).unwrap_or_default();
        roles.into_iter().filter(|role| !self.suppressed.0.contains(role))
    }

    /// Whether this is mesoform's own scheduler.
    pub fn is_built_in(&self) -> bool {
        self.info.has_capability(capability::OBSTACLE_AWARE)
    }

    /// Mutable access to a task. Clones the task first if a snapshot shares it (copy-on-write).
    pub fn task_mut(&mut self, id: &TaskId) -> Option<&mut Task> {
        self.tasks.get_mut(id).map(Arc::make_mut)
    }

    /// Returns `state`, such as UNREACHABLE or GONE, if the framework is `PARTITION_AWARE`, and LOST otherwise.
    pub fn partition_aware_state(&self, state: TaskState) -> TaskState {
        if self.info.has_capability(capability::PARTITION_AWARE) { state } else { TaskState::Lost }
    }

    /// How long the framework may be disconnected; `None` if its `failover_timeout` is invalid.
    pub fn failover_timeout(&self) -> Option<Duration> {
        failover_timeout(&self.info)
    }

    pub fn add_completed_task(&mut self, task: Arc<Task>) {
        if self.completed_tasks.len() == MAX_COMPLETED_TASKS {
            self.completed_tasks.pop_front();
        }
        self.completed_tasks.push_back(Arc::new(Arc::unwrap_or_clone(task).into_completed()));
    }
}

/// The failover time-out; `None` if the value is invalid.
pub fn failover_timeout(info: &FrameworkInfo) -> Option<Duration> {
    Duration::try_from_secs_f64(info.failover_timeout.unwrap_or(0.0)).ok()
}
