//! Instances on unreachable agents. They may return, and are replaced after some time.

use super::deadlines::Deadlines;
use super::{Core, Now, Output, StatusUpdate};
use crate::model::{AppId, Goal, Instance, InstanceId, UnreachableStrategy};
use mesoform_mesos::TaskState;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The timeouts of an app's `unreachableStrategy`, in seconds after the agent became unreachable.
/// `None` means never.
struct UnreachableTimeouts {
    /// When the instance is replaced.
    inactive_after: Option<u64>,
    /// When the instance is removed.
    expunge_after: Option<u64>,
}

#[derive(Debug)]
struct UnreachableInstance {
    app: AppId,
    /// When another instance replaces this one; `None`: never, or already done.
    inactive_at: Option<Duration>,
    is_inactive: bool,
    /// When the instance is removed. If its task returns after that, the scheduler kills the task.
    expunge_at: Option<Duration>,
}

/// All unreachable instances that were not removed yet.
#[derive(Debug, Default)]
pub struct UnreachableInstances {
    all: BTreeMap<InstanceId, UnreachableInstance>,
    due: Deadlines<InstanceId>,
    /// The instances that the master has reported as unreachable in the current subscription. The
    /// agents of unreported instances may have returned in the meantime, or may still register with
    /// a new master. So unreported instances are neither replaced nor removed before the master
    /// answers the reconciliation.
    reported: BTreeSet<InstanceId>,
}

impl UnreachableInstances {
    /// When the next timeout must be handled.
    pub fn next(&self) -> Option<Duration> {
        self.due.next()
    }

    /// A new subscription has begun, so the master must report again which instances are
    /// unreachable.
    pub fn forget_reports(&mut self) {
        self.reported.clear();
        let all: Vec<InstanceId> = self.all.keys().cloned().collect();
        all.iter().for_each(|id| self.schedule(id));
    }

    /// The master has reported this instance as unreachable.
    fn record_report(&mut self, id: &InstanceId) {
        if self.reported.insert(id.clone()) {
            self.schedule(id);
        }
    }

    fn insert(&mut self, id: &InstanceId, unreachable: UnreachableInstance) {
        self.all.insert(id.clone(), unreachable);
        self.schedule(id);
    }

    /// Sets when the next timeout of an instance is handled.
    fn schedule(&mut self, id: &InstanceId) {
        let Some(unreachable) = self.all.get(id) else { return };
        let next = unreachable.inactive_at.into_iter().chain(unreachable.expunge_at).min();
        self.due.set(id, next.filter(|_| self.reported.contains(id)));
    }

    pub fn remove(&mut self, id: &InstanceId) {
        self.due.set(id, None);
        self.all.remove(id);
        self.reported.remove(id);
    }
}

impl Core {
    /// Records that the agent of `instance` is unreachable, and keeps the instance for now. Returns
    /// false without a change if the task has ended, is being killed, or must be replaced at once.
    pub(super) fn record_if_unreachable(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) -> bool {
        if update.state != TaskState::Unreachable || instance.goal != Goal::Running {
            return false;
        }
        if self.unreachable_timeouts(instance).expunge_after == Some(0) {
            return false;
        }
        self.reconciliation.stop_asking_about(&instance.id);
        self.unreachable_instances.record_report(&instance.id);
        if instance.state != TaskState::Unreachable {
            let mut changed = (**instance).clone();
            changed.state = TaskState::Unreachable;
            changed.unreachable_since = Some(now.wall);
            self.store_instance(Arc::new(changed), output);
            self.health.forget(&instance.app, &instance.id);
        }
        true
    }

    /// Starts the timeouts of an unreachable instance, or resumes them after an election.
    pub(super) fn start_unreachable_timeouts(&mut self, instance: &Instance, now: Now) {
        let Some(since) = instance.unreachable_since else { return };
        if self.unreachable_instances.all.contains_key(&instance.id) {
            return;
        }
        let unreachable_timeouts = self.unreachable_timeouts(instance);
        let elapsed_seconds = since.seconds_until(now.wall);
        let deadline_for = |timeout_seconds: Option<u64>| {
            let remaining = (timeout_seconds? as f64 - elapsed_seconds).max(0.0);
            let remaining = Duration::try_from_secs_f64(remaining).unwrap_or(Duration::MAX);
            Some(now.monotonic.saturating_add(remaining))
        };
        let unreachable = UnreachableInstance {
            app: instance.app.clone(),
            inactive_at: deadline_for(unreachable_timeouts.inactive_after),
            is_inactive: false,
            expunge_at: deadline_for(unreachable_timeouts.expunge_after),
        };
        self.unreachable_instances.insert(&instance.id, unreachable);
    }

    /// The timeouts in the `unreachableStrategy` of the instance's app.
    fn unreachable_timeouts(&self, instance: &Instance) -> UnreachableTimeouts {
        let app = self.state.definition(&instance.app);
        match app.map(|app| app.unreachable_strategy).unwrap_or_default() {
            UnreachableStrategy::Replace { inactive_after_seconds, expunge_after_seconds }
                if instance.reservation.is_none() =>
            {
                UnreachableTimeouts {
                    inactive_after: Some(inactive_after_seconds),
                    expunge_after: Some(expunge_after_seconds),
                }
            }
            _ => UnreachableTimeouts { inactive_after: None, expunge_after: None },
        }
    }

    /// Whether `instance` was unreachable for long enough to be replaced.
    pub(super) fn is_unreachable_too_long(&self, instance: &Instance) -> bool {
        self.unreachable_instances
            .all
            .get(&instance.id)
            .is_some_and(|unreachable| unreachable.is_inactive)
    }

    /// Replaces and removes instances whose timeouts have expired.
    pub(super) fn expire_unreachable(&mut self, now: Now, output: &mut Output) {
        if !self.subscription.is_connected() {
            return;
        }
        while let Some((_, id)) = self.unreachable_instances.due.take_due(now.monotonic) {
            let Some(mut unreachable) = self.unreachable_instances.all.remove(&id) else {
                continue;
            };
            let app = unreachable.app.clone();
            if unreachable.expunge_at.is_none_or(|at| at > now.monotonic) {
                unreachable.inactive_at = None;
                unreachable.is_inactive = true;
                self.unreachable_instances.insert(&id, unreachable);
                self.dirty.insert(app);
                continue;
            }
            if let Some(instance) = self.state.instance(&app, &id).cloned() {
                let message = "the agent did not answer for as long as unreachableStrategy allows";
                self.record_failure(&instance, TaskState::Unreachable, message.to_owned(), now);
                self.end_instance(&instance, TaskState::Unreachable, message, now, output);
            }
        }
    }
}
