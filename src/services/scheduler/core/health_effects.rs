//! Effects of health checks on instances and apps.

use super::health::ProbeResult;
use super::{Core, Effect, Event, Now, Output};
use crate::model::{AppId, Goal, Instance, InstanceId};
use mesoform_mesos::TaskState;
use std::sync::Arc;

impl Core {
    /// Schedules the health checks of `instance` if it runs.
    pub(super) fn schedule_health_checks(&mut self, instance: &Instance, now: Now) {
        if instance.is_running()
            && let Some(app) = self.state.launched_from(instance)
        {
            let pause = self.first_check_pause(instance, &app, now);
            self.health.start(instance, &app, now, &mut self.random);
            if let Some(pause) = pause {
                self.health.hurry(&instance.id, pause, now);
            }
        }
    }

    /// Whether a master answers, and has not reported that the agent of the instance is silent.
    pub(super) fn reaches_agent_of(&self, id: &InstanceId) -> bool {
        self.subscription.is_connected() && !self.on_disconnected_agents.contains_key(id)
    }

    /// Starts the health checks that are due, even without a connection to a master.
    pub(super) fn start_due_probes(&mut self, now: Now, output: &mut Output) {
        for probe in self.health.take_due(now) {
            output.add_effect(Effect::Probe(probe));
        }
    }

    /// Handles the result of a health check that the scheduler ran.
    pub(super) fn handle_probe_result(
        &mut self,
        probed: &ProbeResult,
        now: Now,
        output: &mut Output,
    ) {
        let excused = self
            .health
            .has_failed_in_pause(probed)
            .then(|| ProbeResult { result: None, ..probed.clone() });
        let probed = excused.as_ref().unwrap_or(probed);
        // The scheduler may be the one that is cut off. Its kill would hide an instance that serves.
        let has_contact = self.reaches_agent_of(&probed.instance);
        let runs = |app: &AppId| {
            self.state.instance(app, &probed.instance).is_some_and(|it| it.is_running())
        };
        let Some((app, change)) = self.health.record(probed, |app| has_contact && runs(app), now)
        else {
            return;
        };
        let instance = self.state.instance(&app, &probed.instance).cloned();
        if let (Some(instance), Some(Err(_))) = (instance.clone(), &probed.result)
            && self.health.has_result(&instance, probed.index)
        {
            self.events.add(now, Event::FailedCheck { instance, index: probed.index });
        }
        if change.changed {
            self.dirty.insert(app);
            let alive = matches!(probed.result, Some(Ok(())));
            if let Some(instance) = instance.clone() {
                self.events.add(now, Event::Health { instance, alive });
            }
        }
        // `must_kill` is set when `maxConsecutiveFailures` checks in a row have failed.
        if let Some(instance) = instance.filter(|i| change.must_kill && i.goal == Goal::Running) {
            let cause = probed.result.as_ref().and_then(|result| result.as_ref().err());
            self.record_unhealthy(&instance, cause.map_or("", String::as_str), now);
            self.stop_instance(&instance, Goal::Replaced, output);
        }
    }

    /// Handles the health that the executor reports for a running task.
    pub(super) fn handle_reported_health(
        &mut self,
        instance: &Instance,
        healthy: bool,
        cause: &str,
        now: Now,
    ) {
        self.schedule_health_checks(instance, now);
        if self.health.report(instance, None, healthy, cause, now) {
            self.dirty.insert(instance.app.clone());
            let instance = Arc::new(instance.clone());
            self.events.add(now, Event::Health { instance, alive: healthy });
        }
    }

    /// Records the failure with Marathon's message.
    pub(super) fn record_unhealthy(&mut self, instance: &Instance, cause: &str, now: Now) {
        let killed = Arc::new(instance.clone());
        self.events.add(now, Event::UnhealthyKill { instance: killed, cause: cause.to_owned() });
        let message = format!("Task was killed since health check failed. Reason: {cause}");
        self.record_failure(instance, TaskState::Killed, message, now);
    }

    /// Copies the health of each container to the result of its check. A container that has
    /// finished counts as healthy, since it is not checked any more.
    pub(super) fn update_pod_health(&mut self, instance: &Instance, cause: &str, now: Now) {
        let launched = self.state.launched_from(instance).filter(|_| instance.is_running());
        let Some(pod) = launched.as_ref().and_then(|launched| launched.pod()) else { return };
        self.schedule_health_checks(instance, now);
        for (index, container) in pod.checked_containers().enumerate() {
            let task = instance.tasks.iter().find(|task| task.name == container.name);
            let alive = task.and_then(|task| match task.state {
                TaskState::Finished => Some(true),
                _ => task.healthy,
            });
            let Some(alive) = alive else { continue };
            let cause = format!("{}: {cause}", container.name);
            if self.health.report(instance, Some(index), alive, &cause, now) {
                self.dirty.insert(instance.app.clone());
                self.events.add(now, Event::Health { instance: Arc::new(instance.clone()), alive });
            }
        }
    }
}
