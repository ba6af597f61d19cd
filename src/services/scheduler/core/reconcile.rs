use super::{Core, Effect, Now, Output, TaskRef};
use crate::model::InstanceId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Interval of the explicit reconciliation of all known tasks, and the longest interval of the
/// implicit reconciliation.
const INTERVAL: Duration = Duration::from_secs(300);
/// Delay before the scheduler asks again about tasks that the master has not reported. It doubles
/// with each retry.
const INITIAL_BACKOFF: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// How long the master may take to answer a retried request. After that, the agents of the tasks count as
/// disconnected from the master.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum number of tasks in one call.
const MAX_TASKS: usize = 1000;
/// The master gets this much more time for each [`MAX_TASKS`] that it is asked about.
const TIME_PER_CALL: Duration = Duration::from_millis(200);
/// The search for the instances of lost agents visits all instances. The next one waits 1 ms per this many instances.
const SEARCHED_PER_MILLISECOND: u64 = 100;
/// Delay before the second implicit reconciliation. It is short, since agents may reconnect to the master later
/// than the scheduler.
const FIRST_IMPLICIT_INTERVAL: Duration = Duration::from_secs(15);

/// Reconciliation of tasks with the master, as in Mesos: an explicit request names the known tasks, and
/// an implicit one asks for all tasks of this framework, including unknown ones.
#[derive(Debug)]
pub struct Reconciliation {
    /// The tasks that the master was asked about and has not reported yet.
    unanswered: BTreeSet<InstanceId>,
    /// When to ask about the tasks in `unanswered`.
    request_at: Option<Duration>,
    /// The delay before that request is retried.
    backoff: Duration,
    /// When the agents of the tasks in `unanswered` count as disconnected from the master.
    answer_timeout_at: Option<Duration>,
    /// When to ask about all known tasks.
    explicit_at: Duration,
    /// When to send the next implicit request.
    implicit_at: Duration,
    implicit_interval: Duration,
    /// Agents whose instances the next search must find.
    lost_agents: BTreeSet<String>,
    earliest_search: Duration,
}

impl Reconciliation {
    pub fn new(now: Now) -> Self {
        Self {
            unanswered: BTreeSet::new(),
            request_at: None,
            backoff: INITIAL_BACKOFF,
            answer_timeout_at: None,
            explicit_at: now.monotonic,
            implicit_at: now.monotonic,
            implicit_interval: FIRST_IMPLICIT_INTERVAL,
            lost_agents: BTreeSet::new(),
            earliest_search: now.monotonic,
        }
    }

    /// Schedules an immediate reconciliation of all tasks.
    pub fn reconcile_all(&mut self, now: Now) {
        *self = Self::new(now);
    }

    /// Asks about `id` with the next request.
    pub fn add(&mut self, id: InstanceId, now: Now) {
        self.unanswered.insert(id);
        self.request_at.get_or_insert(now.monotonic);
    }

    /// Schedules an immediate request about `ids`.
    fn request(&mut self, ids: impl IntoIterator<Item = InstanceId>, now: Now) {
        self.unanswered.extend(ids);
        if !self.unanswered.is_empty() {
            self.request_at = Some(now.monotonic);
            self.backoff = INITIAL_BACKOFF;
        }
    }

    /// Call this when the master has reported a status of `id`, or when the instance was removed.
    pub fn stop_asking_about(&mut self, id: &InstanceId) {
        self.unanswered.remove(id);
        if self.unanswered.is_empty() {
            self.request_at = None;
        }
    }

    /// When the next request or timeout is due.
    pub fn next(&self) -> Option<Duration> {
        let at = [self.explicit_at, self.implicit_at].into_iter();
        at.chain(self.request_at).chain(self.answer_timeout_at).chain(self.search_at()).min()
    }

    /// Asks the master for the state of all tasks on the agent.
    pub fn add_lost_agent(&mut self, agent: String) {
        self.lost_agents.insert(agent);
    }

    fn search_at(&self) -> Option<Duration> {
        (!self.lost_agents.is_empty()).then_some(self.earliest_search)
    }

    /// Whether a request about the tasks in `unanswered` is due.
    fn is_due(&self, now: Now) -> bool {
        self.request_at.is_some_and(|at| at <= now.monotonic)
    }
}

impl Core {
    fn request_tasks_of_lost_agents(&mut self, now: Now) {
        if self.reconciliation.search_at().is_none_or(|at| at > now.monotonic) {
            return;
        }
        let lost = std::mem::take(&mut self.reconciliation.lost_agents);
        let all_instances = self.state.all_instances();
        let pause = Duration::from_millis(all_instances.len() as u64 / SEARCHED_PER_MILLISECOND);
        self.reconciliation.earliest_search = now.monotonic.saturating_add(pause);
        let mut by_agent: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for instance in all_instances.iter().filter(|it| lost.contains(&it.agent_id)) {
            by_agent
                .entry((&instance.agent_id, &instance.host))
                .or_default()
                .push(instance.id.clone());
        }
        for ((agent, host), ids) in &by_agent {
            let instances = ids.len();
            tracing::warn!(
                agent,
                host,
                instances,
                "the master has removed an agent with instances"
            );
        }
        self.reconciliation.request(by_agent.into_values().flatten(), now);
    }

    /// Asks the master for all tasks, so that `handle_status_update` finds those without a record.
    fn request_all_tasks(&mut self, now: Now, output: &mut Output) {
        let reconciliation = &mut self.reconciliation;
        if reconciliation.implicit_at > now.monotonic {
            return;
        }
        reconciliation.implicit_at = now.monotonic.saturating_add(reconciliation.implicit_interval);
        reconciliation.implicit_interval =
            reconciliation.implicit_interval.saturating_mul(2).min(INTERVAL);
        output.add_effect(Effect::ReconcileAll);
    }

    pub(super) fn send_due_reconciliations(&mut self, now: Now, output: &mut Output) {
        if !self.subscription.is_connected() {
            return;
        }
        self.request_all_tasks(now, output);
        self.request_tasks_of_lost_agents(now);
        let reconciliation = &mut self.reconciliation;
        // The master does not answer for tasks whose agent may still reconnect to it.
        if reconciliation.answer_timeout_at.take_if(|at| *at <= now.monotonic).is_some() {
            for id in &reconciliation.unanswered {
                if self.on_disconnected_agents.insert(id.clone(), ()).is_none()
                    && let Some((_, app)) = InstanceId::parse(id.as_str())
                {
                    self.delayed.set(&app, Some(now.monotonic + Duration::from_millis(1)));
                }
            }
        }
        let asks_about_all = reconciliation.explicit_at <= now.monotonic;
        if !asks_about_all && !reconciliation.is_due(now) {
            return;
        }
        if asks_about_all {
            let all_instances = self.state.all_instances();
            reconciliation.explicit_at = now.monotonic.saturating_add(INTERVAL);
            reconciliation.unanswered = all_instances.iter().map(|i| i.id.clone()).collect();
            reconciliation.backoff = INITIAL_BACKOFF;
        }
        if reconciliation.unanswered.is_empty() {
            reconciliation.request_at = None;
            return;
        }
        let full_calls = (reconciliation.unanswered.len() / MAX_TASKS) as u32;
        let answered_at = now.monotonic.saturating_add(TIME_PER_CALL * full_calls);
        let is_retry = !asks_about_all && reconciliation.backoff > INITIAL_BACKOFF;
        if is_retry {
            reconciliation.answer_timeout_at = Some(answered_at.saturating_add(ANSWER_TIMEOUT));
        }
        reconciliation.request_at = Some(answered_at.saturating_add(reconciliation.backoff));
        reconciliation.backoff = reconciliation.backoff.saturating_mul(2).min(MAX_BACKOFF);
        let unanswered = reconciliation
            .unanswered
            .iter()
            .filter_map(|id| self.state.instance(&InstanceId::parse(id.as_str())?.1, id));
        let tasks: Vec<TaskRef> = unanswered.flat_map(|i| TaskRef::all(i)).collect();
        for chunk in tasks.chunks(MAX_TASKS) {
            output.add_effect(Effect::Reconcile(chunk.to_vec()));
        }
    }
}
