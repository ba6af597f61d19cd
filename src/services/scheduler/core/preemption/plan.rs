//! Selects the instances that must stop so that others fit.

use crate::core::constraints::PlacementRules;
use crate::core::fit::add_resources;
use crate::core::offer_plan::OfferPlan;
use crate::core::placed::Placed;
use crate::core::placing::new_instance;
use crate::core::random::Random;
use crate::core::rejections::Rejections;
use crate::core::{Offer, OfferMismatch, State};
use crate::model::{AppDefinition, AppId, Instance, InstanceId};
use mesoform_mesos::Resources;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An instance that may be stopped.
#[derive(Debug, Clone)]
pub struct Candidate {
    pub instance: Arc<Instance>,
    pub priority: i32,
    pub is_ready: bool,
}

/// Room for one instance.
#[derive(Debug)]
pub struct Placement {
    pub agent_id: String,
    pub victims: Vec<Arc<Instance>>,
}

/// Which candidates stop for an app.
#[derive(Debug, Clone, Copy)]
pub enum Takes {
    Nothing,
    BelowPriority(i32),
    OwnInstances,
}

/// The app that needs room.
pub struct Claimant<'a> {
    pub app: &'a AppDefinition,
    pub takes: Takes,
    /// Its instances that constraints count.
    pub placed: Placed,
    /// For an instance with volumes: the id of its agent, and what it has reserved there.
    pub home: Option<(String, Resources)>,
}

impl Claimant<'_> {
    fn mismatch(&self, room: &OfferPlan, rules: &PlacementRules<'_>) -> Option<OfferMismatch> {
        match self.home {
            Some(_) => room.mismatch(self.app, rules, &self.placed),
            None => room.mismatch_for_new(self.app, rules, &self.placed),
        }
    }
}

/// How many instances an app has above its minimum.
#[derive(Debug, Clone, Copy, Default)]
struct Spare {
    all: usize,
    ready: usize,
}

#[derive(Debug)]
struct Agent {
    free: Offer,
    /// In the order in which they stop.
    candidates: Vec<Candidate>,
}

pub struct Plan<'a> {
    state: &'a State,
    /// By id.
    agents: BTreeMap<String, Agent>,
    spare: BTreeMap<AppId, Spare>,
    random: Random,
}

impl<'a> Plan<'a> {
    pub fn new(state: &'a State, unused: Vec<Offer>) -> Self {
        let usable = unused.into_iter().filter(|it| !state.drained.contains_key(it.host.as_str()));
        let agent = |free: Offer| (free.agent_id.clone(), Agent { free, candidates: Vec::new() });
        let agents = usable.map(agent).collect();
        Self { state, agents, spare: BTreeMap::new(), random: Random::new(0) }
    }

    /// Counts the resources of an instance that is ending as free. `state` has its definition.
    pub fn release(&mut self, state: &State, instance: &Instance) {
        if let Some(agent) = self.agents.get_mut(&instance.agent_id) {
            add_resources(state, instance, &mut agent.free);
        }
    }

    /// Takes the resources for up to `count` instances of `app` on an agent.
    pub fn occupy(&mut self, agent_id: &str, app: &AppDefinition, count: usize) {
        let Some(agent) = self.agents.get_mut(agent_id) else { return };
        let mut room = OfferPlan::new(std::mem::take(&mut agent.free));
        if PlacementRules::of(app).allow(&room.offer, &Placed::default()) {
            (0..count).for_each(|_| _ = room.reserve(app, &mut self.random));
        }
        agent.free = room.offer;
    }

    /// Finds an agent for one instance after `predecessors` have ended, if possible one of theirs.
    /// Otherwise the plan stays as it is, and the error is the reason for users.
    pub fn replace(
        &mut self,
        predecessors: &[Arc<Instance>],
        claimant: &mut Claimant<'_>,
    ) -> Result<String, String> {
        let (app, rules) = (claimant.app, PlacementRules::of(claimant.app));
        let before: Vec<Offer> = predecessors
            .iter()
            .filter_map(|it| Some(self.agents.get(&it.agent_id)?.free.clone()))
            .collect();
        predecessors.iter().for_each(|instance| self.release(self.state, instance));
        let own = before.iter().find_map(|Offer { agent_id, .. }| {
            Some((agent_id.clone(), self.victims(self.agents.get(agent_id)?, claimant, &rules)?))
        });
        let placement = own.and_then(|(id, victims)| self.place(id, victims, claimant));
        if let Some(placement) = placement.or_else(|| self.make_room(claimant, 1).pop()) {
            return Ok(placement.agent_id);
        }
        let mut rejections = Rejections::default();
        let home = claimant.home.as_ref().map(|(id, _)| id);
        for (_, agent) in self.agents.iter().filter(|(id, _)| home.is_none_or(|home| home == *id)) {
            let room = self.after(agent, &[], claimant);
            if let Some(mismatch) = claimant.mismatch(&room, &rules) {
                rejections.add(app, &room.offer, mismatch);
            }
        }
        for free in before {
            self.agents.entry(free.agent_id.clone()).and_modify(|agent| agent.free = free);
        }
        Err(match predecessors.first().filter(|_| home.is_some()) {
            Some(instance) => format!("it needs {}: {}", instance.host, rejections.explain(app, 0)),
            None => rejections.explain(app, self.state.drained.len()),
        })
    }

    /// Allows to stop the `candidates` of `app`, the first ones first, as long as `min` of its
    /// `instances` are left.
    pub fn allow(
        &mut self,
        app: &AppId,
        instances: &[Candidate],
        min: usize,
        candidates: impl Fn(&Instance) -> bool,
    ) {
        let ready = instances.iter().filter(|candidate| candidate.is_ready).count();
        let spare =
            Spare { all: instances.len().saturating_sub(min), ready: ready.saturating_sub(min) };
        if self.spare.insert(app.clone(), spare).is_some() {
            for agent in self.agents.values_mut() {
                agent.candidates.retain(|candidate| candidate.instance.app != *app);
            }
        }
        for candidate in instances.iter().filter(|candidate| candidates(&candidate.instance)) {
            let Some(agent) = self.agents.get_mut(&candidate.instance.agent_id) else { continue };
            let rank = |it: &Candidate| (it.priority, it.is_ready);
            let index = agent.candidates.partition_point(|other| rank(other) <= rank(candidate));
            agent.candidates.insert(index, candidate.clone());
        }
    }

    /// Finds room for up to `count` instances. Prefers free resources, then victims with the lowest
    /// priority, then the fewest victims. Each round uses an agent once, which spreads the instances.
    pub fn make_room(&mut self, claimant: &mut Claimant<'_>, count: usize) -> Vec<Placement> {
        let (rules, mut placements) = (PlacementRules::of(claimant.app), Vec::new());
        while placements.len() < count {
            let costs = self.agents.iter().filter_map(|(id, agent)| {
                Some((cost(&self.victims(agent, claimant, &rules)?), id.clone()))
            });
            let costs: Vec<_> = costs.collect();
            let Some(lowest) = costs.iter().map(|(cost, _)| *cost).min() else { break };
            let before = placements.len();
            for (_, id) in costs.into_iter().filter(|(cost, _)| *cost == lowest) {
                if placements.len() == count {
                    break;
                }
                // The earlier placements of this round may have used up an app's spare instances.
                let victims =
                    self.agents.get(&id).and_then(|it| self.victims(it, claimant, &rules));
                let victims = victims.filter(|victims| cost(victims) <= lowest);
                placements.extend(victims.and_then(|victims| self.place(id, victims, claimant)));
            }
            if placements.len() == before {
                break;
            }
        }
        placements
    }

    /// The instances that must stop on `agent` for one instance; `None` if no choice suffices.
    fn victims(
        &self,
        agent: &Agent,
        claimant: &Claimant<'_>,
        rules: &PlacementRules<'_>,
    ) -> Option<Vec<Candidate>> {
        if claimant.home.as_ref().is_some_and(|(id, _)| *id != agent.free.agent_id) {
            return None;
        }
        let suffice = |victims: &[Candidate]| {
            claimant.mismatch(&self.after(agent, victims, claimant), rules).is_none()
        };
        let is_eligible = |candidate: &&Candidate| match claimant.takes {
            Takes::Nothing => false,
            Takes::BelowPriority(priority) => candidate.priority < priority,
            Takes::OwnInstances => candidate.instance.app == claimant.app.id,
        };
        let eligible: Vec<_> = agent.candidates.iter().filter(is_eligible).cloned().collect();
        if !suffice(&eligible) {
            return None;
        }
        let (mut candidates, mut victims) = (eligible.into_iter(), Vec::new());
        while !suffice(&victims) {
            victims.push(candidates.find(|next| self.may_stop(next, &victims))?);
        }
        // A later victim may make an earlier one unnecessary.
        for index in (0..victims.len()).rev() {
            let victim = victims.remove(index);
            if !suffice(&victims) {
                victims.insert(index, victim);
            }
        }
        Some(victims)
    }

    fn may_stop(&self, candidate: &Candidate, victims: &[Candidate]) -> bool {
        let spare = self.spare.get(&candidate.instance.app).copied().unwrap_or_default();
        let same_app = || victims.iter().filter(|it| it.instance.app == candidate.instance.app);
        same_app().count() < spare.all
            && (!candidate.is_ready || same_app().filter(|it| it.is_ready).count() < spare.ready)
    }

    /// What `claimant` can use on `agent` after `victims` have ended.
    fn after(&self, agent: &Agent, victims: &[Candidate], claimant: &Claimant<'_>) -> OfferPlan {
        let mut free = agent.free.clone();
        victims.iter().for_each(|victim| add_resources(self.state, &victim.instance, &mut free));
        claimant.home.iter().for_each(|(_, reserved)| free.resources.add(reserved));
        OfferPlan::new(free)
    }

    fn place(
        &mut self,
        agent_id: String,
        victims: Vec<Candidate>,
        claimant: &mut Claimant<'_>,
    ) -> Option<Placement> {
        let app = claimant.app;
        let mut room = self.after(self.agents.get(&agent_id)?, &victims, claimant);
        let ports = room.reserve(app, &mut self.random)?;
        let id = InstanceId::new(&app.id, self.random.uuid());
        claimant.placed.add(app, &new_instance(id, app, &room.offer, ports, app.version));
        let agent = self.agents.get_mut(&agent_id)?;
        agent.free = room.offer;
        for victim in &victims {
            agent.candidates.retain(|other| other.instance.id != victim.instance.id);
            if let Some(spare) = self.spare.get_mut(&victim.instance.app) {
                spare.all -= 1;
                spare.ready -= usize::from(victim.is_ready);
            }
        }
        Some(Placement { agent_id, victims: victims.into_iter().map(|it| it.instance).collect() })
    }
}

/// The highest priority among the victims, their number, and their lowest stable index.
fn cost(victims: &[Candidate]) -> (Option<i32>, usize, Reverse<u32>) {
    let index = victims.iter().filter_map(|victim| victim.instance.index).min();
    (
        victims.iter().map(|victim| victim.priority).max(),
        victims.len(),
        Reverse(index.unwrap_or(u32::MAX)),
    )
}
