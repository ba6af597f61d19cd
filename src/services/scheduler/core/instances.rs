//! Stores, stops and removes single instances, and answers questions about one.

use super::{Core, Output};
use crate::model::{AppDefinition, AppId, Goal, Instance, InstanceId, UnreachableStrategy};
use std::sync::Arc;
use std::time::Duration;

impl Core {
    /// Records a new or changed instance.
    pub(super) fn store_instance(&mut self, instance: Arc<Instance>, output: &mut Output) {
        output.put_instance(&instance);
        self.dirty.insert(instance.app.clone());
        self.state.put_instance(instance);
    }

    /// Records the new `goal` of `instance`, and schedules a kill.
    pub(super) fn stop_instance(
        &mut self,
        instance: &Arc<Instance>,
        goal: Goal,
        output: &mut Output,
    ) {
        let current = self.state.instance(&instance.app, &instance.id);
        if current.is_none_or(|i| i.goal == goal || i.goal == Goal::Decommissioned) {
            return;
        }
        let killed = Arc::new(Instance { goal, ..(**instance).clone() });
        self.kills.add(&killed.id);
        self.health.stop(&killed.id);
        self.store_instance(killed, output);
    }

    /// Only an instance with volumes returns after its stop.
    pub(super) fn stop_outdated(&mut self, instance: &Arc<Instance>, output: &mut Output) {
        self.stop_instance(
            instance,
            instance.claim().map_or(Goal::Decommissioned, |_| Goal::Replaced),
            output,
        );
    }

    /// Removes an instance that will not return.
    pub(super) fn expunge(&mut self, app: &AppId, id: &InstanceId, output: &mut Output) {
        output.delete_instance(id);
        self.state.remove_instance(app, id);
        self.forget_tasks(app, id);
    }

    /// Ends the kills, checks and timers of an instance whose tasks have ended.
    pub(super) fn forget_tasks(&mut self, app: &AppId, id: &InstanceId) {
        self.kills.remove(id);
        self.health.forget(app, id);
        self.readiness.results.remove(id);
        self.unreachable_instances.remove(id);
        self.reconciliation.stop_asking_about(id);
        self.on_disconnected_agents.remove(id);
        self.dirty.insert(app.clone());
    }

    pub(super) fn is_outdated(&self, app: &AppDefinition, instance: &Instance) -> bool {
        instance.config_version != app.config_version() || self.is_on_drained_host(instance)
    }

    /// Whether `instance` must be replaced because its host is drained.
    pub(super) fn is_on_drained_host(&self, instance: &Instance) -> bool {
        self.state.drained.contains_key(instance.host.as_str())
    }

    /// Whether `instance` runs, its health checks pass, and it has passed its readiness checks
    /// and its start check.
    pub(super) fn is_ready(&self, instance: &Instance) -> bool {
        instance.is_running()
            && self.health.is_healthy(instance)
            && !self.state.awaits_readiness(instance)
            && !instance.is_ending()
    }

    /// After how long an unreachable instance is replaced, and removed; `None`: never.
    pub(super) fn unreachable_timeouts(&self, instance: &Instance) -> Option<[Duration; 2]> {
        let app = self.state.definition(&instance.app);
        match app.map(|app| app.unreachable_strategy).unwrap_or_default() {
            UnreachableStrategy::Replace { inactive_after_seconds, expunge_after_seconds }
                if instance.reservation.is_none() =>
            {
                Some([inactive_after_seconds, expunge_after_seconds].map(Duration::from_secs))
            }
            _ => None,
        }
    }

    /// Whether `instance` was unreachable for long enough to be replaced.
    pub(super) fn is_unreachable_too_long(&self, instance: &Instance) -> bool {
        self.unreachable_instances.is_replaced(&instance.id)
    }

    /// Whether nothing may take the place of `instance` until its agent answers.
    pub(super) fn waits_for_agent(&self, instance: &Instance) -> bool {
        self.is_silent(instance) && self.unreachable_timeouts(instance).is_none()
    }

    /// Whether a scale-down has taken the index of `instance` away, and it serves. It stays while a lower index does not.
    pub(super) fn can_stand_in(&self, app: &AppDefinition, instance: &Instance) -> bool {
        app.has_stable_index()
            && !app.runs_on_every_agent()
            && !app.is_single_instance()
            && instance
                .index
                .is_some_and(|index| index as usize >= self.state.wanted_instances(app))
            && instance.may_be_running()
            && self.state.has_served(instance)
    }
}
