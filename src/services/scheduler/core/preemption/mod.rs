//! Gives the resources of preemptible apps to waiting apps with a higher priority.
//!
//! Offers do not show whether a cluster is full: a full agent makes none, and other frameworks may
//! hold some. So the core asks the master for the unused resources of all agents (a *survey*), and
//! `plan` selects the victims. Until the waiting app has launched, it has a *claim* on their agents,
//! which keeps lower priorities from taking the room. A victim's app still wants its instances, and
//! gets them when there is room again. Nothing here is stored: a new leader counts the instances
//! that are stopping as free, and comes to the same claims.

mod handover;
mod plan;

pub use handover::{BlockedHandover, Handovers};

use super::converge::kill_order;
use super::offer_plan::OfferPlan;
use super::{Core, Now, Offer, Output, State};
use crate::model::{AppDefinition, AppId, Goal, Instance, ScalingDecision, ScalingPolicy};
use plan::{Candidate, Claimant, Placement, Plan, Takes};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const MIN_SURVEY_INTERVAL: Duration = Duration::from_millis(50);
/// The interval of surveys while an app waits and nothing changes.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The number of instances of one app for which one survey makes room.
const MAX_PLACEMENTS: usize = 100;
/// An update without room replaces one in this many instances at a time.
const UPDATE_STEPS: usize = 4;

#[derive(Debug, Default)]
pub struct Preemption {
    /// When the next survey is due.
    due: Option<Duration>,
    /// No survey begins before this time.
    earliest: Duration,
    surveys: u64,
    /// The state at the beginning of the open survey.
    surveyed: Option<State>,
    /// The priority and the id of the most important claimant of each agent, by the agent's id.
    claims: BTreeMap<String, (i32, AppId)>,
    /// The apps for which the last survey has found no room at all.
    without_room: BTreeSet<AppId>,
}

impl Preemption {
    pub fn next(&self) -> Option<Duration> {
        self.due.filter(|_| self.surveyed.is_none())
    }

    pub fn survey_at_once(&mut self) {
        self.due = Some(Duration::ZERO);
    }

    /// The number of the survey that waits for `Input::UnusedResources`.
    pub fn open_survey(&self) -> Option<u64> {
        self.surveyed.as_ref().map(|_| self.surveys)
    }

    pub fn lacks_room(&self, app: &AppId) -> bool {
        self.without_room.contains(app)
    }

    pub fn survey_soon(&mut self) {
        self.due = Some(self.due.map_or(self.earliest, |due| due.min(self.earliest)));
    }
}

/// The instances to preempt, by their app. Each group of them has the reason that users see.
type Victims = BTreeMap<AppId, Vec<(String, Vec<Arc<Instance>>)>>;

impl Core {
    /// The apps whose missing instances can be launched now: the highest priority first, then those
    /// below their minimum, and then the one that has waited longest.
    pub(super) fn launchable_by_priority(&self) -> Vec<AppId> {
        let mut apps = self.launch_queue.launchable();
        let only_grows = |id: &AppId| {
            let policy = self.autoscaler.apps.get(id).map(|scaled| &scaled.policy);
            policy.is_some_and(|it| {
                it.autoscaling.is_some() && self.state.kept_instances(id) >= it.min.max(1) as usize
            })
        };
        apps.sort_by_cached_key(|app| (Reverse(self.priority(app)), only_grows(app)));
        apps
    }

    /// The offers of the agents on which no app with a higher priority than `app` has a claim.
    pub(super) fn unclaimed<'a>(
        &self,
        app: &AppId,
        offers: &'a mut [OfferPlan],
    ) -> &'a mut [OfferPlan] {
        // A stopped instance returns to its own reservation.
        if self.preemption.claims.is_empty() || self.state.stopped_of(app).next().is_some() {
            return offers;
        }
        let is_claimed = |plan: &OfferPlan| {
            self.preemption.claims.get(&plan.offer.agent_id).is_some_and(|(priority, claimant)| {
                *priority > self.priority(app) && self.launch_queue.get(claimant).is_some()
            })
        };
        offers.sort_by_key(is_claimed);
        let count = offers.partition_point(|plan| !is_claimed(plan));
        &mut offers[..count]
    }

    pub(super) fn begin_survey_if_due(&mut self, now: Now) {
        let is_due = self.preemption.next().is_some_and(|due| due <= now.monotonic);
        if !is_due || !self.subscription.is_connected() {
            return;
        }
        self.preemption.due = None;
        self.preemption.earliest = now.monotonic + MIN_SURVEY_INTERVAL;
        if self.claimants().is_empty()
            && !self.handovers.needs_survey()
            && !self.silence.needs_survey()
            && !self.has_open_fit_checks()
        {
            self.preemption.without_room.clear();
            return self.set_claims(BTreeMap::new());
        }
        self.select_engines_to_ask();
        self.preemption.surveys += 1;
        self.preemption.surveyed = Some(self.state.clone());
    }

    /// Ends the open survey. `unused` is `None` if the master has not answered.
    pub(super) fn preempt(&mut self, unused: Option<Vec<Offer>>, now: Now, output: &mut Output) {
        let Some(surveyed) = self.preemption.surveyed.take() else { return };
        self.preemption.due.get_or_insert(now.monotonic + RETRY_INTERVAL);
        let Some(unused) = unused else { return };
        self.check_fits(&unused);
        self.count_answering_agents(&unused, now);
        if self.handovers.needs_survey() {
            self.review_releases_at_once(now, output);
            let state = self.state.clone();
            let mut plan = self.start_plan(&state, &surveyed, unused.clone(), &[]);
            self.hand_over(&mut plan, &unused, now, output);
        }
        let (state, claimants) = (self.state.clone(), self.claimants());
        let mut plan = self.start_plan(&state, &surveyed, unused, &claimants);
        let (mut claims, mut without_room) = (BTreeMap::new(), BTreeSet::new());
        let mut victims = Victims::new();
        for app in claimants {
            let priority = self.priority(&app.id);
            let mut reason = format!("made room for {}, which has the priority {priority}", app.id);
            let mut placements = self.find_room(&mut plan, &app);
            if placements.is_empty() {
                without_room.insert(app.id.clone());
                // The candidates of an app that is a victim of this survey are out of date.
                if !victims.contains_key(&app.id) {
                    placements = self.find_room_for_update(&mut plan, &app);
                    "made room for its own update".clone_into(&mut reason);
                }
            }
            for Placement { agent_id, victims: instances } in placements {
                claims.entry(agent_id).or_insert_with(|| (priority, app.id.clone()));
                instances.into_iter().for_each(|victim| add_victim(&mut victims, &reason, victim));
            }
        }
        self.set_claims(claims);
        for (app, groups) in victims {
            for (reason, instances) in groups {
                self.stop_victims(&app, &instances, reason, now, output);
            }
        }
        for app in &without_room {
            self.leave_drained_hosts(app, now, output);
        }
        self.dirty.extend(without_room.difference(&self.preemption.without_room).cloned());
        self.preemption.without_room = without_room;
    }

    /// Whether `id` is preemptible, and has its minimum.
    pub(super) fn is_above_minimum(&self, id: &AppId) -> bool {
        let policy = self.autoscaler.apps.get(id).map(|scaled| &scaled.policy);
        policy
            .is_some_and(|it| it.is_preemptible && self.state.kept_instances(id) >= it.min as usize)
    }

    pub(super) fn priority(&self, app: &AppId) -> i32 {
        self.autoscaler.apps.get(app).map_or(0, |scaled| scaled.policy.priority)
    }

    fn preemptible_apps(&self) -> impl Iterator<Item = (&AppId, &ScalingPolicy)> {
        let policies = self.autoscaler.apps.iter().map(|(id, scaled)| (id, &*scaled.policy));
        policies.filter(|(_, policy)| policy.is_preemptible)
    }

    /// The waiting apps that may take room, or that must know whether there is any.
    fn claimants(&self) -> Vec<Arc<AppDefinition>> {
        if self.autoscaler.apps.is_empty() {
            return Vec::new();
        }
        let running =
            self.preemptible_apps().filter(|(id, _)| self.state.instances.contains_key(*id));
        let lowest = running.map(|(_, policy)| policy.priority).min();
        let is_claimant = |app: &Arc<AppDefinition>| {
            let is_changing = self.state.locks(&app.id).next().is_some()
                || self.state.instances_of(&app.id).any(|it| self.is_outdated(app, it));
            lowest.is_some_and(|lowest| lowest < self.priority(&app.id)) && self.claim_size(app) > 0
                || is_changing && self.state.required_instances(app).is_some()
        };
        // A canary takes no room from other instances.
        let is_canary = |id: &AppId| self.launch_queue.get(id).is_some_and(|it| it.is_canary);
        let apps = self.launchable_by_priority().into_iter().filter(|id| !is_canary(id));
        apps.filter_map(|id| self.state.versions_of(&id).serving()).filter(is_claimant).collect()
    }

    /// The number of instances for which `app` may take room. An app that fills free resources takes
    /// it only for its minimum.
    fn claim_size(&self, app: &AppDefinition) -> usize {
        let missing = self.launch_queue.get(&app.id).map_or(0, |pending| pending.missing);
        let below_expected =
            self.state.expected_instances(app).saturating_sub(self.state.kept_instances(&app.id));
        let limit = if ScalingPolicy::of(app).fills() { below_expected } else { MAX_PLACEMENTS };
        missing.min(limit).min(MAX_PLACEMENTS)
    }

    /// The rooms that apps keep are taken, except for those of the `claimants`.
    fn start_plan<'a>(
        &self,
        state: &'a State,
        surveyed: &State,
        unused: Vec<Offer>,
        claimants: &[Arc<AppDefinition>],
    ) -> Plan<'a> {
        let mut plan = Plan::new(state, unused);
        // The master may or may not have known the end of these. Counting one twice only delays a
        // preemption until the next survey; missing one would stop an instance too many.
        for instance in surveyed.instances.values().flat_map(|all| all.values()) {
            if state.instance(&instance.app, &instance.id).is_none_or(|it| it.goal != Goal::Running)
            {
                plan.release(surveyed, instance);
            }
        }
        for app in
            self.apps_with_rooms().iter().filter(|app| claimants.iter().all(|it| it.id != app.id))
        {
            self.rooms_of(&app.id)
                .into_iter()
                .for_each(|(agent, count)| plan.occupy(agent, app, count));
        }
        for (id, policy) in self.preemptible_apps() {
            let is_spare = |it: &Instance| it.index.is_none_or(|index| index >= policy.min);
            plan.allow(id, &self.candidates(id, policy.priority), policy.min as usize, is_spare);
        }
        plan
    }

    /// The instances of an app in the order in which it would stop them itself.
    fn candidates(&self, id: &AppId, priority: i32) -> Vec<Candidate> {
        let Some(app) = self.state.apps.get(id) else { return Vec::new() };
        let is_kept =
            |it: &&Arc<Instance>| it.goal == Goal::Running && it.unreachable_since.is_none();
        let kept: Vec<_> = self.state.instances_of(id).filter(is_kept).collect();
        let ready: BTreeSet<_> =
            kept.iter().filter(|it| self.is_ready(it)).map(|it| &it.id).collect();
        let candidate = |instance: &Arc<Instance>| {
            let is_ready = ready.contains(&instance.id);
            Candidate { instance: instance.clone(), priority, is_ready }
        };
        let mut ordered = kill_order(app, kept.clone(), &ready);
        ordered.sort_by_key(|instance| Reverse(instance.index));
        ordered.into_iter().map(candidate).collect()
    }

    fn find_room(&self, plan: &mut Plan<'_>, app: &AppDefinition) -> Vec<Placement> {
        match self.claim_size(app) {
            count if app.is_resident() => self.find_room_with_volumes(plan, app, count),
            // Only finds out whether there is free room.
            0 => plan.make_room(&mut self.claimant(app, Takes::Nothing), 1),
            count => {
                let takes = Takes::BelowPriority(self.priority(&app.id));
                plan.make_room(&mut self.claimant(app, takes), count)
            }
        }
    }

    /// A stopped instance has its reservation. It needs room only to grow, and only on its own agent.
    fn find_room_with_volumes(
        &self,
        plan: &mut Plan<'_>,
        app: &AppDefinition,
        missing: usize,
    ) -> Vec<Placement> {
        let takes = Takes::BelowPriority(self.priority(&app.id));
        let stopped: Vec<_> = self.members(app).into_iter().filter(|it| it.is_stopped()).collect();
        let mut placements = Vec::new();
        for instance in &stopped {
            let Some(old) = self.state.launched_from(instance) else { continue };
            if old.cpus < app.cpus || old.mem < app.mem || old.total_disk() < app.total_disk() {
                let home = Some((instance.agent_id.clone(), old.total_resources(&instance.ports)));
                placements.extend(
                    plan.make_room(
                        &mut Claimant { app, takes, placed: Default::default(), home },
                        1,
                    ),
                );
            }
        }
        let new = missing.saturating_sub(stopped.len());
        placements.extend(plan.make_room(&mut self.claimant(app, takes), new));
        placements
    }

    /// An app that grows until the cluster is full could never be updated if its old instances waited
    /// for the new ones. So some of them stop first, whenever the earlier replacements are ready.
    fn find_room_for_update(&self, plan: &mut Plan<'_>, app: &AppDefinition) -> Vec<Placement> {
        let is_old = |instance: &Instance| instance.config_version != app.config_version();
        let is_settled = self.state.instances_of(&app.id).all(|it| {
            it.unreachable_since.is_some()
                || it.goal == Goal::Running && (is_old(it) || self.is_ready(it))
        });
        let required = self.state.required_instances(app).filter(|_| is_settled);
        let Some(required) = required else { return Vec::new() };
        // Later claimants have no higher priority than the app, so they cannot take these instances.
        let instances = self.candidates(&app.id, self.priority(&app.id));
        plan.allow(&app.id, &instances, required, is_old);
        let mut claimant = self.claimant(app, Takes::OwnInstances);
        plan.make_room(&mut claimant, instances.len().div_ceil(UPDATE_STEPS))
    }

    /// Stops the optional instances on drained hosts, since they have no other place.
    fn leave_drained_hosts(&mut self, id: &AppId, now: Now, output: &mut Output) {
        let Some((_, policy)) = self.preemptible_apps().find(|(other, _)| *other == id) else {
            return;
        };
        let instances = self.candidates(id, policy.priority);
        let spare = instances.len().saturating_sub(policy.min as usize);
        let instances = instances.into_iter().map(|candidate| candidate.instance);
        let drained: Vec<_> =
            instances.filter(|it| self.is_on_drained_host(it)).take(spare).collect();
        if !drained.is_empty() {
            let reason = "a host is drained, and the others have no room".to_owned();
            self.stop_victims(id, &drained, reason, now, output);
        }
    }

    fn claimant<'a>(&self, app: &'a AppDefinition, takes: Takes) -> Claimant<'a> {
        let placed = self.placed_instances(app);
        Claimant { app, takes, placed, home: None }
    }

    fn stop_victims(
        &mut self,
        app: &AppId,
        victims: &[Arc<Instance>],
        reason: String,
        now: Now,
        output: &mut Output,
    ) {
        let from = self.state.kept_instances(app) as u32;
        victims.iter().for_each(|victim| self.stop_instance(victim, Goal::Decommissioned, output));
        let decision = ScalingDecision {
            time: now.wall,
            from,
            to: self.state.kept_instances(app) as u32,
            reason,
        };
        self.record_scaling(app, self.state.is_scaling_paused(app), decision, output);
    }

    fn set_claims(&mut self, claims: BTreeMap<String, (i32, AppId)>) {
        let old = std::mem::replace(&mut self.preemption.claims, claims);
        if old.iter().any(|(agent, claim)| self.preemption.claims.get(agent) != Some(claim)) {
            // Offers may have been declined only because of these claims.
            self.subscription.request_revive();
        }
    }
}

fn add_victim(victims: &mut Victims, reason: &str, victim: Arc<Instance>) {
    let groups = victims.entry(victim.app.clone()).or_default();
    match groups.last_mut().filter(|(last, _)| last == reason) {
        Some((_, instances)) => instances.push(victim),
        None => groups.push((reason.to_owned(), vec![victim])),
    }
}
