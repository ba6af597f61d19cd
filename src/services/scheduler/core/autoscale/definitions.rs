//! How changes of definitions and automatic numbers of instances affect each other.

use crate::core::{Core, Output, State};
use crate::model::{AppDefinition, AppId, Goal, Instance, ScalingDecision, ScalingPolicy};
use mesoform_endpoints::traffic::is_autoscaled;

impl State {
    pub fn is_scaling_paused(&self, app: &AppId) -> bool {
        self.scaling.get(app).is_some_and(|record| record.paused)
    }

    /// The current definition, if `app` is an earlier one and both are autoscaled. An app keeps its
    /// old definition while it waits for its dependencies, and must still follow its demand.
    pub(in crate::core) fn autoscaled_successor(
        &self,
        app: &AppDefinition,
    ) -> Option<&AppDefinition> {
        let current = self.apps.get(&app.id).filter(|current| current.version > app.version)?;
        (is_autoscaled(&app.labels) && is_autoscaled(&current.labels)).then_some(&**current)
    }

    /// The number of instances that a deployment waits for. `None`: all that the app wants.
    pub fn required_instances(&self, app: &AppDefinition) -> Option<usize> {
        let policy = ScalingPolicy::of(app);
        let required = match policy.autoscaling {
            _ if policy.is_preemptible || policy.fills() => policy.min,
            Some(_) if !self.is_scaling_paused(&app.id) => policy.min.max(1),
            _ => return None,
        };
        Some(self.wanted_instances(app).min(required as usize))
    }

    /// The number of instances to show as wanted. An app that fills free resources asks for its
    /// maximum, but lacks none.
    pub fn expected_instances(&self, app: &AppDefinition) -> usize {
        let (policy, wanted) = (ScalingPolicy::of(app), self.wanted_instances(app));
        match policy.fills() {
            true => self.kept_instances(&app.id).max(policy.min as usize).min(wanted),
            false => wanted,
        }
    }

    /// Whether `app` has the minimum above which it runs only while there is room.
    pub fn lacks_only_optional_instances(&self, app: &AppDefinition) -> bool {
        let policy = ScalingPolicy::of(app);
        let is_current = |it: &Instance| it.config_version == app.config_version();
        (policy.is_preemptible || policy.fills())
            && self.kept_instances(&app.id) >= policy.min as usize
            && self.instances_of(&app.id).all(|instance| is_current(instance))
    }

    /// The number of instances that are not being killed.
    pub fn kept_instances(&self, app: &AppId) -> usize {
        self.instances_of(app).filter(|instance| instance.goal == Goal::Running).count()
    }

    /// Gives a new definition of an autoscaled app the current number of instances, within the new
    /// limits. Its own number only applies when the app is created.
    pub(in crate::core) fn with_automatic_count(&self, app: AppDefinition) -> AppDefinition {
        AppDefinition { instances: self.automatic_count(&app).unwrap_or(app.instances), ..app }
    }

    /// Says why the number of instances in a new definition of an existing app has no effect.
    pub(in crate::core) fn ignored_count(&self, app: &AppDefinition) -> Option<String> {
        let (id, asked) = (&self.apps.get(&app.id)?.id, app.instances);
        let count = self.automatic_count(app).filter(|count| *count != asked)?;
        let (state, resume) = match self.is_scaling_paused(id) {
            true => (
                "is paused at",
                format!(", and `mesoform app autoscale {id} --resume` ends the pause"),
            ),
            // The default, which files of autoscaled apps usually omit.
            false if asked == 1 => return None,
            false => ("has set", " and pauses autoscaling".to_owned()),
        };
        Some(format!(
            "{id}: `instances` has no effect, since autoscaling {state} {count}; \
             `mesoform app scale {id} {asked}` sets the number{resume}"
        ))
    }

    fn automatic_count(&self, app: &AppDefinition) -> Option<u32> {
        let policy = ScalingPolicy::of(app);
        policy.autoscaling.as_ref()?;
        let count = self.apps.get(&app.id).map_or(app.instances, |current| current.instances);
        Some(if self.is_scaling_paused(&app.id) { count } else { policy.clamp(count) })
    }
}

impl Core {
    /// Pauses autoscaling if the new definition `app` sets another number of instances. Otherwise
    /// the next decision would undo the change.
    pub(in crate::core) fn pause_if_scaled_by_hand(
        &mut self,
        app: &AppDefinition,
        output: &mut Output,
    ) {
        let Some(current) = self.state.apps.get(&app.id) else { return };
        if self.state.automatic_count(app).is_some_and(|count| count != app.instances) {
            let reason = "the number was set by hand, which pauses autoscaling".to_owned();
            let (time, from, to) = (app.version, current.instances, app.instances);
            self.record_scaling(&app.id, true, ScalingDecision { time, from, to, reason }, output);
        }
    }

    /// Whether an app that needs only `required` instances is deployed: no older configuration runs,
    /// and at least one instance has shown that the new one works, if there is room for it.
    pub(in crate::core) fn has_required_instances(
        &self,
        app: &AppDefinition,
        required: usize,
    ) -> bool {
        let instances =
            || self.state.instances_of(&app.id).filter(|it| !self.is_unreachable_too_long(it));
        let has_failed = self.failure_streak(app).is_some() && !self.state.has_worked(app);
        let is_idle = self.state.wanted_instances(app) == 0
            || self.preemption.lacks_room(&app.id) && !has_failed;
        let required =
            if is_idle && instances().next().is_none() { required } else { required.max(1) };
        instances().all(|instance| instance.config_version == app.config_version())
            && instances().filter(|instance| self.is_ready(instance)).count() >= required
    }
}
