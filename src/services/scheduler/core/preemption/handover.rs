//! Stops a running instance before its replacement has started: for volumes, slots, and strategies
//! that ask for it. All these stops wait here until a survey shows that the replacement can start, and
//! that the old container's engine answers. Otherwise the instance would lose its names, but not stop.

use super::plan::{Claimant, Plan, Takes};
use crate::core::{Core, Now, Offer, Output};
use crate::model::{AppDefinition, AppId, Instance, InstanceId, Timestamp};
use mesoform_sharedmap::SharedMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Default)]
pub struct Handovers {
    /// The instances that their app's strategy would stop now.
    waiting: BTreeMap<AppId, Vec<InstanceId>>,
    pub blocked: SharedMap<AppId, BlockedHandover>,
    /// The agents whose engines the open survey asks.
    pub engines_to_ask: Arc<BTreeSet<String>>,
}

/// Instances that run on, since their replacements could not start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedHandover {
    pub instances: usize,
    pub since: Timestamp,
    pub reason: String,
    config_version: Timestamp,
}

impl Handovers {
    pub fn needs_survey(&self) -> bool {
        !self.waiting.is_empty()
    }
}

impl Core {
    pub(in crate::core) fn request_handover(&mut self, app: &AppId, instances: Vec<InstanceId>) {
        let config = self.state.versions_of(app).serving().map(|it| it.config_version());
        let Handovers { waiting, blocked, .. } = &mut self.handovers;
        if blocked
            .get(app)
            .is_some_and(|it| instances.is_empty() || Some(it.config_version) != config)
        {
            blocked.remove(app);
            waiting.remove(app);
        }
        if instances.is_empty() {
            waiting.remove(app);
        } else if waiting.get(app) != Some(&instances) {
            waiting.insert(app.clone(), instances);
            self.preemption.survey_at_once();
        }
    }

    pub(super) fn select_engines_to_ask(&mut self) {
        let waiting = (self.handovers.waiting.iter())
            .flat_map(|(app, ids)| ids.iter().filter_map(|id| self.state.instance(app, id)));
        let containers =
            waiting.filter(|instance| self.is_container(instance) && !self.is_silent(instance));
        let agents = containers.map(|instance| instance.agent_id.clone()).collect();
        self.handovers.engines_to_ask = Arc::new(agents);
    }

    fn is_container(&self, instance: &Instance) -> bool {
        self.state.launched_from(instance).is_some_and(|app| app.needs_image())
    }

    /// Stops the waiting instances for whose replacements `plan` has room. `agents` is the result of the survey.
    pub(super) fn hand_over(
        &mut self,
        plan: &mut Plan<'_>,
        agents: &[Offer],
        now: Now,
        output: &mut Output,
    ) {
        let silent_engines = agents.iter().filter(|agent| agent.is_engine_silent);
        let silent_engines = BTreeSet::from_iter(silent_engines.map(|agent| &agent.agent_id));
        for (id, waiting) in self.handovers.waiting.clone() {
            let Some(app) = self.state.versions_of(&id).serving() else { continue };
            let instances = waiting.iter().filter_map(|it| self.state.instance(&id, it));
            // An undo may have made an instance current again.
            let instances = instances.filter(|instance| self.is_outdated(&app, instance));
            let instances: Vec<_> = instances.filter(|it| !self.is_silent(it)).cloned().collect();
            let is_unasked = |instance: &Arc<Instance>| {
                self.is_container(instance)
                    && !self.handovers.engines_to_ask.contains(&instance.agent_id)
            };
            if instances.iter().any(is_unasked) {
                self.preemption.survey_soon();
                continue;
            }
            let (stuck, instances): (Vec<_>, Vec<_>) =
                instances.into_iter().partition(|instance| {
                    self.is_container(instance) && silent_engines.contains(&instance.agent_id)
                });
            // Without a fixed agent, a replacement may need the room of several predecessors.
            let is_bound = app.is_resident() || app.runs_on_every_agent();
            let together = if is_bound { 1 } else { instances.len().max(1) };
            let mut blocked = stuck.len();
            let mut reason = stuck.first().map_or_else(String::new, |instance| {
                format!("the container engine on {} does not answer", instance.host)
            });
            for group in instances.chunks(together).take(super::MAX_PLACEMENTS) {
                match plan.replace(group, &mut self.successor_of(&app, group)) {
                    Ok(agent_id) => {
                        group.iter().for_each(|it| self.stop_outdated(it, output));
                        self.rooms.keep_for_handover(group, agent_id);
                    }
                    Err(cause) => (blocked, reason) = (blocked + group.len(), cause),
                }
            }
            if blocked > 0 && app.has_stable_index() && !self.handovers.blocked.contains_key(&id) {
                // The next convergence stops the surplus indexes, which may free enough resources.
                self.dirty.insert(id.clone());
            }
            let since = self.handovers.blocked.remove(&id).map_or(now.wall, |it| it.since);
            if blocked > 0 {
                let reason = format!("{reason}; the old instances keep running");
                let config_version = app.config_version();
                self.handovers.blocked.insert(
                    id,
                    BlockedHandover { instances: blocked, since, reason, config_version },
                );
            }
        }
    }

    fn successor_of<'a>(&self, app: &'a AppDefinition, group: &[Arc<Instance>]) -> Claimant<'a> {
        let takes = Takes::BelowPriority(self.priority(&app.id));
        let bound =
            group.first().filter(|it| it.reservation.is_some() || app.runs_on_every_agent());
        let Some(instance) = bound else { return self.claimant(app, takes) };
        let launched = self.state.launched_from(instance);
        let reserved = instance
            .claim()
            .map(|_| launched.as_deref().unwrap_or(app).total_resources(&instance.ports));
        let home = Some((instance.agent_id.clone(), reserved.unwrap_or_default()));
        Claimant { app, takes, placed: Default::default(), home }
    }
}
