use super::Jobs;
use crate::model::Action;
use crate::model::{
    AppDefinition, AppId, Deployment, DrainedHost, Goal, Group, GroupId, GroupVersion, Instance,
    InstanceId, OriginalApp, Outcomes, Rollback, Target, TaskFailure, TaskId, Timestamp,
};
use mesoform_sharedmap::{SharedMap, SharedSet};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// All instances of an app.
pub type Instances = SharedMap<InstanceId, Arc<Instance>>;
/// The versions of an app, including the current one. A deleted app keeps only the versions that a deployment or a
/// group version still refers to.
pub type History = BTreeMap<Timestamp, Arc<AppDefinition>>;

/// The state that is stored in the quorum (the key-value store). Clones are cheap, and the cost of a
/// lookup does not depend on the number of apps.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct State {
    /// The quorum that the records were loaded from. A restore changes its id.
    pub quorum_id: u64,
    pub quorum: crate::model::QuorumRecord,
    pub framework_id: Option<String>,
    /// Even without `mesoform_expose`. False in a cluster that an earlier version has set up.
    pub enforces_privacy: bool,
    /// The newest definitions of apps and pods, which may never have run. [`Self::versions_of`] says which serve.
    pub apps: SharedMap<AppId, Arc<AppDefinition>>,
    pub versions: SharedMap<AppId, Arc<History>>,
    pub outcomes: SharedMap<AppId, Arc<Outcomes>>,
    pub jobs: Jobs,
    /// Runs of jobs that have not ended.
    pub runs: SharedMap<AppId, Arc<AppDefinition>>,
    /// The instances that have tasks. Apps without instances have no entry. Instances of deleted
    /// apps remain until they are killed.
    pub instances: SharedMap<AppId, Instances>,
    /// The instances that have only their reservation.
    pub stopped: SharedMap<AppId, Instances>,
    deployments: SharedMap<Arc<str>, Arc<Deployment>>,
    /// The ids of the deployments that change each app, with the app's index in their targets. Such
    /// an app is locked: other deployments can only change it by force.
    locks: SharedMap<AppId, Arc<BTreeMap<Arc<str>, usize>>>,
    /// Groups that a request created or changed explicitly. Other groups exist only through the paths of their members.
    pub groups: SharedMap<GroupId, Arc<Group>>,
    /// Older versions of the root group.
    pub group_versions: BTreeMap<Timestamp, Arc<GroupVersion>>,
    pub failures: SharedMap<AppId, Arc<TaskFailure>>,
    pub failure_streaks: SharedMap<AppId, crate::model::FailureStreak>,
    /// The latest releases that have failed or missed their deadline, by their version.
    pub rollbacks: Arc<BTreeMap<Timestamp, Rollback>>,
    /// The number of matching agents, for each app that runs on all of them. It is not stored.
    pub wanted_hosts: SharedMap<AppId, usize>,
    /// By the instance whose volumes are read or replaced. They are not stored.
    pub transfers: SharedMap<InstanceId, super::Transfer>,
    /// Instances from a backup whose volumes were replaced after it, by a copy that no connected agent has. It is not stored.
    pub with_absent_successor: SharedSet<InstanceId>,
    pub scaling: SharedMap<AppId, Arc<crate::model::ScalingRecord>>,
    /// Drained hosts by name.
    pub drained: SharedMap<Arc<str>, Arc<DrainedHost>>,
    /// By `REPOSITORY:TAG`.
    pub images: SharedMap<Arc<str>, Arc<mesoform_api::images::StoredImage>>,
    pub secrets: super::SecretRecords,
    /// The releases that have succeeded, by their version.
    pub past_releases: SharedMap<Timestamp, Arc<crate::model::Release>>,
    pub commands: SharedMap<Arc<str>, Arc<crate::model::CommandRecord>>,
    pub safeguards: bool,
    pub lost_routes: super::route_holders::LostRoutes,
    pub services: SharedMap<AppId, Arc<crate::model::ServiceRecord>>,
    /// By the id of their group.
    pub projects: SharedMap<Arc<str>, Arc<mesoform_api::projects::Project>>,
}

/// A deployment that locks an app.
#[derive(Debug, Clone, Copy)]
pub struct Lock<'a> {
    pub deployment: &'a Arc<Deployment>,
    pub target: &'a Target,
    /// The app before the deployment.
    pub original: Option<&'a OriginalApp>,
}

impl Lock<'_> {
    /// Whether the deployment has not reached the app yet, since the app waits for its dependencies.
    pub fn waits_for_dependencies(&self) -> bool {
        self.target.step_number > self.deployment.progress.step()
    }

    /// Whether a command before the release, of this step or an earlier one, has not succeeded yet. A removal waits for all.
    pub fn waits_for_command(&self) -> bool {
        let is_removal = self.target.action == Action::Stop && self.target.step_number == 0;
        self.deployment
            .progress
            .commands()
            .iter()
            .any(|command| is_removal || command.step <= self.target.step_number)
    }

    pub fn waits_for_promotion(&self) -> bool {
        self.deployment.progress.awaits_promotion(self.target.step_number)
    }

    /// Whether the app keeps its old version for now.
    pub fn is_held(&self) -> bool {
        self.waits_for_dependencies() || self.waits_for_command() || self.waits_for_promotion()
    }
}

impl State {
    /// A state with only these apps and groups.
    pub fn with(
        apps: impl IntoIterator<Item = Arc<AppDefinition>>,
        groups: impl IntoIterator<Item = Group>,
    ) -> Self {
        let apps = apps.into_iter().map(|app| (app.id.clone(), app)).collect();
        let groups = groups.into_iter().map(|group| (group.id.clone(), Arc::new(group))).collect();
        Self { apps, groups, ..Self::default() }
    }

    /// Apps that are defined or have instances.
    pub fn all_apps(&self) -> BTreeSet<AppId> {
        let with_instances = self.instances.keys().filter(|id| !id.is_job_run());
        self.apps.keys().chain(with_instances).cloned().collect()
    }

    /// The current specification of an app, a pod or a run.
    pub fn definition(&self, id: &AppId) -> Option<&Arc<AppDefinition>> {
        self.apps.get(id).or_else(|| self.runs.get(id))
    }

    /// The number of instances that `app` should have.
    pub fn wanted_instances(&self, app: &AppDefinition) -> usize {
        let instances = self.autoscaled_successor(app).unwrap_or(app).instances as usize;
        self.wanted_hosts
            .get(&app.id)
            .copied()
            .unwrap_or_else(|| instances.saturating_sub(self.ended_instances(app)))
    }

    /// The instances of all apps and pods.
    pub fn app_instances(&self) -> impl Iterator<Item = &Arc<Instance>> {
        let of_apps = self.instances.iter().filter(|(id, _)| !id.is_job_run());
        of_apps.flat_map(|(_, all)| all.values())
    }

    /// The stopped instances of `app`, in the order of their ids.
    pub fn stopped_of(&self, app: &AppId) -> impl Iterator<Item = &Arc<Instance>> {
        self.stopped.get(app).into_iter().flat_map(|all| all.values())
    }

    /// An instance, whether it has tasks or is stopped.
    pub fn any_instance(&self, app: &AppId, id: &InstanceId) -> Option<&Arc<Instance>> {
        self.instance(app, id).or_else(|| self.stopped.get(app)?.get(id))
    }

    /// The instances of `app` that have a reservation, with or without tasks.
    pub fn with_reservation_of(
        &self,
        app: &AppId,
    ) -> impl Iterator<Item = &Arc<Instance>> + use<'_> {
        let all = [self.instances.get(app), self.stopped.get(app)].into_iter().flatten();
        all.flat_map(|all| all.values()).filter(|instance| instance.reservation.is_some())
    }

    /// All instances that have a reservation.
    pub fn with_reservation(&self) -> Vec<Arc<Instance>> {
        let all = self.instances.values().chain(self.stopped.values()).flat_map(|all| all.values());
        all.filter(|instance| instance.reservation.is_some()).cloned().collect()
    }

    /// The instance of a task that has not ended.
    pub fn instance_of_task(&self, task: &TaskId<'_>) -> Option<&Arc<Instance>> {
        self.instance(&task.app, &task.instance).filter(|instance| {
            instance.incarnation == task.incarnation
                && instance.live_task_state(task.container).is_some()
        })
    }

    /// The instances of `app`, in the order of their ids.
    pub fn instances_of(&self, app: &AppId) -> impl Iterator<Item = &Arc<Instance>> {
        self.instances.get(app).into_iter().flat_map(|all| all.values())
    }

    pub fn instance(&self, app: &AppId, id: &InstanceId) -> Option<&Arc<Instance>> {
        self.instances.get(app)?.get(id)
    }

    pub fn all_instances(&self) -> Vec<Arc<Instance>> {
        self.instances.values().flat_map(|all| all.values().cloned()).collect()
    }

    /// The instances on one host.
    pub fn instances_on(&self, host: &str) -> impl Iterator<Item = &Arc<Instance>> {
        let all = self.instances.values().flat_map(|all| all.values());
        all.filter(move |instance| instance.host == host)
    }

    /// The instances that are being killed.
    pub fn being_killed(&self) -> Vec<InstanceId> {
        let all = self.instances.values().flat_map(|all| all.values());
        all.filter(|i| i.goal != Goal::Running || i.failed_task().is_some())
            .map(|i| i.id.clone())
            .collect()
    }

    /// Stores `instance`, new or changed.
    pub fn put_instance(&mut self, instance: Arc<Instance>) {
        let (target, other) = match instance.stopped_at {
            Some(_) => (&mut self.stopped, &mut self.instances),
            None => (&mut self.instances, &mut self.stopped),
        };
        remove_from(other, &instance.app, &instance.id);
        if let Some(all) = target.get_mut(&instance.app) {
            all.insert(instance.id.clone(), instance);
            return;
        }
        let app = instance.app.clone();
        target.insert(app, Instances::from_iter([(instance.id.clone(), instance)]));
    }

    pub fn remove_instance(&mut self, app: &AppId, id: &InstanceId) {
        remove_from(&mut self.instances, app, id);
        remove_from(&mut self.stopped, app, id);
    }

    /// The current deployments by id.
    pub fn deployments(&self) -> &SharedMap<Arc<str>, Arc<Deployment>> {
        &self.deployments
    }

    /// Stores a new or changed deployment.
    pub fn put_deployment(&mut self, deployment: Arc<Deployment>) {
        let id: Arc<str> = deployment.id.as_str().into();
        if self.deployments.insert(id.clone(), deployment.clone()).is_some() {
            // The locks stay the same. A deployment whose targets change is removed first.
            return;
        }
        for (index, target) in deployment.targets.iter().enumerate() {
            let mut locks = self.locks.get(&target.app).cloned().unwrap_or_default();
            Arc::make_mut(&mut locks).insert(id.clone(), index);
            self.locks.insert(target.app.clone(), locks);
        }
    }

    /// Removes a deployment, and releases its locks.
    pub fn remove_deployment(&mut self, id: &str) -> Option<Arc<Deployment>> {
        let deployment = self.deployments.remove(id)?;
        for target in &deployment.targets {
            let Some(locks) = self.locks.get_mut(&target.app) else { continue };
            Arc::make_mut(locks).remove(id);
            if locks.is_empty() {
                self.locks.remove(&target.app);
            }
        }
        Some(deployment)
    }

    /// The deployments that lock `app`.
    pub fn locks<'a>(&'a self, app: &AppId) -> impl Iterator<Item = Lock<'a>> + use<'a> {
        let locks = self.locks.get(app).into_iter().flat_map(|locks| locks.iter());
        locks.filter_map(move |(id, index)| {
            let deployment = self.deployments.get(id)?;
            let target = deployment.targets.get(*index)?;
            Some(Lock { deployment, target, original: deployment.original(*index) })
        })
    }

    /// The definition that `instance` was launched from, if it is still known.
    pub fn launched_from(&self, instance: &Instance) -> Option<Arc<AppDefinition>> {
        let versions = self.versions.get(&instance.app);
        let launched = versions.and_then(|all| all.get(&instance.version)).cloned();
        let has_same_config =
            |app: &Arc<AppDefinition>| app.config_version() == instance.config_version;
        launched.or_else(|| self.definition(&instance.app).cloned().filter(has_same_config))
    }

    /// Whether the task of `instance` has been ready at some time.
    pub fn has_served(&self, instance: &Instance) -> bool {
        let is_unchecked =
            || self.launched_from(instance).is_none_or(|app| app.health_checks.is_empty());
        instance.was_ready
            || instance.started_at.is_some() && !self.awaits_readiness(instance) && is_unchecked()
    }

    /// The definition of an app before a deployment.
    pub fn definition_of(&self, original: &OriginalApp) -> Option<Arc<AppDefinition>> {
        match original.version {
            Some(version) => self.versions.get(&original.app)?.get(&version).cloned(),
            None => original.definition.clone(),
        }
    }

    /// The apps in `group`, including those in its subgroups.
    pub fn apps_in<'a>(
        &'a self,
        group: &GroupId,
    ) -> impl Iterator<Item = &'a Arc<AppDefinition>> + use<'a> {
        let prefix = group.prefix();
        let apps = self.apps.iter_from(prefix.as_str());
        apps.take_while(move |(id, _)| id.as_str().starts_with(&prefix)).map(|(_, app)| app)
    }

    /// The records of `group` and its subgroups.
    pub fn groups_in<'a>(
        &'a self,
        group: &GroupId,
    ) -> impl Iterator<Item = &'a Arc<Group>> + use<'a> {
        let prefix = group.prefix();
        // The prefix `/` is also the id of the root group, so `below` already includes that group.
        let itself = self.groups.get(group).filter(|_| !group.is_root());
        let below = self.groups.iter_from(prefix.as_str());
        let below = below.take_while(move |(id, _)| id.as_str().starts_with(&prefix));
        itself.into_iter().chain(below.map(|(_, group)| group))
    }

    /// The direct subgroups of `group`.
    pub fn subgroups(&self, group: &GroupId) -> BTreeSet<GroupId> {
        let app_groups = self.apps_in(group).map(|app| GroupId::parent_of_app(&app.id));
        let groups = self.groups_in(group).map(|group| group.id.clone()).chain(app_groups);
        groups.filter_map(|inner| group.child_containing(inner.as_str())).collect()
    }

    /// Whether a group exists: it has a record, or contains an app or a group.
    pub fn has_group(&self, id: &GroupId) -> bool {
        id.is_root() || self.groups_in(id).next().is_some() || self.apps_in(id).next().is_some()
    }

    /// The latest version of anything in `group`.
    pub fn version_of(&self, group: &GroupId) -> Timestamp {
        let apps = self.apps_in(group).map(|app| app.version);
        let groups = self.groups_in(group).map(|group| group.version);
        apps.chain(groups).max().unwrap_or_default()
    }
}

fn remove_from(by_app: &mut SharedMap<AppId, Instances>, app: &AppId, id: &InstanceId) {
    // `get_mut` copies the part of the map that views share, so check first.
    if !by_app.get(app).is_some_and(|all| all.contains_key(id)) {
        return;
    }
    let Some(all) = by_app.get_mut(app) else { return };
    all.remove(id);
    if all.is_empty() {
        by_app.remove(app);
    }
}
