use super::autoscale::ScaledApp;
use super::events::EventLog;
use super::launch_queue::PendingLaunches;
use super::{Core, Now, OfferStats, ReadinessResult, Results, State, Totals};
use crate::model::{AppDefinition, AppId, InstanceId, Timestamp};
use mesoform_sharedmap::{SharedMap, SharedSet};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An app in the launch queue.
#[derive(Debug, Clone, PartialEq)]
pub struct QueueItem {
    pub app: Arc<AppDefinition>,
    /// The number of missing instances.
    pub count: usize,
    pub since: Timestamp,
    /// The end of the back-off delay, if there is one.
    pub delayed_until: Option<Timestamp>,
    pub offers: Arc<OfferStats>,
}

/// A snapshot of the data for the API. The snapshot shares its data with [`Core`], so it is cheap
/// to create.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct View {
    pub state: State,
    launch_queue: SharedMap<AppId, PendingLaunches>,
    /// Apps in deployments that have not reached their goal yet.
    pub unfinished: SharedSet<AppId>,
    pub(super) fit_checks: super::misfits::FitChecks,
    pub(super) invalid_at_load: SharedSet<AppId>,
    pub(super) leading_since: Timestamp,
    /// Results of health checks.
    pub health: SharedMap<AppId, Results>,
    /// The last readiness check of each instance that this leader has checked.
    pub readiness: SharedMap<InstanceId, Arc<ReadinessResult>>,
    /// Instances whose agent does not answer the master.
    pub(super) on_disconnected_agents: SharedSet<InstanceId>,
    /// Instances whose agent has lost their volumes.
    pub(super) missing_volumes: SharedSet<InstanceId>,
    /// Whether new volumes wait until the master has listed the existing ones.
    pub(super) delays_new_volumes: bool,
    /// `host:port` of the master at which the scheduler is subscribed.
    pub master: Option<String>,
    /// The apps with labels for autoscaling or priorities.
    pub scaled: SharedMap<AppId, ScaledApp>,
    /// The number of the survey for which the core needs `Input::UnusedResources`.
    pub survey: Option<u64>,
    /// The ids of the agents for which the survey must set `Offer::is_engine_silent`.
    pub engines_to_ask: Arc<BTreeSet<String>>,
    /// The number of the request for which the core needs `Input::Tasks`.
    pub task_request: Option<u64>,
    /// The records come from a backup, and may lack running instances.
    pub is_restoring: bool,
    pub are_most_agents_silent: bool,
    pub(super) blocked_handovers: SharedMap<AppId, super::preemption::BlockedHandover>,
    /// The latest events.
    pub events: EventLog,
    /// The latest events that are stored.
    pub history: EventLog<mesoform_api::monitoring::PastEvent>,
    pub totals: Totals,
    now: Now,
    pub has_service_addresses: bool,
}

impl Core {
    /// The data for the API. It must only be published after the last output was committed.
    pub fn view(&self, now: Now) -> View {
        View::of(self, now)
    }
}

impl View {
    pub(super) fn of(core: &Core, now: Now) -> Self {
        Self {
            state: core.state.clone(),
            launch_queue: core.launch_queue.all().clone(),
            unfinished: core.releases.unfinished().clone(),
            fit_checks: core.fit_checks.clone(),
            invalid_at_load: core.invalid_at_load.clone(),
            leading_since: core.leading_since,
            health: core.health.results().clone(),
            readiness: core.readiness.results.clone(),
            on_disconnected_agents: core.on_disconnected_agents.clone(),
            missing_volumes: core.reservation_polling.missing.clone(),
            delays_new_volumes: core.reservation_polling.delays_new_volumes(),
            master: core.subscription.master().map(str::to_owned),
            scaled: core.autoscaler.apps.clone(),
            survey: core.preemption.open_survey(),
            engines_to_ask: core.handovers.engines_to_ask.clone(),
            task_request: core.takeover.open_request(),
            is_restoring: core.takeover.is_restoring,
            are_most_agents_silent: core.silence.is_of_most_agents(),
            blocked_handovers: core.handovers.blocked.clone(),
            events: core.events.clone(),
            history: core.history.clone(),
            totals: core.totals,
            has_service_addresses: !core.service_subnets.is_empty(),
            now,
        }
    }

    pub fn monotonic_time(&self) -> std::time::Duration {
        self.now.monotonic
    }

    /// A view with only the stored state, for a scheduler that does not lead.
    pub fn of_records(state: State) -> Self {
        Self { state, ..Self::default() }
    }

    /// Whether apps, groups, instances and the launch queue are unchanged between two views of one core. A health check
    /// counts only if its result differs from the last one, which is an event.
    pub fn shares_apps_with(&self, other: &Self) -> bool {
        self.events.next_number() == other.events.next_number()
            && self.state.apps.is_clone_of(&other.state.apps)
            && self.state.scaling.is_clone_of(&other.state.scaling)
            && self.state.groups.is_clone_of(&other.state.groups)
            && self.state.instances.is_clone_of(&other.state.instances)
            && self.launch_queue.is_clone_of(&other.launch_queue)
            && self.blocked_handovers == other.blocked_handovers
            && self.on_disconnected_agents == other.on_disconnected_agents
    }

    /// The launch queue: apps with missing instances.
    pub fn queue(&self) -> impl Iterator<Item = QueueItem> {
        self.launch_queue.keys().filter(|id| !id.is_job_run()).filter_map(|id| self.queue_item(id))
    }

    /// The entry of an app in the launch queue.
    pub fn queue_item(&self, id: &AppId) -> Option<QueueItem> {
        let pending = self.launch_queue.get(id)?;
        let wait = pending.delayed_until.map(|until| until.saturating_sub(self.now.monotonic));
        Some(QueueItem {
            app: self.state.definition_to_launch(id, pending.is_canary)?,
            count: pending.missing,
            since: pending.since,
            delayed_until: wait.map(|wait| self.now.wall.plus_millis(wait.as_millis() as i64)),
            offers: pending.offers.clone(),
        })
    }
}
