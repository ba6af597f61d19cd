//! Handles the status updates of tasks.

use super::{Core, Effect, Event, Now, Output, StatusUpdate, TaskRef};
use crate::model::{Goal, Instance, TaskId, delays_next_launch, is_active_state};
use mesoform_mesos::{Keeping, TaskState, reason};
use std::sync::Arc;

impl Core {
    /// Records a task's status, and then acknowledges it.
    pub(super) fn handle_status_update(
        &mut self,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) {
        let tracked = TaskId::parse(&update.task_id)
            .and_then(|task| Some((self.state.instance_of_task(&task)?.clone(), task.container)));
        match tracked {
            Some((instance, container)) => {
                self.update_task(instance, container, update, now, output)
            }
            // The task has no record. Either its instance was removed and replaced while its agent
            // was unreachable, or a backup from before its launch was restored.
            None if is_active_state(update.state) => {
                self.handle_unknown_task(task_of(update), update.state, output)
            }
            None => {}
        }
        if let (Some(uuid), Some(_)) = (&update.uuid, &update.agent_id) {
            output.add_effect(Effect::Acknowledge { task: task_of(update), uuid: uuid.clone() });
        }
    }

    fn update_task(
        &mut self,
        instance: Arc<Instance>,
        container: &str,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) {
        let connection_changed = is_active_state(update.state)
            && self.update_agent_connection(&instance.id, update.reason.as_deref());
        if connection_changed {
            self.dirty.insert(instance.app.clone());
        }
        if update.state == TaskState::Unreachable || self.is_silent(&instance) {
            self.excuse_kill_on_agent_of(&instance);
        }
        if connection_changed || instance.live_task_state(container) != Some(update.state) {
            self.add_status_event(&instance, update, now);
        }
        if instance.tasks.is_empty() {
            return self.update_instance(&instance, update, now, output);
        }
        let (instance, summary) = self.update_pod_task(instance, container, update, now, output);
        if summary.state != instance.state {
            self.events
                .add(now, Event::PodInstance { instance: instance.clone(), state: summary.state });
        }
        self.update_instance(&instance, &summary, now, output);
    }

    fn update_instance(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) {
        if is_active_state(update.state) {
            return self.update_existing_task(instance, update, now, output);
        }
        let may_come_back = self.record_if_unreachable(instance, update, now, output);
        if !may_come_back {
            self.task_ended(instance, update, now, output);
        }
    }

    /// Adds an event with the state that the API shows.
    fn add_status_event(&mut self, instance: &Arc<Instance>, update: &StatusUpdate, now: Now) {
        // Clients of Marathon would take a job for an app.
        if instance.app.is_job_run() {
            return;
        }
        let mut update = update.clone();
        let is_disconnected = self.on_disconnected_agents.contains_key(&instance.id);
        if update.state == TaskState::Running && is_disconnected {
            update.state = TaskState::Unreachable;
        }
        self.events.add(now, Event::Status { instance: instance.clone(), update });
    }

    fn update_existing_task(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) {
        self.reconciliation.stop_asking_about(&instance.id);
        let same_addresses =
            update.addresses.is_empty() || update.addresses == instance.task_addresses;
        let instance = &self.record_keeping(instance, update, same_addresses, now, output);
        if instance.state == update.state && same_addresses {
            return self.update_health(instance, update, now);
        }
        let running = update.state == TaskState::Running;
        let started_at = instance.started_at.or(running.then_some(now.wall));
        let mut changed = Instance { state: update.state, started_at, ..(**instance).clone() };
        if changed.unreachable_since.take().is_some() {
            self.unreachable_instances.remove(&changed.id);
            // Only the answer has the health that the executor has reported.
            self.reconciliation.add(changed.id.clone(), now);
        }
        changed.needs_start_check |= running && self.starts_as_replacement(instance);
        if !same_addresses {
            changed.task_addresses.clone_from(&update.addresses);
            self.avoid_subnets_of(&update.addresses);
        }
        if running && changed.goal != Goal::Running {
            // Kill the task again: the first kill may have reached the agent before the launch.
            self.kills.add(&changed.id);
        }
        if running && let Some(app) = self.state.successor_definition(&changed) {
            self.backoffs.task_started(&app, now);
        }
        let changed = Arc::new(changed);
        self.store_instance(changed.clone(), output);
        self.update_health(&changed, update, now);
    }

    /// Records that the agent has restarted the task, or asks to end it (see [`Keeping`]). Returns the updated instance.
    fn record_keeping(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        same_addresses: bool,
        now: Now,
        output: &mut Output,
    ) -> Arc<Instance> {
        let ending_incarnation = match update.reason.as_deref().filter(|_| update.uuid.is_some()) {
            Some(Keeping::RESTARTED) => {
                self.record_failure(instance, TaskState::Failed, update.message.clone(), now);
                if !same_addresses {
                    self.health.forget(&instance.app, &instance.id);
                }
                None
            }
            // An unhealthy task asks, too, but it may recover.
            Some(Keeping::ASKS_TO_END) if update.healthy == Some(false) => {
                instance.ending_incarnation
            }
            Some(Keeping::ASKS_TO_END) => Some(instance.incarnation),
            _ => return instance.clone(),
        };
        // The acknowledgement follows the write, so only a scheduler that can replace the task lets it end.
        let changed = Arc::new(Instance { ending_incarnation, ..(**instance).clone() });
        self.store_instance(changed.clone(), output);
        changed
    }

    /// Records the health that the executor reports. The health is not written to the key-value
    /// store, since the master knows it and reports it to the next leading scheduler.
    fn update_health(&mut self, instance: &Instance, update: &StatusUpdate, now: Now) {
        if !instance.tasks.is_empty() {
            return self.update_pod_health(instance, &update.message, now);
        }
        if let Some(healthy) = update.healthy.filter(|_| instance.is_running()) {
            self.handle_reported_health(instance, healthy, &update.message, now);
        }
    }

    fn task_ended(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) {
        if instance.app.is_job_run() {
            return self.task_of_run_ended(instance, update, now, output);
        }
        if self.record_final_end(instance, update.state, now, output) {
            if update.state != TaskState::Finished {
                self.record_failure(instance, update.state, update.message.clone(), now);
            }
            self.end_instance(instance, update.state, &update.message, now, output);
            output.atomic_ops = output.ops.len();
            return;
        }
        let is_unexpected = instance.goal == Goal::Running && update.state != TaskState::Killed;
        if is_unexpected {
            self.record_failure(instance, update.state, update.message.clone(), now);
        } else if instance.goal == Goal::Running && update.healthy == Some(false) {
            // The executor kills a task after too many failed checks.
            self.record_unhealthy(instance, &update.message, now);
        }
        let app = self.state.successor_definition(instance);
        if let Some(app) = app.filter(|app| app.config_version() == instance.config_version)
            && is_unexpected
            && delays_next_launch(update.state)
            && update.reason.as_deref() != Some(reason::INVALID_OFFERS)
        {
            // Tasks that are lost at once, for example when a host fails, count as one failure.
            let is_lost = matches!(update.state, TaskState::Dropped | TaskState::Gone);
            if !is_lost || self.backoffs.delayed_until(&app, now).is_none() {
                self.backoffs.task_failed(&app, instance, now);
            }
        }
        self.end_instance(instance, update.state, &update.message, now, output);
    }
}

fn task_of(update: &StatusUpdate) -> TaskRef {
    TaskRef { task_id: update.task_id.clone(), agent_id: update.agent_id.clone() }
}
