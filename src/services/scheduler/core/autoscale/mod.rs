//! Adapts the number of instances of apps to their demand.
//!
//! The number is the field `instances` of the current definition, which is changed in place. So it
//! survives a failover, and needs neither a version nor a deployment. `controller` decides it, and
//! `definitions` has the rules for deployments. Measurements and samples are not stored.

mod controller;
mod definitions;

pub use controller::{Controller, Measurement};

use super::{CommandResult, Core, Now, Output, Refusal};
use crate::model::{
    AppDefinition, AppId, Instance, Metric, ScalingDecision, ScalingPolicy, ScalingRecord,
};
pub use mesoform_api::scaling::Sample;
use mesoform_sharedmap::SharedMap;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// The interval of decisions without a new measurement.
const TICK: Duration = Duration::from_secs(1);
const TICKS_PER_SAMPLE: u64 = 2;
/// Ten minutes.
const MAX_SAMPLES: usize = 300;
const MAX_DECISIONS: usize = 20;
const CHECK_PAUSE: Duration = Duration::from_millis(250);
/// Balancers may hold requests for this instance.
const FIRST_INSTANCE_CHECK_PAUSE: Duration = Duration::from_millis(40);

/// News about the demand of an app.
#[derive(Debug, Clone, PartialEq)]
pub enum Demand {
    Measured(Measurement),
    /// A balancer has requests for the app.
    Requested,
}

/// An app with labels for autoscaling or priorities.
#[derive(Debug, Clone, PartialEq)]
pub struct ScaledApp {
    pub policy: Arc<ScalingPolicy>,
    pub controller: Controller,
    /// The oldest first.
    pub samples: Arc<VecDeque<Sample>>,
}

#[derive(Debug, Default)]
pub(super) struct Autoscaler {
    pub apps: SharedMap<AppId, ScaledApp>,
    next_tick: Duration,
    ticks: u64,
}

impl Autoscaler {
    pub fn next(&self) -> Option<Duration> {
        (!self.apps.is_empty()).then_some(self.next_tick)
    }
}

impl Core {
    /// Follows the labels of `id`, which may have changed.
    pub(super) fn update_scaling_policy(&mut self, id: &AppId, output: &mut Output) {
        let policy = self.state.apps.get(id).map(|app| ScalingPolicy::of(app));
        let policy = policy.filter(|policy| *policy != ScalingPolicy::default());
        let may_pause = policy.as_ref().is_some_and(|policy| policy.autoscaling.is_some());
        let is_obsolete = policy.is_none() || !may_pause && self.state.is_scaling_paused(id);
        if is_obsolete && self.state.scaling.remove(id).is_some() {
            output.delete_scaling(id);
        }
        let Some(policy) = policy else {
            self.autoscaler.apps.remove(id);
            return;
        };
        let known = self.autoscaler.apps.get(id);
        if known.is_some_and(|known| *known.policy == policy) {
            return;
        }
        let known = known.filter(|known| known.policy.metric() == policy.metric()).cloned();
        let (controller, samples) = known.map(|it| (it.controller, it.samples)).unwrap_or_default();
        let scaled = ScaledApp { policy: Arc::new(policy), controller, samples };
        self.autoscaler.apps.insert(id.clone(), scaled);
        self.request_survey();
    }

    /// The pause between the first health checks of a new instance that the demand waits for. `None`:
    /// they keep their usual times.
    pub(super) fn first_check_pause(
        &self,
        instance: &Instance,
        app: &AppDefinition,
        now: Now,
    ) -> Option<Duration> {
        let policy = &self.autoscaler.apps.get(&instance.app)?.policy;
        let is_checked = |it: &Instance| it.is_running() && self.health.results_of(it).is_some();
        let is_new = instance.started_at == Some(now.wall) && !is_checked(instance);
        if !is_new || policy.autoscaling.is_none() || app.health_checks.is_empty() {
            return None;
        }
        let is_first = !self.state.instances_of(&instance.app).any(|other| is_checked(other));
        Some(if is_first { FIRST_INSTANCE_CHECK_PAUSE } else { CHECK_PAUSE })
    }

    pub(super) fn handle_demand(
        &mut self,
        id: &AppId,
        demand: Demand,
        now: Now,
        output: &mut Output,
    ) {
        let Some(scaled) = self.autoscaler.apps.get_mut(id) else { return };
        match demand {
            Demand::Measured(measurement) => scaled.controller.measure(measurement, now.monotonic),
            Demand::Requested => scaled.controller.note_request(now.monotonic),
        }
        self.autoscale(id, now, output);
    }

    pub(super) fn push_demand(
        &mut self,
        id: &AppId,
        value: f64,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        if ScalingPolicy::of(&*self.existing_app(id)?).metric() != Some(&Metric::Pushed) {
            return Err(Refusal::NotPushed(id.clone()));
        }
        self.update_scaling_policy(id, output);
        self.handle_demand(id, Demand::Measured(Measurement::Complete(value)), now, output);
        Ok(CommandResult::Done)
    }

    pub(super) fn pause_autoscaling(
        &mut self,
        id: &AppId,
        paused: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let app = self.existing_app(id)?;
        if ScalingPolicy::of(&app).autoscaling.is_none() {
            return Err(Refusal::NotAutoscaled(id.clone()));
        }
        if self.state.is_scaling_paused(id) != paused {
            let reason = format!("autoscaling was {}", if paused { "paused" } else { "resumed" });
            let decision =
                ScalingDecision { time: now.wall, from: app.instances, to: app.instances, reason };
            self.record_scaling(id, paused, decision, output);
            self.dirty.insert(id.clone());
            self.autoscale(id, now, output);
        }
        Ok(CommandResult::Done)
    }

    pub(super) fn autoscale_if_due(&mut self, now: Now, output: &mut Output) {
        if self.autoscaler.next().is_none_or(|due| due > now.monotonic) {
            return;
        }
        self.autoscaler.next_tick = now.monotonic + TICK;
        self.autoscaler.ticks += 1;
        for id in self.autoscaler.apps.clone().keys() {
            self.autoscale(id, now, output);
            if self.autoscaler.ticks % TICKS_PER_SAMPLE == 1 {
                self.add_sample(id, now);
            }
        }
    }

    fn autoscale(&mut self, id: &AppId, now: Now, output: &mut Output) {
        let (Some(app), Some(scaled)) = (self.state.apps.get(id), self.autoscaler.apps.get_mut(id))
        else {
            return;
        };
        let from = app.instances;
        if self.state.is_scaling_paused(id) {
            return scaled.controller.hold(from);
        }
        if from > 0 && self.releases.unfinished().contains_key(id) {
            // Without instances, the deployment would end although its version has never worked.
            scaled.controller.note_request(now.monotonic);
        }
        let decided = scaled.controller.decide(&scaled.policy, from, now.monotonic);
        let Some((to, reason)) = decided else { return };
        if to < from && self.depends_on_old_instances(app) {
            return;
        }
        let app = Arc::new(AppDefinition { instances: to, ..(**app).clone() });
        output.put_current_app(&app);
        self.state.apps.insert(id.clone(), app);
        self.record_scaling(
            id,
            false,
            ScalingDecision { time: now.wall, from, to, reason },
            output,
        );
        self.dirty.insert(id.clone());
    }

    /// Whether only instances of earlier versions serve. They could not be launched again.
    fn depends_on_old_instances(&self, app: &AppDefinition) -> bool {
        let Some(launched) = self.state.versions_of(&app.id).serving() else { return false };
        // A version that waits only for its dependencies can take over at any moment.
        let is_undecided = self.state.locks(&app.id).any(|lock| {
            lock.waits_for_command() || lock.deployment.progress.canary_percent().is_some()
        });
        let app = if is_undecided { &launched } else { app };
        let mut serving = self
            .state
            .instances_of(&app.id)
            .filter(|it| it.may_be_running() && self.state.has_served(it))
            .peekable();
        serving.peek().is_some() && serving.all(|it| it.config_version != app.config_version())
    }

    pub(super) fn record_scaling(
        &mut self,
        id: &AppId,
        paused: bool,
        decision: ScalingDecision,
        output: &mut Output,
    ) {
        let earlier = self.state.scaling.get(id).into_iter().flat_map(|record| &record.decisions);
        let decisions =
            [decision].into_iter().chain(earlier.cloned()).take(MAX_DECISIONS).collect();
        let record = ScalingRecord { app: id.clone(), paused, decisions };
        output.put_scaling(&record);
        self.state.scaling.insert(id.clone(), Arc::new(record));
    }

    fn add_sample(&mut self, id: &AppId, now: Now) {
        let (Some(app), Some(scaled)) = (self.state.apps.get(id), self.autoscaler.apps.get_mut(id))
        else {
            return;
        };
        let measure = |metric| scaled.controller.measurement(metric, now.monotonic).value();
        let sample = Sample {
            time: now.wall,
            demand: scaled.policy.metric().and_then(measure),
            wanted: self.state.expected_instances(app) as u32,
            running: self.state.instances_of(id).filter(|it| it.is_running()).count() as u32,
        };
        let samples = Arc::make_mut(&mut scaled.samples);
        if samples.len() == MAX_SAMPLES {
            samples.pop_front();
        }
        samples.push_back(sample);
    }
}
