//! Brings the instances of a resident app in line with its definition. Unlike other instances, they
//! are restarted in place, and keep their volumes when the app is scaled down.

use crate::core::constraints::PlacementRules;
use crate::core::converge::{InstanceDiff, Ready, excess, kill_order};
use crate::core::{Core, Now, Offer, Output, State};
use crate::model::{AppDefinition, AppId, Claim, Goal, Instance, InstanceId};
use mesoform_mesos::TaskState;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Core {
    pub(in crate::core) fn converge_resident(
        &mut self,
        app: &AppDefinition,
        now: Now,
        output: &mut Output,
    ) -> InstanceDiff {
        self.recover_retained(app, output);
        let wanted = self.state.wanted_instances(app);
        for instance in self.surplus(app, wanted) {
            self.set_claim(&instance, Claim::Held, Goal::Decommissioned, output);
        }
        for instance in self.state.instances_to_resume(app, wanted) {
            let goal = if instance.is_stopped() { Goal::Running } else { Goal::Replaced };
            self.set_claim(&instance, Claim::Held, goal, output);
        }
        let to_hand_over = self.restart_outdated(app, wanted, now, output);

        let mut members = self.members(app);
        members.retain(|instance| has_wanted_index(instance, app, wanted));
        if members.iter().filter(|instance| instance.has_created_volumes()).count() >= wanted {
            self.keep_suspended(&app.id, None, output);
        }
        let stopped = members.iter().filter(|instance| instance.is_stopped()).count();
        // A wiped instance is replaced only after it has ended.
        let others = self.state.instances_of(&app.id).filter(|i| i.claim() != Some(Claim::Held));
        let missing = stopped + wanted.saturating_sub(members.len() + others.count());
        InstanceDiff { to_hand_over, missing, ..InstanceDiff::default() }
    }

    /// Keeps the record of an instance whose tasks have ended in `state`.
    pub(in crate::core) fn keep_stopped(
        &mut self,
        instance: &Instance,
        state: TaskState,
        now: Now,
        output: &mut Output,
    ) {
        self.forget_tasks(&instance.app, &instance.id);
        if instance.claim() != Some(Claim::Held) {
            self.reservation_polling.request_now();
        }
        let goal = if instance.is_active() { Goal::Running } else { Goal::Decommissioned };
        let stopped_at = Some(now.wall);
        let mut stopped = Instance {
            goal,
            state,
            stopped_at,
            unreachable_since: None,
            ending_incarnation: None,
            ..instance.clone()
        };
        stopped.reservation.iter_mut().for_each(|it| it.fail_trial());
        self.store_instance(Arc::new(stopped), output);
    }

    /// The instances with volumes that count towards the number of instances of `app`.
    pub(in crate::core) fn members(&self, app: &AppDefinition) -> Vec<Arc<Instance>> {
        let all = self.state.with_reservation_of(&app.id);
        all.filter(|i| i.claim() == Some(Claim::Held) && i.is_active()).cloned().collect()
    }

    /// The members that must be suspended.
    fn surplus(&self, app: &AppDefinition, wanted: usize) -> Vec<Arc<Instance>> {
        let mut members = self.members(app);
        let candidates = members.iter().filter(|i| has_wanted_index(i, app, wanted)).collect();
        let excess = excess(app, candidates, wanted, &self.ready_ids(&members));
        let serves =
            |it: &Instance| it.is_running() && self.state.has_served(it) && !self.is_silent(it);
        let serving = members.iter().filter(|it| has_wanted_index(it, app, wanted) && serves(it));
        let unserved = wanted.saturating_sub(serving.count());
        let stand_ins = members.iter().filter(|it| self.can_stand_in(app, it)).take(unserved);
        let stand_ins = Vec::from_iter(stand_ins.map(|it| it.id.clone()));
        members.retain(|i| excess.contains(&i.id) || !has_wanted_index(i, app, wanted));
        members.retain(|it| !stand_ins.contains(&it.id));
        members
    }

    /// Stops instances that have an old configuration or are on a drained host, as far as the
    /// upgrade strategy allows. Returns those that may stop only if they can start again.
    fn restart_outdated(
        &mut self,
        app: &AppDefinition,
        wanted: usize,
        now: Now,
        output: &mut Output,
    ) -> Vec<InstanceId> {
        // An instance on a silent agent cannot be stopped, and may still serve.
        let should_run = self.state.instances_of(&app.id).filter(|i| {
            has_wanted_index(i, app, wanted)
                && i.goal == Goal::Running
                && (!self.is_silent(i) || self.is_on_drained_host(i))
        });
        let (outdated, current): (Vec<_>, Vec<_>) =
            should_run.cloned().partition(|i| self.is_outdated(app, i));
        let serves = |it: &Instance| it.is_running() && !it.is_hidden();
        let mut available =
            self.ready_ids(&current).len() + outdated.iter().filter(|it| serves(it)).count();
        // There is no room for an additional instance, so one may always be down.
        let minimum = app.upgrade_strategy.min_healthy(wanted).min(wanted.saturating_sub(1));
        let (members, mut to_hand_over) = (self.members(app), Vec::new());
        let mut ordered = kill_order(app, outdated.iter().collect(), &self.ready_ids(&outdated));
        ordered.sort_by_key(|instance| !self.is_on_drained_host(instance));
        for instance in ordered {
            let is_drained = self.is_on_drained_host(instance);
            // Instances cannot return to a drained host, so they do not wait for each other there.
            let follows =
                is_drained && members.iter().any(|it| it.is_stopped() && it.host == instance.host);
            if serves(instance) {
                if available <= minimum && !follows {
                    continue;
                }
                available -= 1;
                if self.awaits_neighbours(instance, now) {
                    continue;
                }
            }
            match instance.is_running() && !is_drained {
                true => to_hand_over.push(instance.id.clone()),
                false => self.stop_outdated(instance, output),
            }
        }
        to_hand_over
    }

    fn ready_ids<'a>(&self, instances: &'a [Arc<Instance>]) -> Ready<'a> {
        instances.iter().filter(|i| self.is_ready(i) && !i.is_hidden()).map(|i| &i.id).collect()
    }

    /// Stops the instance of an app whose migration needs its volumes. A new app gets volumes, but no task.
    pub(in crate::core) fn free_volumes(
        &mut self,
        id: &AppId,
        now: Now,
        output: &mut Output,
    ) -> InstanceDiff {
        let resident = self.state.apps.get(id).filter(|app| app.is_resident()).cloned();
        let missing = resident.map_or(0, |app| {
            let missing = self.converge_resident(&app, now, output).missing;
            if self.members(&app).iter().any(|it| it.has_created_volumes()) { 0 } else { missing }
        });
        for instance in Vec::from_iter(self.state.instances_of(id).cloned()) {
            self.stop_outdated(&instance, output);
        }
        InstanceDiff { missing, ..InstanceDiff::default() }
    }
}

impl State {
    /// The instances whose volumes `app` takes before it gets new ones: preferably those that meet
    /// its constraints, then those that ran without other volumes, then those that ran last.
    pub(in crate::core) fn instances_to_resume(
        &self,
        app: &AppDefinition,
        wanted: usize,
    ) -> Vec<Arc<Instance>> {
        let (mut members, mut spare): (Vec<_>, Vec<_>) =
            self.with_reservation_of(&app.id).partition(|instance| instance.is_active());
        members.retain(|instance| has_wanted_index(instance, app, wanted));
        spare.retain(|instance| {
            has_wanted_index(instance, app, wanted)
                && instance.reservation.as_ref().is_some_and(|it| {
                    let may_start = it.suspended_up_to.is_none_or(|limit| wanted > limit as usize);
                    may_start && instance.has_usable_volumes() && it.suits(app)
                })
        });
        let sizes = app.volume_sizes();
        let had_others = |i: &Instance| {
            i.volumes().iter().any(|it| !sizes.contains_key(it.container_path.as_str()))
        };
        let rules = std::cell::LazyCell::new(|| PlacementRules::of(app));
        let is_excluded = |i: &Instance| {
            let agent = Offer {
                host: i.host.clone(),
                attributes: i.attributes.clone(),
                ..Offer::default()
            };
            !rules.allow(&agent, &Default::default())
        };
        spare.sort_by_cached_key(|i| {
            (
                is_excluded(i),
                i.claim() == Some(Claim::Unknown),
                had_others(i),
                i.stopped_at.map(Reverse),
            )
        });
        // The volumes of several former apps with this id may have the same index.
        let mut indexes: BTreeSet<u32> = members.iter().filter_map(|i| i.index).collect();
        spare.retain(|i| !app.has_stable_index() || i.index.is_none_or(|it| indexes.insert(it)));
        spare.into_iter().take(wanted.saturating_sub(members.len())).cloned().collect()
    }
}

fn has_wanted_index(instance: &Instance, app: &AppDefinition, wanted: usize) -> bool {
    !app.has_stable_index() || instance.index.is_none_or(|index| (index as usize) < wanted)
}
