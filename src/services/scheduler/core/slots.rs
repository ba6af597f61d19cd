//! Apps whose instances each fill a slot: an agent, an index, or the only slot of a single-instance
//! app. A slot never has two instances, so an update first stops the old one.

use super::constraints::PlacementRules;
use super::converge::{InstanceDiff, Ready, kill_order};
use super::{Core, Offer};
use crate::model::{AppDefinition, AppId, Claim, Instance};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Slot<'a> {
    Host(&'a str),
    Index(u32),
}

/// The connected agents by host; `None` until the master has listed them.
pub type Agents = Option<BTreeMap<String, Offer>>;

impl Core {
    /// The differences for an app with slots; `None` for other apps. `instances` are those that
    /// are not replaced as unreachable.
    pub(super) fn diff_slots(
        &self,
        app: &AppDefinition,
        instances: &[Arc<Instance>],
        ready: &Ready<'_>,
    ) -> Option<InstanceDiff> {
        let wanted = self.state.wanted_instances(app) as u32;
        let slots: BTreeSet<Slot> = if app.runs_on_every_agent() {
            self.wanted_hosts(app).into_iter().map(Slot::Host).collect()
        } else if (app.is_single_instance() && wanted <= 1)
            // The update that adds the label replaces the instances without an index in the usual way.
            || (app.has_stable_index() && instances.iter().all(|it| it.index.is_some()))
        {
            (0..wanted).map(Slot::Index).collect()
        } else {
            return None;
        };
        let mut empty = slots.clone();
        let mut unfilled = slots.clone();
        let (mut to_kill, mut outdated, mut available) = (Vec::new(), Vec::new(), 0);
        let (mut displaced, mut stand_ins) = (Vec::new(), Vec::new());
        // The instance that would be killed last keeps a slot.
        for instance in kill_order(app, instances.iter().collect(), ready).into_iter().rev() {
            let slot = match app.runs_on_every_agent() {
                true => Slot::Host(&instance.host),
                false => {
                    Slot::Index(instance.index.filter(|_| !app.is_single_instance()).unwrap_or(0))
                }
            };
            empty.remove(&slot);
            // An instance on a silent agent cannot be stopped, and may still serve.
            let is_current = !self.is_outdated(app, instance) || self.is_silent(instance);
            if !instance.is_active() {
                continue;
            } else if !slots.contains(&slot) && self.lost_host_by_update(app, instance) {
                displaced.push(instance.id.clone());
            } else if !slots.contains(&slot) && self.can_stand_in(app, instance) {
                stand_ins.push(instance.id.clone());
            } else if !unfilled.remove(&slot) || !(is_current || instance.is_running()) {
                to_kill.push(instance.id.clone());
            } else if is_current {
                available += usize::from(ready.contains(&instance.id) && !self.is_silent(instance));
            } else {
                outdated.push(instance);
            }
        }
        // With the default strategy, which keeps all instances, one slot is replaced at a time.
        let kept = app.upgrade_strategy.min_healthy(slots.len()).min(slots.len().saturating_sub(1));
        let removable = (available + outdated.len()).saturating_sub(kept);
        if available > 0 && available == slots.len() {
            to_kill.extend(displaced);
        }
        let serving_outdated = outdated.iter().filter(|it| self.state.has_served(it)).count();
        let unserved = slots.len().saturating_sub(available + serving_outdated);
        // If the update stops all lower indexes, one stays too, unless it may be what blocks the update.
        let stops_all = available == 0
            && !outdated.is_empty()
            && removable >= outdated.len()
            && !self.handovers.blocked.contains_key(&app.id);
        to_kill.extend(stand_ins.into_iter().skip(unserved.max(stops_all.into())));
        let to_hand_over =
            outdated.into_iter().rev().take(removable).map(|it| it.id.clone()).collect();
        Some(InstanceDiff { to_kill, to_hand_over, missing: empty.len(), repairs: 0 })
    }

    /// Whether `instance` serves on an agent that the new version of its app does not match. It stays
    /// until that version is ready on its own agents, so a mistake in a constraint stops nothing.
    fn lost_host_by_update(&self, app: &AppDefinition, instance: &Instance) -> bool {
        app.runs_on_every_agent()
            && app.instances > 0
            && instance.config_version != app.config_version()
            && !self.is_on_drained_host(instance)
            && instance.may_be_running()
            && self.state.has_served(instance)
    }

    /// Records how many instances an app should have that runs on every agent.
    pub(super) fn count_wanted_hosts(&mut self, id: &AppId) {
        match self.state.versions_of(id).serving().filter(|app| app.runs_on_every_agent()) {
            Some(app) => {
                self.state.wanted_hosts.insert(id.clone(), self.wanted_hosts(&app).len());
            }
            None if self.state.wanted_hosts.contains_key(id) => {
                self.state.wanted_hosts.remove(id);
                // Without such an app, the list is not updated.
                self.agents.take_if(|_| self.state.wanted_hosts.is_empty());
            }
            None => {}
        }
    }

    pub(super) fn handle_agents(&mut self, agents: Vec<Offer>) {
        let agents: BTreeMap<_, _> = agents.into_iter().map(|it| (it.host.clone(), it)).collect();
        let is_same = self.agents.as_ref().is_some_and(|known| {
            known.keys().eq(agents.keys())
                && known.values().zip(agents.values()).all(|(a, b)| a.attributes == b.attributes)
        });
        if !is_same && !self.state.wanted_hosts.is_empty() {
            self.agents = Some(agents);
            self.recheck_apps_on_every_agent();
        }
    }

    pub(super) fn recheck_apps_on_every_agent(&mut self) {
        self.dirty.extend(self.state.wanted_hosts.keys().cloned());
    }

    /// The matching agents. An agent that is missing in the list keeps its instance, since it may
    /// only be on its way to a new master.
    fn wanted_hosts<'a>(&'a self, app: &AppDefinition) -> BTreeSet<&'a str> {
        let rules = PlacementRules::of(app);
        let has_paused_engine = |agent: &Offer| {
            agent.obstacle(app).is_some()
                && self.state.instances_of(&app.id).any(|it| it.host == agent.host)
        };
        let matches = |agent: &&Offer| {
            app.accepted_resource_roles.iter().any(|role| agent.has_role(role))
                && (!app.needs_image() || agent.runs_images() || has_paused_engine(agent))
                && rules.allow(agent, &Default::default())
        };
        let listed = self.agents.iter().flat_map(|all| all.values()).filter(matches);
        let is_listed = |host: &str| self.agents.as_ref().is_some_and(|all| all.contains_key(host));
        let instances =
            self.state.instances_of(&app.id).filter(|it| !self.is_unreachable_too_long(it));
        let unlisted = instances.map(|it| it.host.as_str()).filter(|host| !is_listed(host));
        let hosts = listed.map(|agent| agent.host.as_str()).chain(unlisted);
        hosts.filter(|host| app.instances > 0 && !self.state.drained.contains_key(*host)).collect()
    }

    /// The indexes that no instance of `app` has, ascending; none if the app has no indexes.
    pub(super) fn free_indexes(&self, app: &AppDefinition) -> impl Iterator<Item = u32> + use<> {
        let running = self
            .state
            .instances_of(&app.id)
            .filter(|it| !self.is_unreachable_too_long(it) || self.silence.delays_replacements());
        let stopped = self.state.stopped_of(&app.id).filter(|it| it.claim() == Some(Claim::Held));
        let taken = app
            .has_stable_index()
            .then(|| BTreeSet::from_iter(running.chain(stopped).filter_map(|it| it.index)));
        taken.into_iter().flat_map(|taken| (0..).filter(move |index| !taken.contains(index)))
    }
}
