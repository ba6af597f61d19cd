//! Compares the records with the master's list of all reservations.
//!
//! Offers do not suffice for this: they lack the volumes that tasks use, and cannot show that a
//! volume does not exist.

use crate::core::placing::new_instance;
use crate::core::{Core, Effect, Now, Offer, Output};
use crate::model::{
    AppDefinition, AppId, Claim, Goal, Instance, InstanceId, LocalVolume, Reservation, owner_of,
};
use mesoform_mesos::{Resources, TaskState};
use mesoform_sharedmap::SharedSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Interval of the requests while reservations are being created or released.
const BUSY_INTERVAL: Duration = Duration::from_secs(1);
/// How long that interval applies after an operation. It covers [`CREATION_SECONDS`].
const BUSY_TIME: Duration = Duration::from_secs(15);
const INTERVAL: Duration = Duration::from_secs(15);
/// Without any reservation, the interval doubles up to this.
const MAX_INTERVAL: Duration = Duration::from_secs(300);
/// New volumes are only created after a list that is at most this old.
const MAX_AGE: Duration = Duration::from_secs(5);
/// How long after a subscription new volumes wait for agents that have not registered again.
const AGENT_WAIT: Duration = Duration::from_secs(30);
/// A reservation that the agent lacks for this long was lost on its way.
const CREATION_SECONDS: f64 = 10.0;

/// The reservations on all connected agents.
#[derive(Debug, Clone, Default)]
pub struct ReservationList {
    /// The agents that have reservations. [`Offer::reserved`] includes what tasks use.
    pub agents: Vec<Offer>,
    /// The hosts of the connected agents that have confirmed all operations.
    pub hosts: BTreeSet<String>,
    /// False if the master has not heard from all agents.
    pub is_complete: bool,
}

/// When to ask for the [`ReservationList`], and what the last one has shown.
#[derive(Debug, Default)]
pub struct ReservationPolling {
    subscribed_at: Duration,
    request_at: Duration,
    interval: Duration,
    busy_until: Duration,
    /// Until when all volumes count as known.
    known_until: Duration,
    /// An offer was not used, since not all volumes were known.
    has_skipped_offers: bool,
    /// An offer is needed to release a reservation.
    pub needs_offers: bool,
    /// Instances whose host is connected, but lacks their volumes.
    pub missing: SharedSet<InstanceId>,
}

impl ReservationPolling {
    /// Starts again with a new subscription.
    pub fn new(now: Now) -> Self {
        Self {
            subscribed_at: now.monotonic,
            busy_until: now.monotonic.saturating_add(BUSY_TIME),
            ..Self::default()
        }
    }

    pub fn next(&self) -> Duration {
        self.request_at
    }

    pub(super) fn request_now(&mut self) {
        self.request_at = Duration::ZERO;
    }

    /// Call this when an operation is sent.
    pub(super) fn expect_change(&mut self, now: Now) {
        self.busy_until = now.monotonic.saturating_add(BUSY_TIME);
        self.request_now();
    }

    /// Whether an app may get new volumes, since no agent has unknown ones that it should take
    /// instead. If not, offers are revived as soon as that is known.
    pub(in crate::core) fn allows_new_volumes(&mut self, now: Now) -> bool {
        let is_known = now.monotonic < self.known_until;
        if !is_known && !self.has_skipped_offers {
            self.has_skipped_offers = true;
            self.request_now();
        }
        is_known
    }

    /// Whether an app has had to wait for the list.
    pub fn delays_new_volumes(&self) -> bool {
        self.has_skipped_offers
    }
}

impl Core {
    pub(in crate::core) fn request_reservations(&mut self, now: Now, output: &mut Output) {
        let polling = &mut self.reservation_polling;
        if self.subscription.is_connected() && polling.request_at <= now.monotonic {
            polling.interval = polling.interval.saturating_mul(2).clamp(INTERVAL, MAX_INTERVAL);
            // No answer arrives if the request fails.
            let is_urgent = polling.has_skipped_offers || polling.needs_offers;
            let delay = if is_urgent { BUSY_INTERVAL } else { polling.interval };
            polling.request_at = now.monotonic.saturating_add(delay);
            output.add_effect(Effect::ListReservations);
        }
    }

    pub(in crate::core) fn handle_reservations(
        &mut self,
        list: &ReservationList,
        now: Now,
        output: &mut Output,
    ) {
        let agents = self.find_agents(list, now, output);
        let instances = self.state.with_reservation();
        let (mut needs_offers, nothing) = (false, Resources::new());
        self.reservation_polling.missing = SharedSet::default();
        self.state.with_absent_successor = SharedSet::default();
        for instance in &instances {
            let agent = agents.get(&instance.id).copied();
            let instance = self.follow_agent(instance, agent, now, output);
            self.check_retention(&instance, now, output);
            if agent.is_none() {
                self.yield_to_running_copy(&self.latest(&instance), &agents, output);
            }
            let instance = self.latest(&instance);
            if list.hosts.contains(agent.map_or(&instance.host, |agent| &agent.host)) {
                let all = agent.map_or(&nothing, |agent| &agent.reserved);
                let (reserved, is_marked) =
                    (instance.reserved_part_of(all), all.contains(&instance.mark()));
                let instance = self.record_further_volumes(&instance, &reserved, output);
                self.follow_mark(&instance, all, output);
                let instance = self.latest(&instance);
                needs_offers |= self.needs_mark(&instance) == Some(!is_marked);
                let Some(instance) = self.compare(instance, &reserved, is_marked, now, output)
                else {
                    continue;
                };
                needs_offers |= !instance.releasable_part_of(&reserved).is_empty();
            }
        }

        // Trials have no timer of their own.
        for instance in instances.iter().filter(|it| it.trial().is_some()) {
            self.dirty.insert(instance.app.clone());
            self.reservation_polling.expect_change(now);
        }
        let polling = &mut self.reservation_polling;
        let is_known =
            list.is_complete || polling.subscribed_at.saturating_add(AGENT_WAIT) <= now.monotonic;
        if is_known {
            polling.known_until = now.monotonic.saturating_add(MAX_AGE);
        }
        if needs_offers || is_known && polling.has_skipped_offers {
            self.subscription.request_revive();
        }
        polling.has_skipped_offers &= !is_known;
        polling.needs_offers = needs_offers;
        if !instances.is_empty() {
            polling.interval = Duration::ZERO;
            let is_waiting = |instance: &Arc<Instance>| instance.state == TaskState::Unreachable;
            let delay = match needs_offers
                || now.monotonic < polling.busy_until
                || polling.has_skipped_offers
            {
                true => BUSY_INTERVAL,
                false if instances.iter().any(is_waiting) => MAX_AGE,
                false => INTERVAL,
            };
            polling.request_at = now.monotonic.saturating_add(delay);
        }
    }

    /// The agent that has the reservation of each instance. Records the instances that have no
    /// record.
    fn find_agents<'a>(
        &mut self,
        list: &'a ReservationList,
        now: Now,
        output: &mut Output,
    ) -> BTreeMap<InstanceId, &'a Offer> {
        let mut agents = BTreeMap::new();
        for agent in &list.agents {
            for (id, app) in agent.reserved.reservations().filter_map(owner_of) {
                let recorded = self.state.any_instance(&app, &id);
                // A copy of an agent's disk on another host does not take the instance away.
                let is_recorded_agent = recorded.is_some_and(|it| it.agent_id == agent.agent_id);
                if recorded.is_none() {
                    self.record_unknown(id.clone(), app, agent, now, output);
                }
                if is_recorded_agent || !agents.contains_key(&id) {
                    agents.insert(id, agent);
                }
            }
        }
        agents
    }

    fn record_unknown(
        &mut self,
        id: InstanceId,
        app: AppId,
        agent: &Offer,
        now: Now,
        output: &mut Output,
    ) {
        let app = AppDefinition::with_defaults(app);
        let instance = new_instance(id, &app, agent, Vec::new(), now.wall);
        let reserved = instance.reserved_part_of(&agent.reserved);
        let volumes: Vec<LocalVolume> = reserved.volumes().map(LocalVolume::from).collect();
        tracing::warn!(instance = %instance.id, host = agent.host, %reserved, "found a reservation without a record");
        let is_created = true;
        let claim = if agent.reserved.contains(&instance.mark()) {
            Claim::Replaced
        } else {
            Claim::Unknown
        };
        let reservation = Reservation::new(volumes, is_created, claim);
        let instance = Instance { goal: Goal::Decommissioned, ..instance };
        self.store_instance(Arc::new(instance.before_first_launch(reservation)), output);
    }

    /// An agent that has registered with a new id has ended its former tasks.
    fn follow_agent(
        &mut self,
        instance: &Arc<Instance>,
        agent: Option<&Offer>,
        now: Now,
        output: &mut Output,
    ) -> Arc<Instance> {
        let Some(agent) = agent.filter(|agent| agent.agent_id != instance.agent_id) else {
            return instance.clone();
        };
        let (agent_id, host) = (agent.agent_id.clone(), agent.host.clone());
        let moved = Arc::new(Instance { agent_id, host, ..(**instance).clone() });
        match moved.is_stopped() {
            true => self.store_instance(moved, output),
            false => self.end_instance(&moved, TaskState::Gone, "", now, output),
        }
        self.subscription.request_revive();
        self.latest(instance)
    }

    /// A record lacks the volumes that were added for a launch that did not follow, or after a backup.
    fn record_further_volumes(
        &mut self,
        instance: &Arc<Instance>,
        reserved: &Resources,
        output: &mut Output,
    ) -> Arc<Instance> {
        if let Some(recorded) = &instance.reservation {
            let mut found = recorded.with_volumes_in(reserved);
            // Nobody has asked to delete the volumes of a reservation that seemed to have none.
            if recorded.volumes.is_empty() && found != *recorded {
                found = Reservation::new(found.unmounted, found.is_created, Claim::Unknown);
            }
            self.set_reservation(instance, found, output);
        }
        self.latest(instance)
    }

    /// Compares `instance` with what is `reserved` for it on its host. Returns `None` if that was
    /// the end of its record.
    fn compare(
        &mut self,
        instance: Arc<Instance>,
        reserved: &Resources,
        is_marked: bool,
        now: Now,
        output: &mut Output,
    ) -> Option<Arc<Instance>> {
        let reservation = instance.reservation.as_ref()?;
        let is_obsolete = match reservation.is_created {
            true => reservation.claim != Claim::Held && !self.state.is_inherited(&instance),
            false => instance.staged_at.seconds_until(now.wall) >= CREATION_SECONDS,
        };
        if !is_obsolete || !instance.is_stopped() || reserved.volumes().next().is_some() {
            if reservation.is_created && !reservation.is_in(reserved) {
                self.reservation_polling.missing.insert(instance.id.clone(), ());
            }
            return Some(instance);
        }
        if reserved.is_empty() && !is_marked {
            self.expunge(&instance.app, &instance.id, output);
            return None;
        }
        self.release_if_empty(&instance, reserved, output);
        Some(self.latest(&instance))
    }

    fn latest(&self, instance: &Arc<Instance>) -> Arc<Instance> {
        self.state.any_instance(&instance.app, &instance.id).unwrap_or(instance).clone()
    }
}
