//! Brings the instances of an app in line with its definition.

use super::{Core, Now, Output, even_groups};
use crate::model::{
    Action, AppDefinition, AppId, Goal, Instance, InstanceId, KillSelection, RestartRule,
};
use mesoform_mesos::TaskState;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// A convergence visits all instances of an app. For larger apps than this, it waits for further changes.
const MAX_CONVERGED_AT_ONCE: usize = 64;
/// The wait grows with the app, so that convergences take a constant share of the time.
const DELAY_PER_INSTANCE: Duration = Duration::from_micros(100);
const MIN_DELAY: Duration = Duration::from_millis(20);

/// The instances that run and are healthy.
pub(super) type Ready<'a> = BTreeSet<&'a InstanceId>;

/// The differences between an app's instances and its definition.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct InstanceDiff {
    /// Instances to kill.
    pub to_kill: Vec<InstanceId>,
    /// The number of instances to launch.
    pub missing: usize,
}

impl Core {
    pub(super) fn delay_convergence_of_large_apps(&mut self, now: Now) {
        self.dirty.retain(|app| {
            let count = self.state.instances.get(app).map_or(0, |all| all.len());
            if count > MAX_CONVERGED_AT_ONCE && !self.delayed.contains(app) {
                self.delayed
                    .set(app, Some(now.monotonic + MIN_DELAY + DELAY_PER_INSTANCE * count as u32));
            }
            count <= MAX_CONVERGED_AT_ONCE
        });
    }

    /// Kills excess and outdated instances, and queues the missing ones for launch.
    pub(super) fn converge(&mut self, app: &AppId, now: Now, output: &mut Output) {
        self.delayed.set(app, None);
        self.placed.remove(app);
        self.update_scaling_policy(app, output);
        self.cancel_deletion_times(app, output);
        let definition = self.state.effective_definition(app);
        if let Some(definition) = &definition {
            self.disown_unsuitable(definition, output);
        }
        let instances: Vec<Arc<Instance>> = self.state.instances_of(app).cloned().collect();
        for instance in &instances {
            self.schedule_health_checks(instance, now);
            self.schedule_readiness_checks(instance, now);
            self.start_unreachable_timeouts(instance, now);
        }
        self.find_predecessors(app);
        self.count_wanted_hosts(app);
        if let Some(definition) = definition.as_ref().filter(|app| app.is_resident()) {
            let missing = self.converge_resident(definition, output);
            return self.queue_launches(app, missing, now);
        }
        let ready = instances.iter().filter(|i| self.is_ready(i)).map(|i| &i.id).collect();
        let reachable = instances.iter().filter(|i| !self.is_unreachable_too_long(i)).cloned();
        let diff = match definition {
            Some(definition) if definition.restart_rule() == RestartRule::Never => {
                InstanceDiff { to_kill: Vec::new(), missing: usize::from(instances.is_empty()) }
            }
            Some(definition) => {
                let wanted = self.state.wanted_instances(&definition);
                let is_on_drained_host = |instance: &Instance| self.is_on_drained_host(instance);
                let reachable: Vec<_> = reachable.collect();
                let diff = self.diff_slots(&definition, &reachable, &ready).unwrap_or_else(|| {
                    diff_instances(&definition, wanted, &reachable, &ready, is_on_drained_host)
                });
                // Killed instances count until they have ended, since they may still write data.
                let free_capacity = self.capacity(&definition).saturating_sub(reachable.len());
                InstanceDiff { missing: diff.missing.min(free_capacity), ..diff }
            }
            None => InstanceDiff { to_kill: ids(&instances), missing: 0 },
        };
        let to_kill = BTreeSet::from_iter(diff.to_kill);
        for instance in instances.iter().filter(|i| to_kill.contains(&i.id)) {
            self.stop_instance(instance, Goal::Decommissioned, output);
        }
        self.queue_launches(app, diff.missing, now);
    }

    /// The maximum number of instances of `app`. During a scale-down, the previous number is
    /// allowed too, so that the surplus does not delay the replacement of a failed instance.
    fn capacity(&self, app: &AppDefinition) -> usize {
        let scaling = self.state.locks(&app.id).filter(|lock| lock.target.action == Action::Scale);
        let previous = scaling.filter_map(|lock| self.state.definition_of(lock.original?));
        let capacity = app.replacement_strategy().max_capacity(self.state.wanted_instances(app));
        previous.map(|previous| previous.instances as usize).fold(capacity, usize::max)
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

    /// Records a new or changed instance.
    pub(super) fn store_instance(&mut self, instance: Arc<Instance>, output: &mut Output) {
        output.put_instance(&instance);
        self.dirty.insert(instance.app.clone());
        self.state.put_instance(instance);
    }

    /// Handles an instance whose tasks have all ended, or were given up.
    pub(super) fn end_instance(
        &mut self,
        instance: &Arc<Instance>,
        state: TaskState,
        message: &str,
        now: Now,
        output: &mut Output,
    ) {
        self.end_run(&instance.app, Some(instance.clone()), state, message, now, output);
        match instance.reservation {
            Some(_) => self.keep_stopped(instance, state, now, output),
            None => self.expunge(&instance.app, &instance.id, output),
        }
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
}

/// Compares the instances of `app` with its definition. `ready` are the instances that run and are
/// healthy. Instances on drained hosts are replaced like outdated ones.
fn diff_instances(
    app: &AppDefinition,
    wanted: usize,
    all: &[Arc<Instance>],
    ready: &Ready<'_>,
    is_on_drained_host: impl Fn(&Instance) -> bool,
) -> InstanceDiff {
    let active = all.iter().filter(|i| i.is_active());
    let (new, old): (Vec<_>, Vec<_>) =
        active.partition(|i| i.config_version == app.config_version() && !is_on_drained_host(i));
    let mut to_kill = excess(app, new.clone(), wanted, ready);
    let missing = wanted.saturating_sub(new.len());
    if old.is_empty() {
        return InstanceDiff { to_kill, missing };
    }
    let strategy = app.replacement_strategy();
    let ready_count = new.iter().filter(|i| ready.contains(&i.id)).count()
        - to_kill.iter().filter(|id| ready.contains(id)).count();
    let (running, not_running): (Vec<_>, Vec<_>) = old.into_iter().partition(|i| i.is_running());
    // Unhealthy old instances also count towards the minimum health capacity: a new leader has no
    // health check results yet, and an app that was never healthy could not be repaired otherwise.
    // Unhealthy instances are killed before healthy ones.
    let removable = (ready_count + running.len()).saturating_sub(strategy.min_healthy(wanted));
    to_kill.extend(not_running.iter().map(|i| i.id.clone()));
    let removed = kill_order(app, running, ready).into_iter().take(removable);
    to_kill.extend(removed.map(|i| i.id.clone()));
    InstanceDiff { to_kill, missing }
}

/// The instances to kill so that `wanted` are left.
pub(super) fn excess(
    app: &AppDefinition,
    instances: Vec<&Arc<Instance>>,
    wanted: usize,
    ready: &Ready<'_>,
) -> Vec<InstanceId> {
    let count = instances.len().saturating_sub(wanted);
    if count == 0 {
        return Vec::new();
    }
    let chosen = even_groups::choose(app, kill_order(app, instances, ready), count);
    chosen.into_iter().map(|i| i.id.clone()).collect()
}

/// The order in which instances are killed: first those that are being killed already, do not run, or are not healthy.
/// `killSelection` breaks ties: youngest or oldest first.
pub(super) fn kill_order<'a>(
    app: &AppDefinition,
    mut instances: Vec<&'a Arc<Instance>>,
    ready: &Ready<'_>,
) -> Vec<&'a Arc<Instance>> {
    let rank = |i: &Instance| (i.goal == Goal::Running, i.is_running(), ready.contains(&i.id));
    match app.kill_selection {
        KillSelection::YoungestFirst => {
            instances.sort_by_cached_key(|i| (rank(i), Reverse(i.staged_at)))
        }
        KillSelection::OldestFirst => instances.sort_by_cached_key(|i| (rank(i), i.staged_at)),
    }
    instances
}

fn ids(instances: &[Arc<Instance>]) -> Vec<InstanceId> {
    instances.iter().map(|i| i.id.clone()).collect()
}
