//! The guarantees, as checks of the tasks and volumes on the agents, and of the table of endpoints.
//! Of the scheduler's own state, they use only what its API shows.

mod releases;

use super::apps::{App, Feature, Kind, Quality, RETENTION_SECONDS, release_number};
use super::steps::{READER, Step};
use crate::core::tests::simulation::{Simulation, Task, id};
use crate::core::{Event, View};
use crate::feed::{Addresses, Entries};
use crate::model::{AppDefinition, AppId, Instance, Timestamp, milli};
use mesoform_api::volumes::lineage;
use mesoform_endpoints::Health;
use mesoform_endpoints::Privacy;
use mesoform_mesos::obstacle;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long followers keep the health of instances about which a new leader knows nothing.
const LEARNING_SECONDS: f64 = 30.0;

/// The first violation of each rule.
pub type Violations = BTreeMap<&'static str, String>;

#[derive(Default)]
pub struct Rules<'a> {
    pub violations: Violations,
    apps: &'a [App],
    step: Option<Step>,
    histories: BTreeMap<AppId, History>,
    /// The first tasks of the instances that have crashed, or that a user has stopped.
    may_end: BTreeSet<String>,
    wiped: BTreeSet<String>,
    /// Old copies of volumes. Clients have reached their successors, so no task may mount them again.
    replaced: BTreeSet<String>,
    /// The tasks of [`READER`] so far.
    readers: BTreeSet<String>,
    /// The releases whose commands have succeeded.
    migrated: BTreeSet<(Option<AppId>, Option<usize>)>,
    entries: Entries,
    leading_since: Timestamp,
    restored_at: Timestamp,
    /// The leader whose events are read, and the number of the next one.
    events: (u128, usize),
    /// The holder of each host name at the last check.
    holders: BTreeMap<String, String>,
    /// The apps of that check.
    published: Vec<Arc<mesoform_endpoints::App>>,
    /// The ids of the deployments of that check.
    deployments: Vec<Arc<str>>,
    identities: super::identities::Identities,
}

/// What earlier checks have seen of an app.
#[derive(Default)]
struct History {
    /// The tasks that balancers send requests to.
    routed: BTreeSet<String>,
    /// The tasks of good releases that were routed and are not killed, with their agents.
    serving: BTreeMap<String, usize>,
    /// The agent on which a task has ended that still needs a replacement, and the launches until then.
    vacated: Option<(usize, usize)>,
    volumes: BTreeSet<String>,
    /// Those that a task has used.
    with_data: BTreeSet<String>,
    removed_at: Option<Timestamp>,
    /// Since when a bad release must be rolled back.
    bad_since: Option<Timestamp>,
    was_good: bool,
    /// Of the definition at the last check.
    version: Timestamp,
    instances: u32,
    /// The configuration of the canary at the last check.
    canary: Option<Timestamp>,
    /// A failed command ends it.
    canary_had_command: bool,
    /// From when the canary counts as a failed release, if it stays as it is.
    canary_fails_at: Option<Timestamp>,
    /// The releases of which a task has run.
    started: BTreeSet<Option<usize>>,
}

impl<'a> Rules<'a> {
    pub fn new(apps: &'a [App]) -> Self {
        Self { apps, ..Self::default() }
    }

    pub fn report(&mut self, rule: &'static str, details: impl ToString) {
        self.violations.entry(rule).or_insert_with(|| details.to_string());
    }

    pub fn routed(&self, app: &AppId) -> impl Iterator<Item = &str> {
        self.histories[app].routed.iter().map(String::as_str)
    }

    pub fn allow_end(&mut self, instance: &Instance) {
        self.may_end.insert(instance.task_id());
    }

    pub fn allow_wipe(&mut self, instance: &Instance) {
        self.allow_end(instance);
        self.wiped.extend(instance.volumes().iter().map(|it| it.persistence_id.clone()));
    }

    pub fn allow_return(&mut self, copy: &Instance) {
        self.replaced.retain(|id| copy.all_volumes().all(|it| it.persistence_id != *id));
    }

    pub fn allow_release(&mut self, command: &AppDefinition) {
        self.migrated.insert((command.pre_deploy_of(), release_number(command)));
    }

    pub fn forget_rooms(&mut self) {
        self.histories.values_mut().for_each(|history| history.vacated = None);
    }

    /// Gives up the expectations that `step` cancels.
    pub fn expect(&mut self, step: &Step, cluster: &Simulation) {
        self.step = Some(step.clone());
        if !matches!(step, Step::Run { .. } | Step::Demand { .. }) {
            self.forget_rooms();
        }
        match step {
            Step::Restore | Step::CancelDeployment { .. } | Step::RevertRootGroup => {
                self.histories
                    .values_mut()
                    .for_each(|it| (it.bad_since, it.was_good, it.instances) = (None, false, 0));
            }
            Step::Remove(app) => {
                cluster
                    .first_tasks(&self.apps[*app].id)
                    .for_each(|(_, it)| self.allow_end(&it.instance));
            }
            _ => {}
        }
        if matches!(step, Step::Restore) {
            self.restored_at = cluster.now().wall;
            self.holders.clear();
            self.identities = Default::default();
            self.published.clear();
        }
    }

    pub fn check(&mut self, cluster: &Simulation) {
        let view = cluster.core.view(cluster.now());
        if self.events.0 != cluster.seed {
            (self.events, self.leading_since) = ((cluster.seed, 0), cluster.now().wall);
            self.entries = Entries::default();
            self.histories.values_mut().for_each(|it| it.canary_fails_at = None);
        }
        // As the manual says, nothing tells a restored scheduler about the newer tasks of an agent that is down.
        let is_unknown = |task: &Task| {
            let recorded = view.state.instance(&task.instance.app, &task.instance.id);
            view.is_restoring
                && !cluster.agents[task.agent].reachable
                && recorded.is_none_or(|it| it.incarnation != task.instance.incarnation)
        };
        self.may_end.extend(cluster.tasks_where(is_unknown));
        self.follow_table(&view, cluster.now().wall);
        for app in self.apps {
            let mut history = self.histories.remove(&app.id).unwrap_or_default();
            self.check_data(app, &mut history, cluster, &view);
            self.check_room(app, &mut history, cluster, &view);
            self.check_service(app, &mut history, cluster, &view);
            self.check_uniqueness(app, cluster);
            self.check_lost_volumes(app, &view, cluster.now().wall);
            self.check_commands(app, cluster);
            self.check_canary(app, &mut history, cluster, &view);
            self.check_release(app, &mut history, cluster, &view);
            self.histories.insert(app.id.clone(), history);
        }
        self.check_reader(cluster);
        if let Err((rule, app)) = self.identities.check(cluster, &view.state) {
            self.report(rule, app);
        }
        for (_, event) in view.events.since(self.events.1) {
            if let Event::DeploymentEnded { deployment, succeeded: true } = &**event {
                self.check_success(deployment, &view);
            }
        }
        self.events.1 = view.events.next_number();
    }

    fn follow_table(&mut self, view: &View, now: Timestamp) {
        if view.is_restoring {
            // The feed withholds the table.
            self.leading_since = now;
            return;
        }
        let table = self.entries.of(view, &mut Addresses::default());
        let published = Vec::from_iter(table.values().map(|it| it.app.clone()));
        let deployments = Vec::from_iter(view.state.deployments().keys().cloned());
        if !published.iter().map(Arc::as_ptr).eq(self.published.iter().map(Arc::as_ptr))
            || deployments != self.deployments
        {
            self.check_holders(&Vec::from_iter(published.iter().map(|it| &**it)), view);
            (self.published, self.deployments) = (published, deployments);
        }
        let is_learning = self.leading_since.seconds_until(now) < LEARNING_SECONDS;
        for app in self.apps {
            let history = self.histories.entry(app.id.clone()).or_default();
            let listed =
                table.get(app.id.as_str()).into_iter().flat_map(|it| it.instances.values());
            let routed = listed.filter(|it| {
                let is_kept = is_learning && it.health == Health::Pending && !it.is_draining;
                it.is_servable() || is_kept && history.routed.contains(&*it.task_id)
            });
            history.routed = routed.map(|it| it.task_id.to_string()).collect();
            let asks = |it: &AppDefinition| {
                it.labels.get("MESOFORM_EXPOSE").is_some_and(|it| it == "false")
            };
            let is_public =
                table.get(app.id.as_str()).is_some_and(|it| it.app.privacy == Privacy::Public);
            if is_public && view.state.versions_of(&app.id).serving().is_some_and(|it| asks(&it)) {
                self.report("a private app is not published as public", &app.id);
            }
        }
    }

    fn check_data(&mut self, app: &App, history: &mut History, cluster: &Simulation, view: &View) {
        if app.kind != Kind::Volume {
            return;
        }
        let (now, prefix) = (cluster.now().wall, app.id.safe_path());
        let own = |all: BTreeSet<String>| {
            BTreeSet::from_iter(all.into_iter().filter(|id| id.starts_with(&prefix)))
        };
        let has_expired =
            history.removed_at.is_some_and(|at| at.seconds_until(now) >= RETENTION_SECONDS - 0.1);
        if has_expired && app.has(Feature::Retention) {
            history.with_data.clear();
        }
        let exists = view.state.apps.contains_key(&app.id);
        history.removed_at = (!exists).then(|| history.removed_at.unwrap_or(now));
        history.with_data.retain(|id| !self.wiped.contains(id));
        let volumes = own(cluster.volumes());
        if !volumes.is_superset(&history.with_data) {
            let rule = if exists {
                "a volume of an app is deleted"
            } else {
                "a volume is deleted unasked"
            };
            self.report(rule, &app.id);
            history.with_data.clear();
        }
        let wanted =
            view.state.versions_of(&app.id).serving().map_or(0, |it| it.instances as usize);
        let tasks = Vec::from_iter(cluster.first_tasks(&app.id));
        // Also a task that was told to stop still writes.
        if BTreeSet::from_iter(tasks.iter().map(|(_, it)| it.instance.id.lineage())).len()
            < tasks.len()
        {
            self.report("two copies of a volume run at once", &app.id);
        }
        if !cluster.mounted_volumes().is_disjoint(&self.replaced) {
            self.report("an old copy runs again", &app.id);
        }
        let mut used = BTreeSet::new();
        for (id, task) in tasks.iter().filter(|(id, it)| {
            history.routed.contains(*id)
                || !it.instance.is_hidden() && !cluster.killed.contains(*id)
        }) {
            let own = BTreeSet::from_iter(
                task.instance.all_volumes().map(|it| it.persistence_id.clone()),
            );
            let is_other_copy = |it: &&String| {
                lineage(it) == task.instance.id.lineage()
                    && !own.contains(*it)
                    && history.routed.contains(*id)
            };
            self.replaced.extend(history.with_data.iter().filter(is_other_copy).cloned());
            used.extend(own);
        }
        // All copies of a volume count as one.
        let lineages = |all: &BTreeSet<String>| {
            BTreeSet::from_iter(all.iter().map(|id| lineage(id).to_owned()))
        };
        if !lineages(&volumes).is_subset(&lineages(&history.volumes))
            && lineages(&history.with_data).len() >= wanted
            && self.wiped.is_empty()
        {
            self.report("an empty volume takes the place of data", &app.id);
        }
        history.volumes = volumes;
        history.with_data.extend(used);
    }

    fn check_service(
        &mut self,
        app: &App,
        history: &mut History,
        cluster: &Simulation,
        view: &View,
    ) {
        let is_live = |id: &String| !cluster.killed.contains(id) && !self.may_end.contains(id);
        let good = cluster
            .first_tasks(&app.id)
            .filter(|(_, it)| Quality::of(&it.definition) == Quality::Good);
        // The stable version must not depend on a canary.
        let canary = view.state.canary(&app.id);
        let good =
            good.filter(|(_, task)| !canary.as_ref().is_some_and(|it| it.has(&task.instance)));
        let serving = good.filter(|(id, _)| {
            is_live(id) && (history.routed.contains(*id) || history.serving.contains_key(*id))
        });
        let serving = serving.map(|(id, task)| (id.clone(), task.agent)).collect();
        let before = std::mem::replace(&mut history.serving, serving);
        let current = view.state.versions_of(&app.id).serving().filter(|it| it.instances > 0);
        let Some(current) = current else { return history.serving.clear() };
        let is_restored = self.restored_at.seconds_until(cluster.now().wall) < 10.0;
        let is_bound = matches!(app.kind, Kind::Volume | Kind::EveryAgent);
        let is_drained =
            |agent: usize| view.state.drained.contains_key(cluster.agents[agent].host.as_str());
        let must_go = |agent: usize| is_bound && is_drained(agent);
        let is_reachable = |agent: &usize| cluster.agents[*agent].reachable;
        let added = history.serving.keys().filter(|id| !before.contains_key(*id)).count();
        for (task, agent) in before.iter().filter(|(id, _)| !history.serving.contains_key(*id)) {
            let host = &cluster.agents[*agent];
            // A scale-down may stop an instance on any host.
            let is_full = before.len() <= view.state.wanted_instances(&current)
                && host.reachable
                && host.attributes.contains_key(obstacle::ALL_TASKS);
            let can_start = !(Quality::of(&current).fits_nowhere() || is_bound && is_full);
            let is_stuck = before.len() + added <= view.state.wanted_instances(&current)
                && host.reachable
                && host.engine_hangs
                && current.needs_image();
            let minimum = minimum(app, &current, view, can_start && !is_stuck);
            let index = cluster.indexes.get(task);
            // An index that is scaled away stays until a lower one has served. An update may then stop that one, too.
            let is_wanted = |it: &String| cluster.indexes.get(it) < Some(&current.instances);
            let had_lower = before.keys().any(|it| is_wanted(it) && !self.may_end.contains(it));
            let minimum = if is_wanted(task) || had_lower { minimum } else { minimum.max(1) };
            // A task that was given up on a silent agent serves again if it returns to its app.
            let returned = history.routed.iter().filter(|id| self.may_end.contains(*id));
            let returned = returned
                .filter(|id| cluster.tasks.contains_key(*id) && !cluster.killed.contains(*id));
            let is_replaced = index.is_some()
                && history
                    .serving
                    .keys()
                    .chain(returned.clone())
                    .any(|it| cluster.indexes.get(it) == index);
            let is_allowed = is_replaced || self.may_end.contains(task) || must_go(*agent);
            if history.serving.len() + returned.count() < minimum && !is_allowed {
                let rule = match () {
                    () if is_restored => "a restore stops an instance",
                    () if is_stuck => "an instance is hidden while its engine hangs",
                    () if !can_start && is_full => {
                        "an instance stops on a host that can start nothing"
                    }
                    () if !can_start => "an instance stops for a release that fits nowhere",
                    () if Quality::of(&current) == Quality::Broken => {
                        "an instance stops for a broken release"
                    }
                    () => "an instance stops before its replacement serves",
                };
                self.report(
                    rule,
                    format!("{task}: {} of {minimum} are left", history.serving.len()),
                );
            }
            if app.kind != Kind::Preemptible
                && !is_drained(*agent)
                && !host.attributes.contains_key(obstacle::ALL_TASKS)
                && history.serving.len() < view.state.wanted_instances(&current)
                && current.cpus <= 1.0
                && !is_restored
                && !matches!(self.step, Some(Step::Kill { scale: true, .. }))
            {
                history.vacated = (!cluster.tasks.contains_key(task))
                    .then_some((*agent, cluster.launches_of(&app.id)));
            }
        }
        // A replaced instance on a silent agent is not brought back when its replacement ends.
        history.serving.retain(|id, agent| {
            is_reachable(agent)
                || history.routed.is_empty() && !is_drained(*agent)
                || history.routed.contains(id)
                || is_recorded(cluster, view, id)
        });
        if !history.serving.is_empty() && history.routed.is_empty() {
            let rule = match history.serving.values().any(is_reachable) {
                true => "the last instances are hidden",
                false => "the last instances are hidden with their silent agents",
            };
            self.report(rule, format!("{:?}", history.serving));
        }
    }

    fn check_room(&mut self, app: &App, history: &mut History, cluster: &Simulation, view: &View) {
        let Some((agent, launches)) = history.vacated else { return };
        let waiting = view.queue_item(&app.id).filter(|it| Quality::of(&it.app) == Quality::Good);
        if waiting.is_none_or(|it| it.app.cpus > 1.0) || cluster.launches_of(&app.id) > launches {
            history.vacated = None;
        } else if cluster.free_resources(agent).milli("cpus") < milli(1.0) as u64
            && app.kind != Kind::Volume
        {
            self.report(
                "another app takes the room of a replacement",
                format!("{} on h{}", app.id, agent + 1),
            );
        }
    }

    fn check_lost_volumes(&mut self, app: &App, view: &View, now: Timestamp) {
        let waiting = view.waiting_in_queue(&app.id, now);
        if waiting.is_some_and(|it| it.reason.contains("the agent does not have them"))
            && view.state.apps.get(&app.id).is_some_and(|it| view.should_serve(it))
            && view.app_problem(&app.id, now).is_none()
        {
            self.report("an app waits for a lost volume, and has no problem", &app.id);
        }
    }

    fn check_uniqueness(&mut self, app: &App, cluster: &Simulation) {
        // A user who stops an instance on a silent agent gives it up.
        let tasks = cluster.first_tasks(&app.id).filter(|(id, _)| !self.may_end.contains(*id));
        let tasks: Vec<&Task> = tasks.map(|(_, task)| task).collect();
        let instances = BTreeSet::from_iter(tasks.iter().map(|task| &task.instance.id));
        if instances.len() < tasks.len() || app.kind == Kind::Singleton && tasks.len() > 1 {
            self.report("an instance runs twice", format!("{instances:?}"));
        }
        if let Some(id) = &cluster.reused_task_id {
            self.report("a task id is used twice", id);
        }
    }

    fn check_reader(&mut self, cluster: &Simulation) {
        let (state, reader) = (cluster.state(), id(READER));
        for (task, launched) in cluster
            .first_tasks(&reader)
            .filter(|(task, _)| self.readers.insert((*task).clone()))
            .collect::<Vec<_>>()
        {
            let mut owners = state.with_reservation_of(&self.apps[0].id);
            if !owners.any(|owner| owner.host == cluster.agents[launched.agent].host) {
                self.report("an app starts away from the volumes that it mounts", task);
            }
        }
    }

    fn check_commands(&mut self, app: &App, cluster: &Simulation) {
        for (id, task) in cluster.first_tasks(&app.id).filter(|_| app.has(Feature::PreDeploy)) {
            if !self.migrated.contains(&(Some(app.id.clone()), release_number(&task.definition))) {
                self.report("an instance starts before its command has succeeded", id);
            }
        }
        let commands = cluster.tasks_where(|it| {
            it.definition.pre_deploy_of().as_ref() == Some(&app.id)
                && cluster.agents[it.agent].reachable
        });
        if commands.iter().filter(|id| !cluster.killed.contains(*id)).count() > 1 {
            self.report("two commands of an app run at once", format!("{commands:?}"));
        }
    }
}

fn is_recorded(cluster: &Simulation, view: &View, task: &str) -> bool {
    let instance = &cluster.tasks[task].instance;
    view.state.instance(&instance.app, &instance.id).is_some()
}

/// How many instances must serve after the scheduler has stopped one. `can_start`: whether a
/// replacement has a chance.
fn minimum(app: &App, current: &AppDefinition, view: &View, can_start: bool) -> usize {
    let wanted = match app.kind {
        Kind::EveryAgent => {
            view.state.wanted_instances(current).max(current.instances.min(1) as usize)
        }
        _ => view.state.wanted_instances(current),
    };
    let by_strategy = current.upgrade_strategy.min_healthy(wanted);
    match app.kind {
        Kind::Preemptible => 0,
        _ if !can_start => wanted,
        Kind::Plain => by_strategy,
        // In a full cluster, it makes room for its own update.
        Kind::Autoscaled => wanted.min(1),
        _ => by_strategy.min(wanted.saturating_sub(1)),
    }
}
