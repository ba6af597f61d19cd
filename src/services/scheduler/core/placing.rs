//! Launches instances on offers.

use super::offer_plan::{OfferPlan, max_task_size};
use super::offer_queue::OfferQueue;
use super::placed::Placed;
use super::{Core, Effect, Launch, Now, Offer, Output, rooms};
use crate::model::{AppDefinition, AppId, Goal, Instance, InstanceId, Task, Timestamp};
use mesoform_mesos::TaskState;
use std::cell::LazyCell;
use std::sync::Arc;
use std::time::Duration;
use uuid::Uuid;

/// Smaller apps have random ids, which users can tell apart by their first characters.
const MIN_FOR_CONSECUTIVE_IDS: u32 = 1000;
/// How long the master must not repeat a declined offer while instances are missing. The time is
/// short, since the agent may soon have more free resources.
const MISMATCH_REFUSAL: Duration = Duration::from_secs(5);
/// Large batches of offers are refused for longer, since repeating them would delay the launches.
const REFUSAL_PER_OFFER: Duration = Duration::from_millis(100);
/// How long the master must not repeat a declined offer if no instance can be launched or the host
/// is drained. A revive call clears this filter.
const IDLE_REFUSAL: Duration = Duration::from_secs(120);

impl Core {
    /// Launches missing instances on `offers`, in the order of [`Self::launchable_by_priority`],
    /// and declines the other offers.
    pub(super) fn place(&mut self, offers: Vec<Offer>, now: Now, output: &mut Output) {
        self.end_delays(now);
        let mut offer_plans: Vec<OfferPlan> = offers.into_iter().map(OfferPlan::new).collect();
        offer_plans.iter_mut().for_each(|offer_plan| self.release_reservations(offer_plan, now));
        let is_drained =
            |it: &mut OfferPlan| self.state.drained.contains_key(it.offer.host.as_str());
        answer_offers(offer_plans.extract_if(.., is_drained), IDLE_REFUSAL, output);
        let mut aside = rooms::SetAside::new();
        for app in self.apps_with_rooms() {
            self.set_rooms_aside(&app, &mut offer_plans, &mut aside);
        }
        self.place_repairs(&mut offer_plans, now, output);
        let may_lack_offers = self.subscription.may_lack_offers();
        let mut awaits_other_agents = false;
        for id in self.launchable_by_priority() {
            let has_rooms = rooms::give_back(&id, &mut offer_plans, &mut aside);
            let usable = if has_rooms {
                &mut offer_plans[..]
            } else {
                self.unclaimed(&id, &mut offer_plans)
            };
            awaits_other_agents |= self.place_app(&id, usable, may_lack_offers, now, output);
            if let Some(app) =
                self.state.versions_of(&id).serving().filter(|app| has_rooms || app.is_resident())
            {
                self.set_rooms_aside(&app, &mut offer_plans, &mut aside);
            }
        }
        self.place_copies(&mut offer_plans, now, output);
        // This call clears earlier requests to revive offers, so it must precede `request_revive`.
        self.subscription.record_declined_offers();
        // A full offer has reached the size limit for its tasks, but its remaining resources
        // may suffice for further instances.
        if awaits_other_agents || offer_plans.iter().any(OfferPlan::is_full) {
            self.subscription.request_all_offers();
        }
        let short =
            (REFUSAL_PER_OFFER * offer_plans.len() as u32).clamp(MISMATCH_REFUSAL, IDLE_REFUSAL);
        let refuse = if self.has_anything_to_place() { short } else { IDLE_REFUSAL };
        answer_offers(offer_plans, refuse, output);
    }

    /// With `may_lack_offers`, no agent gets a second instance. Returns whether that has left instances unplaced.
    fn place_app(
        &mut self,
        id: &AppId,
        offer_plans: &mut [OfferPlan],
        may_lack_offers: bool,
        now: Now,
        output: &mut Output,
    ) -> bool {
        let is_canary = self.launch_queue.get(id).is_some_and(|pending| pending.is_canary);
        let Some(app) = self.state.definition_to_launch(id, is_canary) else { return false };
        let Some(mut pending) = self.launch_queue.remove(id) else { return false };
        let rules = self.state.rules_of(&app);
        // The stopped instances that no offer has matched.
        let mut waiting = 0;
        if app.is_resident() {
            waiting = self.relaunch(&app, offer_plans, &mut pending, now, output);
            if pending.missing <= waiting || !self.reservation_polling.allows_new_volumes(now) {
                self.launch_queue.set(id, pending);
                return false;
            }
        }
        let counted = self.placed.remove(id).filter(|_| !app.is_resident());
        let mut placed = counted.unwrap_or_else(|| self.placed_instances(&app));
        let mut queue = OfferQueue::new(offer_plans, &app, &placed, &self.backoffs);
        let (mut indexes, mut numbers) = (self.free_indexes(&app), self.free_numbers(&app));
        let launches_before: Vec<usize> =
            offer_plans.iter().map(|offer_plan| offer_plan.launches.len()).collect();
        let task_size = LazyCell::new(|| max_task_size(&app));
        let mut awaits_other_agents = false;
        while pending.missing > waiting {
            let Some(offer_plan) = queue.best(offer_plans, &app, &rules, &placed) else { break };
            awaits_other_agents = may_lack_offers && placed.on_host(&offer_plan.offer.host) > 0;
            if awaits_other_agents {
                break;
            }
            if app.is_resident() {
                let Some(instance) = self.reserve_on(offer_plan, &app, now, output) else { break };
                placed.add(&app, &instance);
            } else {
                let Some(launch) =
                    self.launch_on(offer_plan, &app, indexes.next(), numbers.next(), now, output)
                else {
                    break;
                };
                placed.add(&app, &launch.instance);
                offer_plan.add(launch, *task_size);
            }
            pending.missing -= 1;
        }
        if pending.missing == 0 {
            return false;
        }
        let offers = Arc::make_mut(&mut pending.offers);
        for (offer_plan, before) in offer_plans.iter().zip(launches_before) {
            let mismatch = offer_plan.mismatch_for_new(&app, &rules, &placed);
            if let Some(mismatch) = mismatch {
                offers.agents.add(&app, &offer_plan.offer, mismatch);
            }
            if offer_plan.launches.len() > before {
                offers.count_used(now);
            } else if let Some(mismatch) = mismatch {
                offers.count_unused(&offer_plan.offer, mismatch, now);
            }
        }
        self.placed.insert(id.clone(), placed);
        self.launch_queue.set(id, pending);
        awaits_other_agents
    }

    /// The instances that the constraints of `app` count. A killed one counts until it has ended.
    pub(super) fn placed_instances(&self, app: &AppDefinition) -> Placed {
        if app.is_resident() {
            return Placed::of(app, &self.members(app));
        }
        let is_current = |i: &&Arc<Instance>| {
            app.runs_on_every_agent()
                || i.config_version == app.config_version() && !self.is_on_drained_host(i)
        };
        let counted = self
            .state
            .instances_of(&app.id)
            .filter(|i| app.runs_on_every_agent() || !self.is_unreachable_too_long(i));
        Placed::of(app, counted.filter(is_current))
    }

    /// The ids of a large app begin with consecutive numbers. Instances that start together are then neighbours in all
    /// ordered maps, and a transaction changes few pages of the quorum's store instead of one for each instance.
    fn instance_uuid(&mut self, app: &AppDefinition) -> Uuid {
        let random = self.random.uuid();
        if app.instances < MIN_FOR_CONSECUTIVE_IDS {
            return random;
        }
        let (first, second, third, rest) = random.as_fields();
        let number = self.last_id_prefix.map_or(first, |last| last.wrapping_add(1));
        self.last_id_prefix = Some(number);
        Uuid::from_fields(number, second, third, rest)
    }

    /// Records a new instance. Its task is launched after the record is committed.
    pub(super) fn launch_on(
        &mut self,
        offer_plan: &mut OfferPlan,
        app: &Arc<AppDefinition>,
        index: Option<u32>,
        number: Option<usize>,
        now: Now,
        output: &mut Output,
    ) -> Option<Launch> {
        let ports = offer_plan.reserve(app, &mut self.random)?;
        let id = InstanceId::new(&app.id, self.instance_uuid(app));
        let instance = new_instance(id, app, &offer_plan.offer, ports, now.wall);
        let instance = Arc::new(Instance { index, number, ..instance });
        self.store_instance(instance.clone(), output);
        self.rooms.take(&instance);
        Some(self.state.launch(instance, app))
    }
}

/// Accepts the offers on which anything is planned, and declines the others.
fn answer_offers(
    offer_plans: impl IntoIterator<Item = OfferPlan>,
    refuse: Duration,
    output: &mut Output,
) {
    let mut declined = Vec::new();
    for OfferPlan { offer, operations, launches, .. } in offer_plans {
        if operations.is_empty() && launches.is_empty() {
            declined.push(offer.id);
        } else {
            output.add_effect(Effect::Accept { offer_id: offer.id, operations, launches, refuse });
        }
    }
    if !declined.is_empty() {
        output.add_effect(Effect::Decline { offer_ids: declined, refuse });
    }
}

/// An instance of `app` that is about to be launched on the agent of `offer`.
pub(super) fn new_instance(
    id: InstanceId,
    app: &AppDefinition,
    offer: &Offer,
    ports: Vec<u16>,
    now: Timestamp,
) -> Instance {
    Instance {
        id,
        app: app.id.clone(),
        version: app.version,
        config_version: app.config_version(),
        agent_id: offer.agent_id.clone(),
        host: offer.host.clone(),
        address: offer.address.clone(),
        task_addresses: Vec::new(),
        attributes: offer.attributes.clone(),
        ports,
        goal: Goal::Running,
        state: TaskState::Staging,
        staged_at: now,
        started_at: None,
        was_ready: false,
        unreachable_since: None,
        incarnation: 1,
        tasks: app.container_names().into_iter().map(Task::staging).collect(),
        reservation: None,
        index: None,
        ready_incarnation: None,
        ending_incarnation: None,
        needs_start_check: false,
        number: None,
        stopped_at: None,
    }
}
