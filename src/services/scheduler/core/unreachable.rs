//! Instances on unreachable agents. They are replaced as their `unreachableStrategy` says. Since only
//! the agent or the master may have failed, an instance keeps its record until its replacement serves.

use super::deadlines::Deadlines;
use super::{Core, Now, Output, StatusUpdate};
use crate::model::{AppId, Goal, Instance, InstanceId};
use mesoform_mesos::TaskState;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How long an instance without a replacement is kept while others of its app serve.
const MAX_KEPT: Duration = Duration::from_secs(600);

#[derive(Debug)]
struct UnreachableInstance {
    /// When this leader first saw it, and how long it had been unreachable by then.
    seen_at: Duration,
    age_when_seen: Duration,
    /// Whether another instance replaces this one.
    is_inactive: bool,
}

/// All unreachable instances that were not removed yet.
#[derive(Debug, Default)]
pub struct UnreachableInstances {
    all: BTreeMap<InstanceId, UnreachableInstance>,
    /// The next timeout of each app.
    due: Deadlines<AppId>,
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
    }

    pub fn remove(&mut self, id: &InstanceId) {
        self.all.remove(id);
        self.reported.remove(id);
    }

    pub fn is_replaced(&self, id: &InstanceId) -> bool {
        self.all.get(id).is_some_and(|it| it.is_inactive)
    }
}

impl Core {
    /// Records that the agent of `instance` is unreachable, and keeps the instance for now. Returns
    /// false without a change if the task has ended, or is being killed and may be given up.
    pub(super) fn record_if_unreachable(
        &mut self,
        instance: &Arc<Instance>,
        update: &StatusUpdate,
        now: Now,
        output: &mut Output,
    ) -> bool {
        // The master itself prevents a second task on the same volumes.
        let must_see_end = instance.reservation.is_none()
            && self.unreachable_timeouts(instance).is_none()
            || self.state.is_open_command(&instance.app);
        if update.state != TaskState::Unreachable || instance.goal != Goal::Running && !must_see_end
        {
            return false;
        }
        self.reconciliation.stop_asking_about(&instance.id);
        if self.unreachable_instances.reported.insert(instance.id.clone()) {
            self.dirty.insert(instance.app.clone());
            if instance.app.is_job_run() {
                // A run must end before the jobs are converged.
                self.unreachable_instances.due.set(&instance.app, Some(now.monotonic));
            }
        }
        if instance.state != TaskState::Unreachable {
            let mut changed = (**instance).clone();
            changed.state = TaskState::Unreachable;
            changed.unreachable_since = Some(now.wall);
            self.store_instance(Arc::new(changed), output);
            self.health.forget(&instance.app, &instance.id);
        }
        true
    }

    pub(super) fn expire_unreachable(&mut self, now: Now, output: &mut Output) {
        while let Some((_, app)) = self.unreachable_instances.due.take_due(now.monotonic) {
            self.review_unreachable(&app, now, output);
            self.dirty.insert(app);
        }
    }

    /// Replaces and removes the instances of `app` whose timeouts have expired.
    pub(super) fn review_unreachable(&mut self, app: &AppId, now: Now, output: &mut Output) {
        let reported = self.state.instances_of(app).filter(|it| {
            self.subscription.is_connected() && self.unreachable_instances.reported.contains(&it.id)
        });
        let (mut serving, mut waits) = (None, Vec::new());
        for instance in reported.cloned().collect::<Vec<_>>() {
            let Some([inactive_after, expunge_after]) = self.unreachable_timeouts(&instance) else {
                continue;
            };
            let seconds = instance.unreachable_since.map_or(0.0, |at| at.seconds_until(now.wall));
            let known = self.unreachable_instances.all.entry(instance.id.clone()).or_insert(
                UnreachableInstance {
                    seen_at: now.monotonic,
                    age_when_seen: Duration::try_from_secs_f64(seconds).unwrap_or_default(),
                    is_inactive: false,
                },
            );
            let age =
                known.age_when_seen.saturating_add(now.monotonic.saturating_sub(known.seen_at));
            known.is_inactive |= age >= inactive_after;
            let serving = *serving.get_or_insert_with(|| self.count_serving(app));
            if age < expunge_after || self.is_needed(&instance, age, serving) {
                let later =
                    [inactive_after, expunge_after, MAX_KEPT].into_iter().filter(|at| *at > age);
                waits.extend(later.map(|at| at - age));
                continue;
            }
            if self.state.is_open_command(app) {
                self.stop_waiting_for(&instance, now, output);
                continue;
            }
            let message = "the agent did not answer for as long as unreachableStrategy allows";
            self.record_failure(&instance, TaskState::Unreachable, message.to_owned(), now);
            self.end_instance(&instance, TaskState::Unreachable, message, now, output);
        }
        let due = waits.into_iter().min().map(|wait| now.monotonic.saturating_add(wait));
        self.unreachable_instances.due.set(app, due);
    }

    /// The number of ready instances that will stay, and whose agents answer.
    pub(super) fn count_serving(&self, id: &AppId) -> usize {
        let Some(app) = self.state.versions_of(id).serving() else { return 0 };
        let stays = |it: &Instance| !self.is_outdated(&app, it) && it.index < Some(app.instances);
        self.state
            .instances_of(id)
            .filter(|it| self.is_ready(it) && !self.is_silent(it) && stays(it))
            .count()
    }

    /// Whether the app would miss an unreachable instance, if that still runs.
    fn is_needed(&self, instance: &Instance, age: Duration, serving: usize) -> bool {
        let Some(app) = self.state.versions_of(&instance.app).serving() else { return false };
        if app.instances == 0
            || app.id.is_job_run()
            || instance.goal != Goal::Running
            || instance.started_at.is_none()
        {
            return false;
        }
        let is_suspect = self.silence.is_of_most_agents();
        let lacks_replacement = match app.runs_on_every_agent() {
            true => is_suspect,
            false => serving < self.state.wanted_instances(&app) && (is_suspect || age < MAX_KEPT),
        };
        match self.is_on_drained_host(instance) {
            true => serving == 0 && age < MAX_KEPT && !app.runs_on_every_agent(),
            false => serving == 0 || lacks_replacement,
        }
    }
}
