//! Handles messages from masters.

use super::refusal::{self, Refusal};
use super::status::StatusBuilder;
use super::{Core, Effect, Launch, Now, Task, TaskKey, ToExecutor};
use mesoform_mesos::agent_protocol::{MasterMessage, MasterMessageKind, Pong};
use mesoform_mesos::{
    AgentId, Binary, FrameworkId, FrameworkInfo, TaskId, TaskInfo, TaskState, TaskStatus,
};
use std::time::Duration;

impl Core {
    pub(super) fn handle_message(&mut self, message: MasterMessage, now: Now) -> Vec<Effect> {
        let leader = message.fence();
        if let Some(newest_leader) = self.newest_leader.filter(|newest| !newest.admits(leader)) {
            return vec![Effect::RejectMessage { sender: leader, newest_leader }];
        }
        let mut effects = Vec::new();
        if self.newest_leader.replace(leader) != Some(leader) {
            effects.push(Effect::StoreNewestLeader(leader));
        }
        effects.extend(self.execute(message, now));
        effects
    }

    fn execute(&mut self, message: MasterMessage, now: Now) -> Vec<Effect> {
        match message.kind {
            MasterMessageKind::Registered { agent_id } => {
                self.handle_registered(agent_id, message.revision, now)
            }
            MasterMessageKind::Ping => self.pong(),
            MasterMessageKind::Launch { framework, tasks } => {
                match super::group::executor_of(&tasks) {
                    Some(executor) => self.launch_group(&framework, &executor, tasks, now),
                    None => self.launch(&framework, tasks, now),
                }
            }
            MasterMessageKind::ApplyOperations { sequence, conversions } => {
                self.apply_operations(sequence, conversions)
            }
            MasterMessageKind::Kill { framework_id, task_id, grace_ms } => {
                self.kill(&framework_id, &task_id, grace_ms.map(Duration::from_millis), now)
            }
            MasterMessageKind::Acknowledge { framework_id, task_id, uuid } => {
                self.acknowledge(&TaskKey::new(&framework_id, &task_id), &uuid, now)
            }
            MasterMessageKind::MessageToExecutor { framework_id, executor_id, data } => {
                let key = self.live_executor(framework_id.as_str(), &executor_id);
                Vec::from_iter(
                    key.and_then(|key| self.send_to_executor(&key, ToExecutor::Message(data))),
                )
            }
            MasterMessageKind::ShutdownExecutor { framework_id, executor_id } => {
                let key = self.live_executor(framework_id.as_str(), &executor_id);
                key.map(|key| self.shut_down_executor(&key, now)).unwrap_or_default()
            }
            MasterMessageKind::ShutdownFramework { framework_id } => {
                self.kill_without_updates(|key| key.framework == framework_id.value, now)
            }
            MasterMessageKind::Shutdown { reason } => {
                self.shutdown_reason = Some(reason);
                let mut effects = self.kill_without_updates(|_| true, now);
                effects.extend(self.complete_shutdown());
                effects
            }
            MasterMessageKind::Unknown => vec![Effect::IgnoreMessage],
        }
    }

    fn handle_registered(&mut self, agent_id: AgentId, revision: i64, now: Now) -> Vec<Effect> {
        let mut effects = Vec::new();
        if self.agent_id.as_ref() != Some(&agent_id) {
            self.agent_id = Some(agent_id.clone());
            effects.push(Effect::StoreAgentId(agent_id));
        }
        self.registered_leader = Some(revision);
        if !std::mem::replace(&mut self.has_registered, true) {
            effects.extend(self.tasks.keys().filter_map(|key| self.instruct_executor(key)));
        }
        (self.reservations.applied, self.reservations.have_diverged) = (None, false);
        self.tasks.values_mut().for_each(Task::reset_backoff);
        effects.extend(self.send_due_updates(now));
        effects
    }

    pub(super) fn pong(&self) -> Vec<Effect> {
        let (Some(revision), Some(agent_id)) = (self.registered_leader, self.agent_id.clone())
        else {
            return vec![];
        };
        if self.reservations.have_diverged {
            return vec![Effect::RegisterAgain];
        }
        let (applied_operations, volumes) =
            (self.reservations.applied, self.reservations.usage.clone());
        vec![Effect::Pong(Pong { agent_id, revision, applied_operations, volumes })]
    }

    fn launch(&mut self, framework: &FrameworkInfo, tasks: Vec<TaskInfo>, now: Now) -> Vec<Effect> {
        let mut effects = Vec::new();
        for info in tasks {
            let Some(key) = self.key_for_launch(framework, &info) else { continue };
            let launch =
                Launch::new(framework.clone(), info, self.boot_id.clone(), now.unix_seconds);
            let launch = Launch { run: key.run, ..launch };
            if launch.task.custom_executor().is_some() {
                effects.extend(self.launch_hosted(key, launch, now));
                continue;
            }
            let refusal = refusal::of(&launch.task).or_else(|| self.check_volumes(&launch.task));
            effects.extend(self.add_task(key, launch, refusal, now));
        }
        effects.extend(self.send_due_updates(now));
        effects
    }

    /// The key of a new task; `None` if the request to launch it must be ignored.
    pub(super) fn key_for_launch(
        &self,
        framework: &FrameworkInfo,
        info: &TaskInfo,
    ) -> Option<TaskKey> {
        let mut key = TaskKey::of(framework, info);
        if let Some(earlier) = self.latest_run(&key) {
            // Frameworks reuse an id only after they have acknowledged the end of the earlier
            // task. Until then, a launch with the same id is a duplicate.
            self.tasks.get(&earlier).filter(|task| task.is_ended_and_acknowledged())?;
            key.run = earlier.run.saturating_add(1);
        }
        self.shutdown_reason.is_none().then_some(key)
    }

    /// Adds a task, and launches it unless there is a `refusal`, or it has no process yet.
    pub(super) fn add_task(
        &mut self,
        key: TaskKey,
        launch: Launch,
        refusal: Option<Refusal>,
        now: Now,
    ) -> Vec<Effect> {
        let mut effects =
            vec![Effect::StoreLaunch { key: key.clone(), launch: Box::new(launch.clone()) }];
        let mut task = Task::new(launch);
        let (builder, agent) = (&self.status_builder, self.agent_id.as_ref());
        match refusal {
            Some(refusal) => {
                task.add_update(builder.update(refusal.status(&task), &task, agent, now), now);
                *self.ended_tasks.entry(task.progress.state).or_default() += 1;
                effects.push(Effect::store_progress(&key, &task));
            }
            None if !task.has_process() => effects.push(Effect::store_progress(&key, &task)),
            None => effects.extend(start(&key, &mut task, builder, agent, now)),
        }
        self.tasks.insert(key, task);
        effects
    }

    fn kill(
        &mut self,
        framework: &FrameworkId,
        id: &TaskId,
        grace: Option<Duration>,
        now: Now,
    ) -> Vec<Effect> {
        let Some(key) = self.latest_run(&TaskKey::new(framework, id)) else {
            return self.report_unknown_task(framework, id, now);
        };
        let Some(task) = self.tasks.get_mut(&key) else { return vec![] };
        if task.has_stopped() {
            return vec![];
        }
        if let Some(host) = task.hosted_by() {
            return self.kill_hosted(&host, &key, grace, now);
        }
        let is_first_request = !task.progress.killing;
        let grace = task.request_kill(grace);
        if is_first_request && task.supports_killing_state() {
            let status = TaskStatus::new(id.clone(), TaskState::Killing);
            let update = self.status_builder.update(status, task, self.agent_id.as_ref(), now);
            task.add_update(update, now);
        }
        let mut effects = vec![Effect::store_progress(&key, task)];
        effects.push(Effect::Kill { grace, key });
        effects.extend(self.send_due_updates(now));
        effects
    }

    /// The framework must get a final state, also for an unknown task.
    fn report_unknown_task(&self, framework: &FrameworkId, id: &TaskId, now: Now) -> Vec<Effect> {
        let Some(agent_id) = &self.agent_id else { return vec![] };
        let update = self.status_builder.unknown_task(framework, id, agent_id, now);
        self.report(vec![update]).into_iter().collect()
    }

    fn acknowledge(&mut self, key: &TaskKey, uuid: &Binary, now: Now) -> Vec<Effect> {
        let Some(key) = self.latest_run(key) else { return vec![] };
        let Some(task) = self.tasks.get_mut(&key) else { return vec![] };
        if !task.acknowledge(uuid) {
            return vec![];
        }
        let mut effects = vec![Effect::store_progress(&key, task)];
        effects.extend(super::keeping::permit_end(&key, task));
        effects.extend(self.send_due_updates(now));
        effects
    }

    /// Kills the tasks for which `is_affected` returns true. The master does not need their updates.
    fn kill_without_updates(
        &mut self,
        is_affected: impl Fn(&TaskKey) -> bool,
        now: Now,
    ) -> Vec<Effect> {
        let mut effects = Vec::new();
        for (key, task) in self.tasks.iter_mut().filter(|(key, _)| is_affected(key)) {
            // An owner ends after the members of its group.
            if task.is_ended_and_acknowledged() || task.launch.is_internal() {
                continue;
            }
            let grace = task.request_kill(None);
            task.discard_updates();
            effects.push(Effect::store_progress(key, task));
            if !task.is_ended() && task.hosted_by().is_none() {
                effects.push(Effect::Kill { key: key.clone(), grace });
            }
        }
        for key in Vec::from_iter(self.executors.keys().filter(|key| is_affected(key)).cloned()) {
            effects.extend(self.shut_down_executor(&key, now));
        }
        effects
    }
}

/// Reports that a task is starting, and launches its executor.
pub(super) fn start(
    key: &TaskKey,
    task: &mut Task,
    builder: &StatusBuilder,
    agent: Option<&AgentId>,
    now: Now,
) -> [Effect; 2] {
    let status = TaskStatus::new(task.launch.task.task_id.clone(), TaskState::Starting);
    task.add_update(builder.update(status, task, agent, now), now);
    task.waits_for_owner = false;
    task.launch_timer.start(now.monotonic);
    [Effect::store_progress(key, task), Effect::Launch { key: key.clone() }]
}
