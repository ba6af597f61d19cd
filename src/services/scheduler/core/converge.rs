//! Brings the instances of an app in line with its definition.

use super::{Canary, Core, Now, Output, even_groups};
use crate::model::{
    Action, AppDefinition, AppId, Goal, Instance, InstanceId, KillSelection, Phase, RestartRule,
};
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
    /// Running instances that must stop before their replacements start; see `preemption::handover`.
    pub to_hand_over: Vec<InstanceId>,
    /// The number of instances to launch.
    pub missing: usize,
    /// The number of instances to launch of the version that is still in charge; see `repairs`.
    pub repairs: usize,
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
        self.update_service(app, now, output);
        let definition = self.state.versions_of(app).serving();
        if let Some(definition) = definition.as_ref().filter(|_| !self.takeover.is_restoring) {
            self.disown_unsuitable(definition, output);
        }
        let instances: Vec<Arc<Instance>> = self.state.instances_of(app).cloned().collect();
        for instance in &instances {
            self.schedule_health_checks(instance, now);
            self.schedule_readiness_checks(instance, now);
            if !instance.was_ready
                && self.health.results_of(instance).is_some()
                && self.is_ready(instance)
            {
                self.store_instance(
                    Arc::new(Instance { was_ready: true, ..Instance::clone(instance) }),
                    output,
                );
            }
        }
        self.find_silent_agents(app, now);
        self.review_unreachable(app, now, output);
        self.find_predecessors(app);
        self.count_wanted_hosts(app);
        if self.takeover.is_restoring {
            return;
        }
        self.record_proof(app, output);
        self.advance_trials(app, now, output);
        let canary = self.state.canary(app);
        let diff = match definition {
            _ if self.state.lends_volumes(app) => self.free_volumes(app, now, output),
            Some(definition) if definition.is_resident() => {
                self.converge_resident(&definition, now, output)
            }
            Some(definition) if definition.restart_rule() == RestartRule::Never => {
                let is_held = self.state.is_rehearsal()
                    && definition.command_of().is_none()
                    && definition.scratch_copy().is_none();
                self.record_command(&definition, instances.first(), output);
                InstanceDiff {
                    missing: usize::from(instances.is_empty() && !is_held),
                    ..Default::default()
                }
            }
            Some(definition) => self.diff_app(&definition, canary.as_ref()),
            None => InstanceDiff { to_kill: ids(&instances), ..Default::default() },
        };
        let of_canary = canary.map(|canary| self.diff_canary(&canary)).unwrap_or_default();
        for id in BTreeSet::from_iter(diff.to_kill.into_iter().chain(of_canary.to_kill)) {
            if let Some(instance) = self.state.instance(app, &id).cloned() {
                self.stop_instance(&instance, Goal::Decommissioned, output);
            }
        }
        self.request_handover(app, diff.to_hand_over);
        self.queue_repairs(app, diff.repairs);
        self.rooms.limit(app, diff.missing, &self.state);
        // The stable version comes first.
        let is_canary = diff.missing == 0 && of_canary.missing > 0;
        self.queue_launches(
            app,
            if is_canary { of_canary.missing } else { diff.missing },
            is_canary,
            now,
        );
    }

    fn diff_app(&self, app: &AppDefinition, canary: Option<&Canary>) -> InstanceDiff {
        let (replaced, instances): (Vec<_>, Vec<_>) = self
            .state
            .instances_of(&app.id)
            .filter(|i| canary.is_none_or(|canary| !canary.has(i)))
            .cloned()
            .partition(|i| self.is_unreachable_too_long(i));
        let ready = instances.iter().filter(|i| self.is_ready(i)).map(|i| &i.id).collect();
        let diff = self.diff_slots(app, &instances, &ready);
        let predecessor = self.state.versions_of(&app.id).predecessor().filter(|old| {
            // An instance with a slot or its own volumes cannot run beside its successor.
            diff.is_none() && !old.is_resident() && self.diff_slots(old, &[], &ready).is_none()
        });
        let wanted = self.state.wanted_instances(app);
        let mut diff = diff.unwrap_or_else(|| self.diff_instances(app, wanted, &instances, &ready));
        self.spare_silent_instances(&mut diff, &instances);
        // Killed instances count until they have ended, since they may still write data.
        let counted = instances.iter().filter(|it| !self.can_stand_in(app, it)).count();
        let mut capacity = self.capacity(app);
        if let Some(old) = &predecessor {
            capacity += self.state.wanted_instances(old).saturating_sub(wanted);
            diff.repairs = self.spare_predecessor(old, &instances, &ready, &mut diff);
        }
        let room = capacity.saturating_sub(counted);
        diff.missing = diff.missing.min(room);
        // Another strategy stops old instances on purpose.
        let keeps_old = app.replacement_strategy().minimum_health_capacity >= 1.0;
        diff.repairs = if keeps_old { diff.repairs.min(room - diff.missing) } else { 0 };
        if self.silence.delays_replacements() && !app.runs_on_every_agent() {
            diff.missing = diff.missing.saturating_sub(replaced.len());
            diff.repairs = diff.repairs.saturating_sub(replaced.len());
        }
        diff
    }

    /// An instance that has returned with its agent gets requests only after a health check. Until then, it
    /// displaces none on a silent agent, which may still serve.
    fn spare_silent_instances(&self, diff: &mut InstanceDiff, instances: &[Arc<Instance>]) {
        if diff.to_kill.is_empty() {
            return;
        }
        let to_kill = BTreeSet::from_iter(&diff.to_kill);
        let awaits_check = |it: &Instance| {
            it.is_running() && it.was_ready && !self.is_ready(it) && !self.is_silent(it)
        };
        if instances.iter().any(|it| !to_kill.contains(&it.id) && awaits_check(it)) {
            let spared = instances
                .iter()
                .filter(|it| it.was_ready && self.is_silent(it) && !self.waits_for_agent(it));
            let spared = BTreeSet::from_iter(spared.map(|it| &it.id));
            diff.to_kill.retain(|id| !spared.contains(id));
        }
    }

    /// Compares the instances of `app` with its definition. Instances on drained hosts are replaced
    /// like outdated ones.
    pub(super) fn diff_instances(
        &self,
        app: &AppDefinition,
        wanted: usize,
        all: &[Arc<Instance>],
        ready: &Ready<'_>,
    ) -> InstanceDiff {
        let (old, new): (Vec<_>, Vec<_>) = all
            .iter()
            .filter(|i| i.is_active())
            .partition(|i| self.is_outdated(app, i) && !self.waits_for_agent(i));
        let mut to_kill = excess(app, new.clone(), wanted, ready);
        let unconfirmed = all.iter().filter(|i| !i.is_active() && self.waits_for_agent(i)).count();
        let missing = wanted.saturating_sub(new.len() + unconfirmed);
        let ready_count = new.iter().filter(|i| ready.contains(&i.id)).count()
            - to_kill.iter().filter(|id| ready.contains(id)).count();
        let (running, not_running): (Vec<_>, Vec<_>) =
            old.into_iter().partition(|i| i.may_be_running());
        to_kill.extend(not_running.iter().map(|i| i.id.clone()));
        // Unhealthy old instances also count towards the minimum health capacity: a new leader has no
        // health check results yet, and an app that was never healthy could not be repaired otherwise.
        // Unhealthy instances are killed before healthy ones.
        let available = ready_count + running.len();
        let mut ordered = kill_order(app, running, ready).into_iter().map(|i| i.id.clone());
        to_kill.extend(ordered.by_ref().take(available.saturating_sub(wanted)));
        let early =
            available.min(wanted).saturating_sub(app.replacement_strategy().min_healthy(wanted));
        let to_hand_over = ordered.take(if missing > 0 { early } else { 0 }).collect();
        InstanceDiff { to_kill, to_hand_over, missing, repairs: 0 }
    }

    /// The maximum number of instances of `app`. During a scale-down, the previous number is
    /// allowed too, so that the surplus does not delay the replacement of a failed instance.
    fn capacity(&self, app: &AppDefinition) -> usize {
        let scaling = self.state.locks(&app.id).filter(|lock| lock.target.action == Action::Scale);
        let previous = scaling.filter_map(|lock| self.state.definition_of(lock.original?));
        let capacity = app.replacement_strategy().max_capacity(self.state.wanted_instances(app));
        previous.map(|previous| previous.instances as usize).fold(capacity, usize::max)
    }

    /// The differences between the canary's instances and its definition.
    fn diff_canary(&self, canary: &Canary) -> InstanceDiff {
        let all = self.state.instances_of(&canary.candidate.id);
        let own = all.filter(|it| canary.has(it) && !self.is_unreachable_too_long(it));
        let own: Vec<_> = own.cloned().collect();
        let ready = own.iter().filter(|it| self.is_ready(it)).map(|it| &it.id).collect();
        let diff = self.diff_instances(&canary.candidate, canary.wanted, &own, &ready);
        // Killed instances count until they have ended.
        let stable_count = self.state.wanted_instances(&canary.stable);
        let capacity = canary.candidate.replacement_strategy().max_capacity(stable_count);
        let count = self
            .state
            .instances_of(&canary.candidate.id)
            .filter(|it| !self.is_unreachable_too_long(it))
            .count();
        let room = if canary.deployment.progress.phase() == Phase::Canary {
            capacity.saturating_sub(count)
        } else {
            0
        };
        InstanceDiff { missing: diff.missing.min(room), ..diff }
    }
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
    let (proven, starting): (Vec<_>, Vec<_>) =
        kill_order(app, instances, ready).into_iter().partition(|i| is_proven(i, ready));
    let mut chosen = even_groups::choose(app, starting, count);
    chosen.extend(even_groups::choose(app, proven, count - chosen.len()));
    chosen.into_iter().map(|i| i.id.clone()).collect()
}

/// The order in which instances are killed: first those that are being killed already, have never served,
/// do not run, or are not healthy. `killSelection` breaks ties: youngest or oldest first.
pub(super) fn kill_order<'a>(
    app: &AppDefinition,
    mut instances: Vec<&'a Arc<Instance>>,
    ready: &Ready<'_>,
) -> Vec<&'a Arc<Instance>> {
    let rank = |i: &Instance| {
        (i.goal == Goal::Running, is_proven(i, ready), i.is_running(), ready.contains(&i.id))
    };
    match app.kill_selection {
        KillSelection::YoungestFirst => {
            instances.sort_by_cached_key(|i| (rank(i), Reverse(i.staged_at)))
        }
        KillSelection::OldestFirst => instances.sort_by_cached_key(|i| (rank(i), i.staged_at)),
    }
    instances
}

/// Whether `instance` serves, or did so before a failed check, a new leader or a silent agent.
fn is_proven(instance: &Instance, ready: &Ready<'_>) -> bool {
    ready.contains(&instance.id)
        || instance.may_be_running() && (instance.was_ready || !instance.is_running())
}

fn ids(instances: &[Arc<Instance>]) -> Vec<InstanceId> {
    instances.iter().map(|i| i.id.clone()).collect()
}
