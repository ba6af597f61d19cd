//! Keeps the room of an instance for its replacement. In a full cluster, a waiting app would take it
//! during the grace period or the back-off. Instances with volumes have reservations instead.

use super::constraints::PlacementRules;
use super::offer_plan::{OfferPlan, fixed_ports};
use super::{Core, State};
use crate::model::{AppDefinition, AppId, Instance, InstanceId};
use mesoform_mesos::Resources;
use std::collections::BTreeMap;
use std::sync::Arc;

/// By app: the id of an agent, for each predecessor that is stopping or has ended.
#[derive(Debug, Default)]
pub struct Rooms(BTreeMap<AppId, BTreeMap<InstanceId, String>>);

/// What was taken out of offers, by app and by the id of the offer.
pub type SetAside = BTreeMap<AppId, BTreeMap<String, Resources>>;

impl Rooms {
    pub fn keep(&mut self, instance: &Instance) {
        if instance.reservation.is_none() && !instance.app.is_job_run() {
            let rooms = self.0.entry(instance.app.clone()).or_default();
            rooms.entry(instance.id.clone()).or_insert_with(|| instance.agent_id.clone());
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
        match searched.find(|(_, agent)| **agent == instance.agent_id).map(|(id, _)| id.clone()) {
            Some(id) => _ = rooms.remove(&id),
            None => _ = rooms.pop_first(),
        }
    }

    /// Keeps the rooms of stopping instances, and as many others as instances are `missing`.
    pub fn limit(&mut self, app: &AppId, missing: usize, state: &State) {
        let Some(rooms) = self.0.get_mut(app) else { return };
        let mut left = 0..missing;
        rooms.retain(|id, _| state.instance(app, id).is_some() || left.next().is_some());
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
        let ids = self
            .rooms
            .0
            .keys()
            .filter(|id| !self.is_above_minimum(id) || *highest <= Some(self.priority(id)));
        let mut apps: Vec<_> = ids.filter_map(|id| self.state.effective_definition(id)).collect();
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
        for agent in self.rooms.0.get(app).into_iter().flat_map(|rooms| rooms.values()) {
            *counts.entry(agent.as_str()).or_default() += 1;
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
        let (counts, rules) = (self.rooms_of(&app.id), PlacementRules::of(app));
        let room = app.total_resources(&Vec::from_iter(fixed_ports(app)));
        for plan in offers {
            for _ in 0..counts.get(plan.offer.agent_id.as_str()).copied().unwrap_or(0) {
                if plan.mismatch(app, &rules, &Default::default()).is_none() {
                    plan.offer.resources.subtract(&room);
                    aside
                        .entry(app.id.clone())
                        .or_default()
                        .entry(plan.offer.id.clone())
                        .or_default()
                        .add(&room);
                }
            }
        }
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
