//! Takes over running tasks that have no record: those that are newer than a restored backup, and
//! those that return after they were given up.
//!
//! A status lacks the host and the ports, so the core asks the master for a list. A task whose
//! fingerprint matches no stored version counts as outdated, and is replaced as in an update. After
//! a restore, nothing is launched, stopped or published until the agents have registered.

use super::placing::new_instance;
use super::{Core, Effect, Now, Offer, Output, Refusal, State, TaskRef};
use crate::model::{
    AppDefinition, Claim, HostPort, Instance, InstanceId, LocalVolume, QuorumRecord, Reservation,
    Task, TaskId, Timestamp,
};
use crate::records;
use mesoform_api::backups::BACKUP_SECRET;
use mesoform_coordination::Op;
use mesoform_mesos::TaskState;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const LIST_INTERVAL: Duration = Duration::from_secs(1);
/// A restore is over after this many complete lists without news. That is the time for the first
/// health checks, and for agents that the backup lacks.
const QUIET_LISTS: u32 = 3;
/// After this many lists, a restore does not wait for further agents.
const MAX_LISTS: u32 = 45;
/// Masters of earlier versions have no list.
const MAX_FAILURES: u32 = 5;
/// How many of an app's latest versions are compared with a task.
const MAX_VERSIONS: usize = 5;
/// The beginning of 2020, in seconds since 1970.
const INCARNATION_EPOCH: i64 = 1_577_836_800;

/// The tasks of this framework on the connected agents.
#[derive(Debug, Clone, Default)]
pub struct TaskList {
    pub agents: Vec<(Offer, Vec<ListedTask>)>,
    /// False while the master waits for agents.
    pub is_complete: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ListedTask {
    pub id: String,
    pub state: TaskState,
    /// The names and numbers of its host ports.
    pub ports: Vec<(Option<String>, u16)>,
    pub volumes: Vec<LocalVolume>,
    /// See [`AppDefinition::fingerprint`]. Tasks of earlier versions lack it, and the index.
    pub fingerprint: Option<String>,
    pub index: Option<u32>,
    pub number: Option<usize>,
}

#[derive(Debug, Default)]
pub struct Takeover {
    pub is_restoring: bool,
    /// The tasks without a record that the next list, and the requested one, decide on.
    unknown: BTreeMap<String, TaskRef>,
    requested: Option<BTreeMap<String, TaskRef>>,
    earliest: Duration,
    requests: u64,
    quiet_lists: u32,
    failures: u32,
}

impl Takeover {
    pub fn new(state: &State) -> Self {
        let is_restoring = state.framework_id.is_some() && state.quorum.id != state.quorum_id;
        Self { is_restoring, ..Self::default() }
    }

    pub fn next(&self) -> Option<Duration> {
        let is_needed = self.is_restoring || !self.unknown.is_empty();
        (is_needed && self.requested.is_none()).then_some(self.earliest)
    }

    /// The number of the request that waits for `Input::Tasks`.
    pub fn open_request(&self) -> Option<u64> {
        self.requested.as_ref().map(|_| self.requests)
    }
}

impl State {
    /// Whether a cluster with scheduled backups was restored, and the original may still run.
    pub fn is_rehearsal(&self) -> bool {
        self.quorum.is_rehearsal
            || self.quorum.id != self.quorum_id && self.secrets.contains_key(BACKUP_SECRET)
    }

    /// The number for the next task of a stopped instance. If launches may lack in its record, the
    /// number continues at the time in seconds, which no earlier launch has reached.
    pub(super) fn next_incarnation(&self, stopped: &Instance, now: Now) -> u32 {
        let was_found = stopped.incarnation == 0
            && stopped.reservation.as_ref().is_some_and(|it| it.is_created);
        let is_uncertain = was_found || Some(stopped.staged_at) <= self.quorum.restored_at;
        let seconds = u32::try_from(now.wall.millis() / 1000 - INCARNATION_EPOCH).unwrap_or(0);
        stopped.incarnation.saturating_add(1).max(if is_uncertain { seconds } else { 0 })
    }
}

impl Core {
    /// Kills a task without a record, unless its app may need it.
    pub(super) fn handle_unknown_task(
        &mut self,
        task: TaskRef,
        state: TaskState,
        output: &mut Output,
    ) {
        let app = TaskId::parse(&task.task_id).and_then(|id| self.app_that_may_take(&id));
        let is_needed = |app: Arc<AppDefinition>| {
            self.takeover.is_restoring
                || app.runs_on_every_agent()
                || self.count_serving(&app.id) < self.state.wanted_instances(&app)
        };
        match state != TaskState::Killing && app.is_some_and(is_needed) {
            true => _ = self.takeover.unknown.insert(task.task_id.clone(), task),
            false => output.add_effect(Effect::Kill(task)),
        }
    }

    fn app_that_may_take(&self, task: &TaskId<'_>) -> Option<Arc<AppDefinition>> {
        let app = self.state.apps.get(&task.app).filter(|app| app.is_app() != task.is_of_pod())?;
        let recorded = self.state.any_instance(&task.app, &task.instance);
        let is_newer = recorded.is_none_or(|it| {
            it.incarnation < task.incarnation
                && it.claim() != Some(Claim::Deleting)
                && (it.claim() != Some(Claim::Replaced) || self.takeover.is_restoring)
        });
        is_newer.then(|| self.state.versions_of(&task.app).serving().unwrap_or_else(|| app.clone()))
    }

    pub(super) fn request_tasks_if_due(&mut self, now: Now) {
        let takeover = &mut self.takeover;
        if self.subscription.is_connected() && takeover.next().is_some_and(|at| at <= now.monotonic)
        {
            takeover.requested = Some(std::mem::take(&mut takeover.unknown));
            takeover.requests += 1;
        }
    }

    /// `list` is `None` if the master has not answered.
    pub(super) fn take_over(&mut self, list: Option<TaskList>, now: Now, output: &mut Output) {
        let Some(requested) = self.takeover.requested.take() else { return };
        self.takeover.earliest = now.monotonic + LIST_INTERVAL;
        self.takeover.failures = if list.is_some() { 0 } else { self.takeover.failures + 1 };
        let Some(list) = list else {
            if self.takeover.failures < MAX_FAILURES {
                return self.takeover.unknown.extend(requested);
            }
            output.effects.extend(requested.into_values().map(Effect::Kill));
            return self.end_restore(now, output);
        };
        let mut is_quiet =
            list.is_complete && (!list.agents.is_empty() || self.state.instances.is_empty());
        for (agent, tasks) in &list.agents {
            let mut by_instance: BTreeMap<InstanceId, Vec<_>> = BTreeMap::new();
            for (id, task) in tasks.iter().filter_map(|it| Some((TaskId::parse(&it.id)?, it))) {
                by_instance.entry(id.instance.clone()).or_default().push((id, task));
            }
            for tasks in by_instance.values() {
                // Any other task may have ended since the list was made.
                if (self.takeover.is_restoring
                    || tasks.iter().any(|(_, it)| requested.contains_key(&it.id)))
                    && let Some(instance) = self.instance_of(agent, tasks, now)
                {
                    tracing::info!(
                        task = instance.task_id(),
                        host = agent.host,
                        "taking over a task without a record"
                    );
                    self.forget_tasks(&instance.app, &instance.id);
                    // The answer has its addresses and its health.
                    self.reconciliation.add(instance.id.clone(), now);
                    self.doubt_secrets_of(&instance, output);
                    self.store_instance(Arc::new(instance), output);
                    is_quiet = false;
                }
            }
        }
        let has_record = |id: &str| {
            TaskId::parse(id).is_some_and(|id| self.state.instance_of_task(&id).is_some())
        };
        self.takeover.unknown.retain(|id, _| !has_record(id));
        self.takeover.quiet_lists = if is_quiet { self.takeover.quiet_lists + 1 } else { 0 };
        if self.takeover.quiet_lists >= QUIET_LISTS || self.takeover.requests >= MAX_LISTS.into() {
            self.end_restore(now, output);
        }
    }

    fn end_restore(&mut self, now: Now, output: &mut Output) {
        if std::mem::take(&mut self.takeover.is_restoring) {
            self.record_quorum(Some(now.wall), output);
            let state = &self.state;
            self.dirty.extend(
                state.apps.keys().chain(state.runs.keys()).chain(state.instances.keys()).cloned(),
            );
            // Finds the tasks that were not taken over.
            output.add_effect(Effect::ReconcileAll);
        }
    }

    pub(super) fn confirm_restore(&mut self, output: &mut Output) -> Result<(), Refusal> {
        if self.takeover.is_restoring {
            return Err(Refusal::Conflict(
                "the restored cluster still waits for its agents; try again in a minute".to_owned(),
            ));
        }
        self.state.quorum.is_rehearsal = false;
        output.ops.push(Op::put(records::QUORUM.to_owned(), records::encode(&self.state.quorum)));
        self.dirty.extend(self.state.runs.keys().cloned());
        Ok(())
    }

    pub(super) fn record_quorum(&mut self, restored_at: Option<Timestamp>, output: &mut Output) {
        if !self.takeover.is_restoring && self.state.quorum.id != self.state.quorum_id {
            self.state.quorum = QuorumRecord {
                id: self.state.quorum_id,
                restored_at,
                is_rehearsal: restored_at.is_some() && self.state.is_rehearsal(),
            };
            output
                .ops
                .push(Op::put(records::QUORUM.to_owned(), records::encode(&self.state.quorum)));
        }
    }

    /// The record for the `tasks` of one instance; `None` if it has one, or if no app can take it.
    fn instance_of(
        &self,
        agent: &Offer,
        tasks: &[(TaskId<'_>, &ListedTask)],
        now: Now,
    ) -> Option<Instance> {
        let (id, first) = tasks.first()?;
        let current = self.app_that_may_take(id)?;
        let stored =
            self.state.versions.get(&id.app).into_iter().flat_map(|all| all.values().rev());
        let is_same = |app: &&Arc<AppDefinition>| {
            first.fingerprint.as_ref().is_some_and(|it| app.has_fingerprint(&id.instance, it))
        };
        let launched = [&current].into_iter().chain(stored.take(MAX_VERSIONS)).find(is_same);
        let app = launched.unwrap_or(&current);
        let ports: Vec<_> = tasks.iter().flat_map(|(_, task)| &task.ports).collect();
        let mut instance =
            new_instance(id.instance.clone(), app, agent, host_ports(app, &ports), now.wall);
        instance.state = tasks.iter().map(|(_, task)| task.state).min()?;
        instance.was_ready = instance.state == TaskState::Running;
        instance.started_at = instance.was_ready.then_some(now.wall);
        instance.config_version = launched.map(|it| it.config_version()).unwrap_or_default();
        instance.incarnation = id.incarnation;
        let recorded = self.state.any_instance(&id.app, &id.instance);
        instance.number = first.number.or(recorded.and_then(|it| it.number));
        instance.index = first.index.or(recorded.and_then(|it| it.index));
        instance.reservation = (!first.volumes.is_empty())
            .then(|| Reservation::new(first.volumes.clone(), true, Claim::Held));
        instance.tasks.iter_mut().for_each(|container| container.state = TaskState::Finished);
        for (id, task) in tasks.iter().filter(|(id, _)| id.is_of_pod()) {
            let listed = Task { state: task.state, ..Task::staging(id.container.to_owned()) };
            match instance.tasks.iter_mut().find(|it| it.name == id.container) {
                Some(container) => *container = listed,
                None => instance.tasks.push(listed),
            }
        }
        Some(instance)
    }
}

/// The `listed` ports in the order of those of `app`. A port is found by its name, or else by its
/// position if no ports were added or removed. One that is missing gets the number 0.
fn host_ports(app: &AppDefinition, listed: &[&(Option<String>, u16)]) -> Vec<u16> {
    let names: Vec<_> =
        app.ports().filter(|port| port.host != HostPort::None).map(|port| port.name).collect();
    let number = |(index, name): (usize, &Option<&str>)| {
        let mut same = listed.iter().filter(|(other, _)| other.as_deref() == *name);
        let named = same.next().filter(|_| same.next().is_none());
        named
            .or(listed.get(index).filter(|_| listed.len() == names.len()))
            .map_or(0, |(_, number)| *number)
    };
    names.iter().enumerate().map(number).collect()
}
