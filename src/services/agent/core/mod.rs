//! The agent's state machine, without IO. It decides from which masters the agent accepts messages
//! (for example to launch or kill a task), tracks the state of each task, and schedules status
//! updates. The main loop passes [`Input`]s to the state machine, and carries out the [`Effect`]s
//! in sequence.

mod custom;
mod effect;
mod group;
mod input;
mod keeping;
mod key;
mod launch_timer;
mod messages;
mod progress;
mod refusal;
mod reservations;
mod status;
mod task;

#[cfg(test)]
mod proptests;
#[cfg(test)]
mod tests;

pub use custom::{CallError, ExecutorCall, Size, ToExecutor, shutdown_grace};
pub use effect::Effect;
pub use group::{Group, GroupRole};
pub use input::{ExecutorEvent, Input, Now, Running};
pub use key::TaskKey;
pub use progress::{Launch, Progress};
pub use reservations::ReservationChange;
pub use task::Task;

use mesoform_mesos::agent_protocol::{
    ExecutorNotice, FencingToken, Report, StatusUpdate, TaskReport,
};
use mesoform_mesos::{AgentId, Binary, TaskState};
use reservations::Reservations;
use status::StatusBuilder;
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum number of updates in one report.
const MAX_UPDATES_PER_REPORT: usize = 100;

/// Constant properties of the host.
#[derive(Debug, Clone)]
pub struct Host {
    /// The host's address, which is reported for tasks without an address of their own.
    pub address: String,
    /// Identifies this boot of the host.
    pub boot_id: String,
}

/// The agent's state.
pub struct Core {
    status_builder: StatusBuilder,
    boot_id: String,
    agent_id: Option<AgentId>,
    /// See [`Core::newest_leader`].
    newest_leader: Option<FencingToken>,
    /// The election revision of the leader with which the agent is registered.
    registered_leader: Option<i64>,
    tasks: BTreeMap<TaskKey, Task>,
    groups: group::Groups,
    executors: BTreeMap<TaskKey, custom::CustomExecutor>,
    /// The ends and messages of custom executors, until the agent is registered.
    waiting_notices: Vec<ExecutorNotice>,
    reservations: Reservations,
    /// The number of tasks that have ended since the start of this process, by final state.
    ended_tasks: BTreeMap<TaskState, u64>,
    /// Set once a master has requested a shutdown. The agent stops when all tasks have ended.
    shutdown_reason: Option<String>,
    is_only_master: bool,
    /// Whether this process was ever registered.
    has_registered: bool,
}

impl Core {
    /// Creates a core from the stored state. `new_uuid` generates the ids of updates.
    pub fn new(
        host: Host,
        agent_id: Option<AgentId>,
        newest_leader: Option<FencingToken>,
        stored: Vec<(Launch, Progress)>,
        new_uuid: fn() -> Binary,
    ) -> Self {
        let status_builder = StatusBuilder { address: host.address, new_uuid };
        let stored = stored.into_iter();
        let tasks = stored
            .map(|(launch, progress)| (launch.key(), Task::recovered(launch, progress)))
            .collect();
        Self {
            status_builder,
            boot_id: host.boot_id,
            agent_id,
            newest_leader,
            registered_leader: None,
            groups: group::groups_of(&tasks),
            executors: custom::executors_of(&tasks),
            waiting_notices: Vec::new(),
            tasks,
            reservations: Reservations::default(),
            ended_tasks: BTreeMap::new(),
            shutdown_reason: None,
            is_only_master: false,
            has_registered: false,
        }
    }

    pub fn agent_id(&self) -> Option<&AgentId> {
        self.agent_id.as_ref()
    }

    /// The fencing token of the newest leading master whose messages the agent has accepted: the revision of the
    /// election, and the quorum (the key-value store of the masters) that elected this master. The agent rejects
    /// messages of earlier leaders and of leaders from other quorums. `None`: it accepts any leader.
    pub fn newest_leader(&self) -> Option<FencingToken> {
        self.newest_leader
    }

    /// The election revision of the leader with which the agent is registered.
    pub fn registered_leader(&self) -> Option<i64> {
        self.registered_leader
    }

    pub fn task(&self, key: &TaskKey) -> Option<&Task> {
        self.tasks.get(key)
    }

    /// The latest task with the same ids as `key`. Earlier tasks with these ids have ended.
    pub fn latest_run(&self, key: &TaskKey) -> Option<TaskKey> {
        let first = TaskKey { run: 0, ..key.clone() };
        let last = TaskKey { run: u32::MAX, ..key.clone() };
        self.tasks.range(first..=last).next_back().map(|(key, _)| key.clone())
    }

    pub fn tasks(&self) -> impl Iterator<Item = (&TaskKey, &Task)> {
        self.tasks.iter()
    }

    /// The number of tasks that have ended since the start of this process, by final state.
    pub fn ended_tasks(&self) -> &BTreeMap<TaskState, u64> {
        &self.ended_tasks
    }

    /// The tasks that the agent reports when it subscribes to a master.
    pub fn task_reports(&self) -> Vec<TaskReport> {
        self.tasks
            .values()
            .filter(|task| !task.is_ended_and_acknowledged() && !task.launch.is_internal())
            .map(Task::report)
            .collect()
    }

    /// When [`Input::Tick`] is due, on the clock of [`Now::monotonic`].
    pub fn wake_at(&self) -> Option<Duration> {
        let updates = self.tasks.values().filter_map(Task::due);
        let launches =
            self.tasks.values().filter_map(|task| task.launch_timer.deadline().or(task.deadline));
        let executors = self.executors.values().filter_map(|executor| executor.deadline);
        updates.filter(|_| self.registered_leader.is_some()).chain(launches).chain(executors).min()
    }

    pub fn handle(&mut self, input: Input, now: Now) -> Vec<Effect> {
        let mut effects = self.handle_input(input, now);
        effects.extend(self.advance_groups(now));
        effects.extend(self.advance_executors(now));
        effects
    }

    fn handle_input(&mut self, input: Input, now: Now) -> Vec<Effect> {
        match input {
            Input::Recovered => self.recover(now),
            Input::Message(message) => self.handle_message(message, now),
            Input::Disconnected => {
                self.registered_leader = None;
                vec![]
            }
            Input::Executor { key, executor_event } => {
                self.handle_executor_event(&key, executor_event, now)
            }
            Input::FolderRemoved(key) => {
                self.tasks.remove(&key);
                vec![]
            }
            Input::Tick => {
                let mut effects = self.kill_late_tasks(now);
                effects.extend(self.send_due_updates(now));
                effects
            }
        }
    }

    /// Connects to the executors of all tasks that had not ended.
    fn recover(&mut self, now: Now) -> Vec<Effect> {
        let (mut effects, mut stopping) = (Vec::new(), Vec::new());
        let launched = self.tasks.iter_mut().filter(|(_, task)| task.has_process());
        for (key, task) in launched.filter(|(_, task)| !task.is_ended()) {
            let rebooted = task.launch.boot_id != self.boot_id;
            let may_be_starting = task.progress.state != TaskState::Running && !rebooted;
            effects.push(Effect::Reconnect { key: key.clone(), may_be_starting });
            if task.progress.killing && task.is_custom_executor() {
                stopping.push(key.clone());
            } else if task.progress.killing {
                // The executor may not have received the request of the earlier agent process.
                let grace = task.progress.kill_grace_ms.map(Duration::from_millis);
                effects.push(Effect::Kill { key: key.clone(), grace: task.grace(grace) });
            } else if may_be_starting {
                task.launch_timer.start(now.monotonic);
            }
        }
        effects.extend(stopping.iter().flat_map(|key| self.shut_down_executor(key, now)));
        effects
    }

    fn kill_late_tasks(&mut self, now: Now) -> Vec<Effect> {
        let mut effects = Vec::new();
        for (key, task) in &mut self.tasks {
            if task.deadline.take_if(|at| *at <= now.monotonic).is_some()
                && !task.has_stopped()
                && !task.progress.killing
            {
                task.progress.is_overdue = true;
                effects.push(Effect::store_progress(key, task));
                effects.push(Effect::Kill { key: key.clone(), grace: Duration::ZERO });
            }
            if task.launch_timer.take_expiry(now.monotonic) {
                effects.push(Effect::Kill { key: key.clone(), grace: task.grace(None) });
            }
        }
        effects
    }

    fn handle_executor_event(
        &mut self,
        key: &TaskKey,
        executor_event: ExecutorEvent,
        now: Now,
    ) -> Vec<Effect> {
        if let ExecutorEvent::Ended(exit) = &executor_event
            && (self.hold_exit(key, exit) || self.hold_executor_exit(key, exit, now))
        {
            return vec![];
        }
        let Some(task) = self.tasks.get_mut(key) else { return vec![] };
        match &executor_event {
            ExecutorEvent::Preparing(step) => {
                task.launch_timer.record_progress(step, now.monotonic)
            }
            ExecutorEvent::Running(_) => {
                task.launch_timer.stop();
                task.set_deadline(now);
            }
            ExecutorEvent::Ended(_) => task.launch_timer.stop(),
        }
        let ended = matches!(executor_event, ExecutorEvent::Ended(_));
        let mut effects = Vec::new();
        let mut statuses = status::apply_event(task, &executor_event, &self.boot_id);
        if let ExecutorEvent::Running(running) = &executor_event
            && !task.is_ended()
        {
            statuses.extend(keeping::statuses(task, running));
        }
        if !statuses.is_empty() {
            for status in statuses {
                let update = self.status_builder.update(status, task, self.agent_id.as_ref(), now);
                task.add_update(update, now);
            }
            if ended && !task.launch.is_internal() {
                *self.ended_tasks.entry(task.progress.state).or_default() += 1;
            }
            effects.push(Effect::store_progress(key, task));
        }
        if ended {
            effects.push(Effect::Release { key: key.clone() });
        }
        effects.extend(self.instruct_executor(key));
        effects.extend(self.send_due_updates(now));
        effects.extend(self.complete_shutdown());
        effects
    }

    /// After a request to shut down, the agent stops as soon as all tasks have ended.
    fn complete_shutdown(&self) -> Option<Effect> {
        let reason = self.shutdown_reason.clone()?;
        self.tasks.values().all(Task::is_ended).then_some(Effect::Deregister { reason })
    }

    /// Sends the oldest update of each task, if it is due.
    fn send_due_updates(&mut self, now: Now) -> Vec<Effect> {
        if self.registered_leader.is_none() {
            return vec![];
        }
        let (large, due): (Vec<_>, Vec<_>) = self
            .tasks
            .values_mut()
            .filter_map(|task| task.take_due_update(now.monotonic))
            .partition(StatusUpdate::is_large);
        due.chunks(MAX_UPDATES_PER_REPORT)
            .chain(large.chunks(1))
            .filter_map(|updates| self.report(updates.to_vec()))
            .collect()
    }

    fn report(&self, updates: Vec<StatusUpdate>) -> Option<Effect> {
        let (revision, agent_id) = (self.registered_leader?, self.agent_id.clone()?);
        Some(Effect::Report(Report { agent_id, revision, updates, executor: None }))
    }
}
