//! The state machine of the scheduler, without IO. It takes inputs, and returns the records to
//! write and the effects to carry out.
//!
//! The engine (the event loop that runs this core) must commit the records of an [`Output`] before
//! it carries out the effects. That guarantees that an instance is recorded before it is launched,
//! a status before it is acknowledged, and a change of an app before it has any effect. If a commit
//! fails, the core is discarded, and the next leader loads the records.

mod agent_addresses;
mod app_problems;
mod apps;
mod autoscale;
mod backoffs;
mod changes;
mod command;
mod command_result;
mod constraints;
mod converge;
mod deadlines;
mod dependencies;
mod disconnected_agents;
mod dispatch;
mod drain;
mod effect;
mod even_groups;
mod events;
mod failure_streaks;
mod fit;
mod group_versions;
mod groups;
mod health;
mod health_effects;
mod history;
mod image_risks;
mod images;
mod input;
mod instances;
mod jobs;
mod kills;
mod launch_queue;
mod listeners;
mod load;
mod lookup;
mod misfits;
mod mismatch;
mod now;
mod offer;
mod offer_plan;
mod offer_queue;
mod offer_stats;
mod outcomes;
mod output;
mod placed;
mod placing;
mod pod_tasks;
mod pods;
mod preemption;
mod projects;
mod protection;
mod random;
mod readiness;
mod reconcile;
mod rejections;
mod release;
mod repairs;
mod risks;
mod roles;
mod rooms;
mod route_holders;
mod runs;
mod secrets;
mod service_ports;
mod services;
mod silence;
mod slots;
mod spare_images;
mod start_check;
mod state;
mod status;
mod subscription;
mod takeover;
mod totals;
mod unreachable;
mod versions;
mod view;
mod volumes;
mod waiting;

pub use app_problems::Kind as ProblemKind;
pub use autoscale::{Demand, Measurement};
pub use command::{Change, Command, GroupOptions, KillScope, RequestSource};
pub use command_result::{CommandResult, Refusal};
pub use effect::{Effect, Launch, TaskRef};
pub use events::Event;
pub use fit::FitEstimate;
pub use health::{Check, CheckResult, Probe, ProbeResult, Results};
pub use input::{Input, StatusUpdate};
pub use jobs::{DeployMode, Job, JobCommand, JobPlan, JobProblem, JobProblemKind, JobResult, Jobs};
pub use listeners::{AgentTask, ListenerCheck, Mismatch};
pub use load::LoadError;
pub use mesoform_coordination::Op;
pub use mismatch::OfferMismatch;
pub use now::Now;
pub use offer::{Offer, decimal};
pub use offer_stats::OfferStats;
pub use output::Output;
pub use protection::Protection;
pub use readiness::{ReadinessProbeResult, ReadinessResponse, ReadinessResult};
pub use release::{
    AppChange, Canary, Definitions, DeployResult, Failure, OnConflict, Scope, Stage, is_fatal,
};
pub use risks::Consent;
pub use secrets::{SecretChange, SecretRecords};
pub use start_check::{Endpoint, PortCheck};
pub use state::{Instances, State};
pub use takeover::{ListedTask, TaskList};
pub use totals::Totals;
pub use view::{QueueItem, View};
pub use volumes::{Destination, ReservationList, Switch, Transfer, TransferStep};

use crate::model::{AppId, GroupId, InstanceId, Timestamp};
use autoscale::Autoscaler;
use backoffs::Backoffs;
use events::EventLog;
use health::Health;
use jobs::JobTimers;
use kills::Kills;
use launch_queue::LaunchQueue;
use mesoform_api::monitoring::PastEvent;
use mesoform_mesos::TaskState;
use mesoform_sharedmap::SharedSet;
use preemption::Preemption;
use random::Random;
use reconcile::Reconciliation;
use service_ports::ServicePorts;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use subscription::Subscription;
use unreachable::UnreachableInstances;
use volumes::ReservationPolling;

/// Maximum number of concurrent health checks and readiness checks.
pub const MAX_PROBES: usize = 2 * health::MAX_RUNNING;

/// The state of a leading scheduler.
#[derive(Debug)]
pub struct Core {
    state: State,
    random: Random,
    /// See [`Self::instance_uuid`].
    last_id_prefix: Option<u32>,
    subscription: Subscription,
    /// The missing instances of each app.
    launch_queue: LaunchQueue,
    /// The latest version of any app, group or deployment.
    latest_version: Timestamp,
    ports: ServicePorts,
    releases: release::Releases,
    autoscaler: Autoscaler,
    preemption: Preemption,
    handovers: preemption::Handovers,
    rooms: rooms::Rooms,
    repairs: repairs::Repairs,
    privacy: mesoform_endpoints::routes::PrivacyRules,
    /// `None`: the cluster has no balancer.
    claims: Option<route_holders::Claims>,
    /// The subnets of the overlay network from which services get their addresses.
    service_subnets: BTreeSet<mesoform_subnets::Subnet>,
    silence: silence::Silence,
    takeover: takeover::Takeover,
    backoffs: Backoffs,
    leading_since: Timestamp,
    job_timers: JobTimers,
    kills: Kills,
    health: Health,
    readiness: readiness::Readiness,
    fit_checks: misfits::FitChecks,
    /// The apps that broke a rule of the validation when they were loaded.
    invalid_at_load: SharedSet<AppId>,
    agents: slots::Agents,
    /// Apps whose last failure is not stored yet.
    new_failures: BTreeSet<AppId>,
    /// The same for their streaks of failures.
    changed_streaks: BTreeSet<AppId>,
    unreachable_instances: UnreachableInstances,
    reconciliation: Reconciliation,
    reservation_polling: ReservationPolling,
    /// Instances whose agent does not answer the master.
    on_disconnected_agents: SharedSet<InstanceId>,
    events: EventLog,
    history: EventLog<PastEvent>,
    /// The API request that the last command came from, for events.
    source: RequestSource,
    totals: Totals,
    /// Apps whose instances or definition have changed since they were last converged.
    dirty: BTreeSet<AppId>,
    /// Large apps that are dirty, and when they are converged.
    delayed: deadlines::Deadlines<AppId>,
    /// The counts for the next offers. Instances that have ended count until their app is converged.
    placed: BTreeMap<AppId, placed::Placed>,
}

impl Core {
    /// Starts with `state`. `seed` must be random, since ids are derived from it.
    pub fn new(state: State, seed: u128, now: Now) -> Self {
        let mut ports = ServicePorts::default();
        state.apps.values().for_each(|app| ports.add(app));
        let deployments: Vec<_> = state.deployments().values().cloned().collect();
        let versions = deployments.iter().map(|deployment| deployment.version);
        let versions = versions.chain(state.group_versions.keys().copied());
        let latest_version = versions.chain([state.version_of(&GroupId::root())]).max();
        let specifications = state.apps.keys().chain(state.runs.keys());
        let dirty = specifications.chain(state.instances.keys()).cloned().collect();
        let mut core = Self {
            latest_version: latest_version.unwrap_or_default(),
            ports,
            job_timers: JobTimers::new(&state.jobs, now),
            invalid_at_load: state.invalid_apps(),
            releases: Default::default(),
            takeover: takeover::Takeover::new(&state),
            state,
            random: Random::new(seed),
            last_id_prefix: None,
            subscription: Subscription::default(),
            launch_queue: LaunchQueue::default(),
            autoscaler: Autoscaler::default(),
            preemption: Preemption::default(),
            handovers: Default::default(),
            rooms: Default::default(),
            repairs: Default::default(),
            privacy: Default::default(),
            claims: None,
            service_subnets: BTreeSet::new(),
            silence: Default::default(),
            backoffs: Backoffs::default(),
            leading_since: now.wall,
            kills: Kills::default(),
            health: Health::default(),
            readiness: Default::default(),
            fit_checks: Default::default(),
            agents: None,
            new_failures: BTreeSet::new(),
            changed_streaks: BTreeSet::new(),
            unreachable_instances: UnreachableInstances::default(),
            reconciliation: Reconciliation::new(now),
            reservation_polling: ReservationPolling::new(now),
            on_disconnected_agents: SharedSet::default(),
            events: EventLog::default(),
            history: EventLog::default(),
            source: RequestSource::default(),
            totals: Totals::default(),
            dirty,
            delayed: Default::default(),
            placed: BTreeMap::new(),
        };
        for target in deployments.iter().flat_map(|deployment| &deployment.targets) {
            core.record_progress(&target.app);
        }
        deployments.iter().for_each(|deployment| core.start_deadlines(deployment, now));
        core
    }

    pub fn handle(&mut self, input: Input, now: Now) -> Output {
        let mut output = Output::default();
        self.totals.add_input(&input);
        self.load_route_holders(&mut output);
        let is_frequent = matches!(
            input,
            Input::Offers(_) | Input::Update(_) | Input::Probed(_) | Input::ReadinessProbed(_)
        );
        match input {
            Input::Command { id, command, source } => {
                self.source = source;
                self.handle_command(id, command, now, &mut output);
                // What the scheduler then does by itself has no author, and needs no consent.
                (self.source.author, self.source.consent) = Default::default();
            }
            Input::Connected { framework_id, master } => {
                self.handle_connected(framework_id, master, now, &mut output);
            }
            Input::Disconnected => self.subscription = Subscription::default(),
            Input::Offers(offers) => self.place(offers, now, &mut output),
            Input::Update(update) => self.handle_status_update(&update, now, &mut output),
            Input::Probed(probed) => self.handle_probe_result(&probed, now, &mut output),
            Input::ReadinessProbed(result) => {
                self.handle_readiness_result(result, now, &mut output)
            }
            Input::Agents(agents) => {
                self.follow_agent_addresses(&agents, &mut output);
                self.handle_agents(agents);
            }
            Input::Demand(demands) => {
                for (app, demand) in demands {
                    self.handle_demand(&app, demand, now, &mut output);
                }
            }
            Input::UnusedResources(unused) => self.preempt(unused, now, &mut output),
            Input::Reservations(list) => self.handle_reservations(&list, now, &mut output),
            Input::Tasks(list) => self.take_over(list, now, &mut output),
            Input::AgentLost(agent) => self.reconciliation.add_lost_agent(agent),
            Input::FrameworkRemoved => self.handle_framework_removed(now, &mut output),
            Input::Wake => {}
        }
        if is_frequent {
            self.delay_convergence_of_large_apps(now);
        }
        self.converge_all(now, &mut output);
        self.totals.add_effects(&output.effects);
        output
    }

    /// When [`Input::Wake`] is due, on the monotonic clock.
    pub fn next_wake(&self) -> Option<Duration> {
        let checks = self.health.next().into_iter().chain(self.readiness.next()).min();
        let checks =
            checks.into_iter().chain(self.job_timers.next()).chain(self.delayed.next()).min();
        if !self.subscription.is_connected() {
            return checks;
        }
        let calls = self.launch_queue.next().into_iter().chain(self.kills.next());
        calls
            .chain(self.autoscaler.next())
            .chain(self.preemption.next())
            .chain(self.reconciliation.next())
            .chain([self.reservation_polling.next()])
            .chain(self.unreachable_instances.next())
            .chain(self.silence.next())
            .chain(self.takeover.next())
            .chain(self.releases.next_deadline())
            .chain(checks)
            .min()
    }

    /// Replaces, launches and kills instances until they match the definitions, and handles expired
    /// timers.
    fn converge_all(&mut self, now: Now, output: &mut Output) {
        while let Some((_, app)) = self.delayed.take_due(now.monotonic) {
            self.dirty.insert(app);
        }
        self.autoscale_if_due(now, output);
        self.expire_unreachable(now, output);
        self.end_wait_for_agents(now);
        self.roll_back_late_deployments(now, output);
        self.converge_jobs(now, output);
        self.converge_dirty(now, output);
        self.review_releases(now, output);
        self.converge_dirty(now, output);
        self.store_new_failures(output);
        self.request_tasks_if_due(now);
        self.start_due_probes(now, output);
        self.start_due_readiness_checks(now, output);
        self.send_due_kills(now, output);
        self.send_due_reconciliations(now, output);
        self.end_delays(now);
        self.begin_survey_if_due(now);
        self.update_offer_filters(output);
        self.request_reservations(now, output);
    }

    fn converge_dirty(&mut self, now: Now, output: &mut Output) {
        // A deployment that advances marks its next apps as dirty.
        while !self.dirty.is_empty() {
            let mut touched = BTreeSet::new();
            // An app is dirty again after one of its instances was stopped, since the app may need
            // a replacement.
            while let Some(app) = self.dirty.pop_first() {
                self.converge(&app, now, output);
                touched.insert(app);
            }
            self.update_route_holders(&touched, output);
            self.advance_deployments(&touched, now, output);
            // A release that has ended may have changed jobs.
            if self.job_timers.has_changes() {
                self.converge_jobs(now, output);
            }
        }
    }

    /// The master has accepted the subscription: records the framework's id, and reconciles all
    /// tasks.
    fn handle_connected(
        &mut self,
        framework_id: String,
        master: String,
        now: Now,
        output: &mut Output,
    ) {
        if self.state.framework_id.as_ref() != Some(&framework_id) {
            output.put_framework(&framework_id);
            self.state.framework_id = Some(framework_id);
        }
        self.record_quorum(None, output);
        self.subscription = Subscription::connected_to(master, now);
        // Send all kills again: a new master has not received them, and a new leading scheduler has
        // not sent them yet.
        self.kills.add_all(self.state.being_killed());
        self.reconciliation.reconcile_all(now);
        self.silence.expect_search_for_master(now);
        self.reservation_polling = ReservationPolling::new(now);
        self.unreachable_instances.forget_reports();
    }

    /// The masters have removed this framework, with its tasks. The framework needs a new id.
    fn handle_framework_removed(&mut self, now: Now, output: &mut Output) {
        output.delete_framework();
        self.state.framework_id = None;
        self.subscription = Subscription::default();
        for instance in self.state.all_instances() {
            let message = "The masters have removed the framework";
            self.end_instance(&instance, TaskState::Lost, message, now, output);
        }
    }
}

#[cfg(test)]
mod tests;
