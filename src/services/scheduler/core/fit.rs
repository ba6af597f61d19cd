//! Estimates whether changed apps fit on the agents, with the rules that place instances on offers.

use super::constraints::PlacementRules;
use super::misfits::Misfit;
use super::offer_plan::OfferPlan;
use super::placed::Placed;
use super::placing::new_instance;
use super::random::Random;
use super::rejections::Rejections;
use super::{AppChange, Offer, State};
use crate::model::{Action, AppDefinition, AppId, Instance, InstanceId, ScalingPolicy};
pub use mesoform_api::deploy::Fit;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of instances that one estimate places.
const MAX_PLACEMENTS: usize = 5000;

pub struct FitEstimate<'a> {
    state: &'a State,
    /// What is left on each agent, by its id.
    agents: BTreeMap<String, OfferPlan>,
    random: Random,
    placements_left: usize,
}

impl<'a> FitEstimate<'a> {
    /// The fit of each app that launches instances, unless the change is too large. `unused` has the
    /// resources that no task uses. The apps share them, and get those of the instances that end.
    pub fn of(state: &'a State, changes: &[AppChange], unused: Vec<Offer>) -> BTreeMap<AppId, Fit> {
        let usable =
            unused.iter().filter(|it| !state.drained.contains_key(it.host.as_str())).cloned();
        let agents = usable.map(|offer| (offer.agent_id.clone(), OfferPlan::new(offer))).collect();
        let mut estimate =
            Self { state, agents, random: Random::new(0), placements_left: MAX_PLACEMENTS };
        // Unused resources do not show whether an app fits that runs with fewer instances, or takes
        // the room of others.
        let policies = state.apps.values().map(|app| ScalingPolicy::of(app));
        let lowest = policies.filter(|it| it.is_preemptible).map(|it| it.priority).min();
        let is_flexible = |app: &AppDefinition| {
            let policy = ScalingPolicy::of(app);
            policy.is_preemptible || policy.fills() || lowest.is_some_and(|it| it < policy.priority)
        };
        let instances: Vec<_> = changes.iter().map(|change| estimate.shrink(change)).collect();
        let fits = changes.iter().zip(instances).filter_map(|(change, (kept, outdated))| {
            let app = change.after.as_deref()?;
            if let Some(reason) = change.action.and_then(|_| misfit_at_home(state, app, &unused)) {
                let (needed, reason) = (app.instances as usize, Some(reason));
                return Some((change.app.clone(), Fit { fits: false, needed, placed: 0, reason }));
            }
            if app.runs_on_every_agent() || is_flexible(app) || app.instances == 0 {
                let misfit = misfit(state, app, &unused)
                    .filter(|it| it.has_match || !may_await_agent(state, change))?;
                let (needed, reason) = (state.expected_instances(app).max(1), Some(misfit.reason));
                return Some((change.app.clone(), Fit { fits: false, needed, placed: 0, reason }));
            }
            Some((change.app.clone(), estimate.grow(app, Placed::of(app, &kept), &outdated)?))
        });
        fits.collect()
    }

    /// Why a task of this specification has no room even on an empty agent.
    pub fn misfit(
        state: &State,
        specification: &AppDefinition,
        agents: &[Offer],
    ) -> Option<String> {
        Misfit::of(state, specification, agents.iter()).map(|it| it.reason)
    }

    /// Why a changed app could not start, even if no other task ran.
    pub fn obstacle(state: &State, change: &AppChange, agents: &[Offer]) -> Option<String> {
        let is_launched = matches!(change.action, Some(Action::Start | Action::Restart));
        // A master that has just been elected knows no agents yet.
        let app = change.after.as_ref().filter(|_| is_launched && !agents.is_empty())?;
        let anywhere = || {
            let misfit = misfit(state, app, agents)?;
            (misfit.has_match || !may_await_agent(state, change)).then_some(misfit.reason)
        };
        misfit_at_home(state, app, agents).or_else(anywhere)
    }

    /// Names the apps that are deployed without running: idle ones, and those for every agent that match none.
    pub fn warnings(state: &State, changes: &[AppChange], agents: &[Offer]) -> Vec<String> {
        let warning = |change: &AppChange| {
            let misfit =
                misfit(state, change.after.as_ref()?, agents).filter(|it| !it.has_match)?;
            Some(format!("{}: {}", change.app, misfit.reason))
        };
        let is_idle =
            |app: &Arc<AppDefinition>| app.instances == 0 && state.lacks_first_instance(app);
        let idle = changes.iter().filter(|it| {
            it.action == Some(Action::Restart) && it.after.as_ref().is_some_and(is_idle)
        });
        let untested = idle.map(|it| {
            format!("{}: it is idle, so this version is not tried until the demand returns", it.app)
        });
        changes
            .iter()
            .filter(|it| may_await_agent(state, it))
            .filter_map(warning)
            .chain(untested)
            .collect()
    }

    /// Releases the instances that end without a replacement. Returns the instances that stay, and
    /// those that are replaced.
    fn shrink(&mut self, change: &AppChange) -> (Vec<Arc<Instance>>, Vec<Arc<Instance>>) {
        let state = self.state;
        let wanted = change.after.as_ref().map_or(0, |app| app.instances as usize);
        let config = change.after.as_ref().map(|app| app.config_version());
        let (mut kept, mut outdated) = (Vec::new(), Vec::new());
        if change.after.as_ref().is_some_and(|app| app.is_resident()) {
            // These instances return to their reservations.
            kept.extend(state.with_reservation_of(&change.app).take(wanted).cloned());
            return (kept, outdated);
        }
        for instance in state.instances_of(&change.app) {
            let is_current = Some(instance.config_version) == config;
            if instance.is_active() && is_current && kept.len() < wanted {
                kept.push(instance.clone());
            } else if instance.is_running() && !is_current && outdated.len() < wanted {
                outdated.push(instance.clone());
            } else {
                self.release(instance);
            }
        }
        (kept, outdated)
    }

    fn grow(
        &mut self,
        app: &AppDefinition,
        mut placed: Placed,
        outdated: &[Arc<Instance>],
    ) -> Option<Fit> {
        let (kept, wanted) = (placed.count, app.instances as usize);
        let needed = wanted.checked_sub(kept).filter(|needed| *needed > 0)?;
        // An update stops an old instance only while enough others are running.
        let min_healthy = app.upgrade_strategy.min_healthy(wanted);
        let mut outdated = outdated.iter();
        loop {
            while placed.count + outdated.len() > min_healthy
                && let Some(instance) = outdated.next()
            {
                self.release(instance);
            }
            let before = placed.count;
            self.place_round(app, &mut placed);
            if placed.count == wanted {
                outdated.for_each(|instance| self.release(instance));
                return Some(Fit { fits: true, needed, placed: needed, reason: None });
            }
            if self.placements_left == 0 {
                return None;
            }
            if placed.count == before {
                let mut reason = self.explain(app, &placed);
                if outdated.any(|instance| self.would_make_room(instance, app)) {
                    reason += "; the old instances keep their resources, unless \
                               upgradeStrategy.minimumHealthCapacity is lower";
                }
                let placed = placed.count - kept;
                return Some(Fit { fits: false, needed, placed, reason: Some(reason) });
            }
        }
    }

    /// Places at most one instance on each agent, beginning with the most free resources.
    fn place_round(&mut self, app: &AppDefinition, placed: &mut Placed) {
        let rules = PlacementRules::of(app);
        let mut agents: Vec<_> = self.agents.values_mut().filter(|agent| agent.fits(app)).collect();
        agents.sort_by_key(|agent| Reverse((agent.offer.cpus(), agent.offer.mem())));
        for agent in agents {
            if placed.count == app.instances as usize || self.placements_left == 0 {
                return;
            }
            if agent.mismatch_for_new(app, &rules, placed).is_none()
                && let Some(ports) = agent.reserve(app, &mut self.random)
            {
                let id = InstanceId::new(&app.id, self.random.uuid());
                placed.add(app, &new_instance(id, app, &agent.offer, ports, app.version));
                self.placements_left -= 1;
            }
        }
    }

    fn explain(&self, app: &AppDefinition, placed: &Placed) -> String {
        let (rules, mut rejections) = (PlacementRules::of(app), Rejections::default());
        for agent in self.agents.values() {
            if let Some(mismatch) = agent.mismatch_for_new(app, &rules, placed) {
                rejections.add(app, &agent.offer, mismatch);
            }
        }
        match (self.agents.len(), self.state.drained.len()) {
            (0, 0) => "no agent is connected".to_owned(),
            (_, drained) => rejections.explain(app, drained),
        }
    }

    /// Whether the end of `instance` would give its agent the resources that it lacks for `app`.
    fn would_make_room(&self, instance: &Instance, app: &AppDefinition) -> bool {
        let Some(agent) = self.agents.get(&instance.agent_id) else { return false };
        let mut offer = agent.offer.clone();
        add_resources(self.state, instance, &mut offer);
        !agent.fits(app) && OfferPlan::new(offer).fits(app)
    }

    fn release(&mut self, instance: &Instance) {
        if let Some(agent) = self.agents.get_mut(&instance.agent_id) {
            add_resources(self.state, instance, &mut agent.offer);
        }
    }
}

fn misfit(state: &State, app: &AppDefinition, agents: &[Offer]) -> Option<Misfit> {
    state.lacks_first_instance(app).then(|| Misfit::of(state, app, agents.iter()))?
}

/// Why an instance of `app` cannot start on the agent that has its volumes.
fn misfit_at_home(state: &State, app: &AppDefinition, agents: &[Offer]) -> Option<String> {
    let wanted = app.instances as usize;
    let members = state
        .with_reservation_of(&app.id)
        .filter(|it| it.is_active() && app.is_resident())
        .cloned();
    let must_start = |it: &Arc<Instance>| {
        (it.is_stopped() || it.config_version != app.config_version())
            && !state.drained.contains_key(it.host.as_str())
    };
    members.take(wanted).chain(state.instances_to_resume(app, wanted)).filter(must_start).find_map(
        |instance| {
            let home = agents.iter().find(|it| it.agent_id == instance.agent_id)?;
            let Misfit { reason, .. } = Misfit::of(state, app, [home].into_iter())?;
            Some(format!("its volumes are on {}, so {reason}", instance.host))
        },
    )
}

/// Whether the app is for every agent, and the change succeeds even if it matches none.
fn may_await_agent(state: &State, change: &AppChange) -> bool {
    let app = change.after.as_ref().filter(|app| app.runs_on_every_agent());
    app.is_some_and(|app| change.action.map_or(!state.needs_match(app), |it| it == Action::Start))
}

pub(super) fn add_resources(state: &State, instance: &Instance, offer: &mut Offer) {
    let launched = state.versions.get(&instance.app).and_then(|all| all.get(&instance.version));
    let Some(app) = launched.or_else(|| state.apps.get(&instance.app)) else { return };
    offer
        .resources
        .add(&instance.apply_reservation(app.task_resources(&instance.ports)).unreserved());
}
