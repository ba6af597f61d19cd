//! Keeps the room of an instance for its replacement. In a full cluster, a waiting app would take it
//! during the grace period or the back-off. Instances with volumes have reservations instead.

use super::offer_plan::{OfferPlan, fixed_ports};
use super::{Core, State};
use crate::model::{Action, AppDefinition, AppId, Instance, InstanceId, milli};
use mesoform_mesos::Resources;
use std::collections::BTreeMap;
use std::sync::Arc;

/// By app: a room for each predecessor that is stopping or has ended.
#[derive(Debug, Default)]
pub struct Rooms(BTreeMap<AppId, BTreeMap<InstanceId, Room>>);

#[derive(Debug)]
struct Room {
    agent_id: String,
    /// The agent did not answer when the room was kept, so it may never return.
    is_doubtful: bool,
}

/// What was taken out of offers, by app and by the id of the offer.
pub type SetAside = BTreeMap<AppId, BTreeMap<String, Resources>>;

impl Rooms {
    pub fn keep(&mut self, instance: &Instance) {
        if instance.reservation.is_none() && !instance.app.is_job_run() {
            let rooms = self.0.entry(instance.app.clone()).or_default();
            rooms.entry(instance.id.clone()).or_insert_with(|| Room {
                agent_id: instance.agent_id.clone(),
                is_doubtful: instance.unreachable_since.is_some(),
            });
        }
    }

    /// `agent_id` has room for the first replacement of `instances`.
    pub fn keep_for_handover(&mut self, instances: &[Arc<Instance>], agent_id: String) {
        if let Some(first) =
            instances.first().filter(|_| instances.iter().all(|it| it.agent_id != agent_id))
        {
            self.keep(&Instance { agent_id, ..Instance::clone(first) });
        }
        instances.iter().for_each(|instance| self.keep(instance));
    }

    /// A replacement was launched. If that was on another agent, any room of the app is released.
    pub fn take(&mut self, instance: &Instance) {
        let Some(rooms) = self.0.get_mut(&instance.app) else { return };
        let mut searched = rooms.iter().take(MAX_SEARCHED);
        let own = searched.find(|(_, room)| room.agent_id == instance.agent_id);
        match own.map(|(id, _)| id.clone()) {
            Some(id) => _ = rooms.remove(&id),
            None => _ = rooms.pop_first(),
        }
    }

    /// Keeps the rooms of stopping instances, and as many others as instances are `missing`. Doubtful ones come last.
    pub fn limit(&mut self, app: &AppId, missing: usize, state: &State) {
        let Some(rooms) = self.0.get_mut(app) else { return };
        let mut left = 0..missing;
        for is_doubtful in [false, true] {
            rooms.retain(|id, room| {
                room.is_doubtful != is_doubtful
                    || state.instance(app, id).is_some()
                    || left.next().is_some()
            });
        }
        if rooms.is_empty() {
            self.0.remove(app);
        }
    }
}

/// Keeps the launches of a large app from taking quadratic time.
const MAX_SEARCHED: usize = 100;

impl Core {
    /// The apps that keep rooms, first those that wait already. A preemptible app gives its rooms
    /// to higher priorities.
    pub(super) fn apps_with_rooms(&self) -> Vec<Arc<AppDefinition>> {
        let highest = std::cell::LazyCell::new(|| {
            self.launch_queue.all().keys().map(|it| self.priority(it)).max()
        });
        let changing = self.releases.unfinished().keys().filter(|id| {
            !self.rooms.0.contains_key(*id)
                && self
                    .state
                    .versions_of(id)
                    .serving()
                    .is_some_and(|app| !self.rollback_room(&app).is_empty())
        });
        let ids = self
            .rooms
            .0
            .keys()
            .chain(changing)
            .filter(|id| !self.is_above_minimum(id) || *highest <= Some(self.priority(id)));
        let mut apps: Vec<_> = ids.filter_map(|id| self.state.versions_of(id).serving()).collect();
        // A version that has grown would also take the room of a neighbour.
        let has_grown = |app: &AppDefinition| {
            !self.state.has_worked(app)
                && self
                    .state
                    .last_ready_before(app)
                    .is_some_and(|old| old.cpus < app.cpus || old.mem < app.mem)
        };
        apps.sort_by_cached_key(|app| (self.launch_queue.get(&app.id).is_none(), has_grown(app)));
        apps
    }

    /// The number of rooms of `app` on each agent.
    pub(super) fn rooms_of(&self, app: &AppId) -> BTreeMap<&str, usize> {
        let mut counts = BTreeMap::new();
        for room in self.rooms.0.get(app).into_iter().flat_map(|rooms| rooms.values()) {
            *counts.entry(room.agent_id.as_str()).or_default() += 1;
        }
        counts
    }

    /// Takes the rooms of `app` out of `offers`, as far as its replacements can use them.
    pub(super) fn set_rooms_aside(
        &self,
        app: &AppDefinition,
        offers: &mut [OfferPlan],
        aside: &mut SetAside,
    ) {
        let (counts, rules) = (self.rooms_of(&app.id), self.state.rules_of(app));
        let room = app.total_resources(&Vec::from_iter(fixed_ports(app)));
        let for_rollback = self.rollback_room(app);
        for plan in offers {
            let (agent, mut taken) = (plan.offer.agent_id.clone(), Resources::new());
            for _ in 0..counts.get(agent.as_str()).copied().unwrap_or(0) {
                if plan.mismatch(app, &rules, &Default::default()).is_none() {
                    plan.offer.resources.subtract(&room);
                    taken.add(&room);
                }
            }
            let rest = for_rollback.get(agent.as_str());
            if let Some(rest) = rest.filter(|it| plan.offer.resources.contains(it)) {
                plan.offer.resources.subtract(rest);
                taken.add(rest);
            }
            if !taken.is_empty() {
                aside.entry(app.id.clone()).or_default().insert(plan.offer.id.clone(), taken);
            }
        }
    }

    /// What the last ready version needs on each agent beyond the smaller instances that have taken
    /// its place. It is kept until their release is ready, or is rolled back.
    fn rollback_room(&self, app: &AppDefinition) -> BTreeMap<&str, Resources> {
        let (state, mut by_agent) = (&self.state, BTreeMap::<_, Resources>::new());
        let is_update = state.locks(&app.id).any(|lock| lock.target.action == Action::Restart);
        let ready = match is_update {
            true if state.has_worked(app) => Some(app),
            true => state.last_ready_before(app).map(|it| &**it),
            false => None,
        };
        let Some(ready) = ready else { return by_agent };
        let all = state
            .instances_of(&app.id)
            .chain(state.stopped_of(&app.id).filter(|it| it.is_active()));
        let (kept, others): (Vec<_>, Vec<_>) =
            all.partition(|it| it.config_version == ready.config_version());
        let launched = others
            .into_iter()
            .filter_map(|it| Some((it.agent_id.as_str(), state.launched_from(it)?)));
        let rooms = self
            .rooms
            .0
            .get(&app.id)
            .into_iter()
            .flatten()
            .filter(|(id, _)| state.instance(&app.id, id).is_none());
        let sizes = launched.map(|(agent, it)| (agent, it.cpus, it.mem));
        let sizes = sizes.chain(rooms.map(|(_, it)| (it.agent_id.as_str(), app.cpus, app.mem)));
        let smaller = sizes.filter(|(_, cpus, mem)| *cpus < ready.cpus || *mem < ready.mem);
        let lack = |needed: f64, has: f64| (milli(needed) - milli(has)).try_into().unwrap_or(0);
        for (agent, cpus, mem) in
            smaller.take(state.wanted_instances(app).saturating_sub(kept.len()))
        {
            let rest = Resources::new()
                .with_milli("cpus", lack(ready.cpus, cpus))
                .with_milli("mem", lack(ready.mem, mem));
            by_agent.entry(agent).or_default().add(&rest);
        }
        by_agent
    }
}

/// Puts the rooms of `app` back into `offers`. Returns whether it had any.
pub(super) fn give_back(app: &AppId, offers: &mut [OfferPlan], aside: &mut SetAside) -> bool {
    let Some(rooms) = aside.remove(app) else { return false };
    for OfferPlan { offer, .. } in offers {
        rooms.get(&offer.id).into_iter().for_each(|room| offer.resources.add(room));
    }
    true
}
