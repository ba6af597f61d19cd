use crate::core::changes::{Draft, PlannedChange, invalid};
use crate::core::{CommandResult, Core, Event, Now, Output, Refusal};
use crate::model::{
    AppDefinition, AppId, Deployment, Goal, Group, GroupId, Instance, OriginalApp, OriginalGroup,
    Target, Timestamp,
};
use crate::records;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum size of all definitions in a deployment's record, in bytes. If the previous
/// definitions are larger, the record refers to their versions in the apps' histories instead.
const MAX_INLINE_BYTES: usize = 256 * 1024;
/// The maximum size of a deployment's record, in bytes. The key-value store accepts 1.5 MiB, and
/// the record grows when it is embedded as a JSON string in the transaction journal.
const MAX_RECORD_BYTES: usize = 1 << 20;
/// Deployments with at most this many apps always fit into a record, so their size is not checked.
const MAX_UNCHECKED_APPS: usize = 1000;

/// How a deployment has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::core) enum End {
    Succeeded,
    Canceled,
}

impl Core {
    /// Starts a deployment: records it together with the new apps and groups. Returns its id and
    /// version. If no app changes, the deployment completes immediately, as in Marathon.
    pub(in crate::core) fn deploy(
        &mut self,
        draft: Draft,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<(String, Timestamp), Refusal> {
        let deployment = self.deployment(&draft, now)?;
        let conflicting = self.conflicting_deployments(&draft.apps);
        if !force && !conflicting.is_empty() {
            return Err(Refusal::Locked(conflicting.into_iter().collect()));
        }
        draft.apps.iter().for_each(|planned| self.record_last_outcome(&planned.app, now, output));
        let (started_id, version) = (deployment.id.clone(), deployment.version);
        self.totals.deployments += 1;
        let stores_group_version =
            draft.changes_groups && !(draft.apps.is_empty() && draft.groups.is_empty());
        if stores_group_version {
            // Store the root group's previous version, if it is not stored yet.
            self.store_group_version(None, output);
        }
        // As in Marathon, only a change of a single app causes an `Event::App`.
        if let [PlannedChange { app, definition, action }] = &draft.apps[..]
            && !draft.changes_groups
            && let Some(app) = definition.as_ref().or_else(|| self.state.apps.get(app))
        {
            let (app, source) = (app.clone(), self.source.clone());
            let event = match app.is_app() {
                true => Event::App { app, source },
                false => Event::Pod { pod: app.id.clone(), action: *action, source },
            };
            self.events.add(now, event);
        }
        if !draft.changes_groups && !draft.apps.is_empty() {
            self.events.add(now, Event::Group { group: GroupId::root(), version });
        }
        let deployment = Arc::new(deployment);
        if draft.apps.is_empty() {
            let deployment = deployment.clone();
            self.events.add(now, Event::DeploymentEnded { deployment, succeeded: true });
        } else {
            output.put_deployment(&deployment);
            self.state.put_deployment(deployment.clone());
            self.events.add(now, Event::DeploymentStep(deployment.clone()));
        }
        self.latest_version = self.latest_version.max(version);
        for PlannedChange { app, definition, .. } in draft.apps {
            match definition {
                Some(definition) => self.store_app(definition, output),
                None => self.remove_app(&app, now, output),
            }
            self.dirty.insert(app);
        }
        self.start_deadlines(&deployment, now);
        self.note_deployment(&deployment, now);
        self.store_groups(draft.groups, output);
        if stores_group_version {
            self.store_group_version(Some(version), output);
        }
        // Cancel the conflicting deployments last: ending a deployment deletes the app versions
        // that nothing else refers to.
        for id in conflicting {
            self.give_way(&id, &deployment, now, output);
        }
        output.atomic_ops = output.ops.len();
        Ok((started_id, version))
    }

    /// Builds the deployment for `draft`.
    pub(in crate::core) fn deployment(
        &mut self,
        draft: &Draft,
        now: Now,
    ) -> Result<Deployment, Refusal> {
        self.check_canaries(draft)?;
        let step_numbers = self.step_numbers(draft)?;
        let version = draft.apps.iter().find_map(|p| p.definition.as_ref().map(|d| d.version));
        let version = version.unwrap_or_else(|| self.next_version(now));
        let current = |planned: &PlannedChange| self.definition_before(&planned.app);
        let bytes: usize = draft.apps.iter().filter_map(current).map(|app| app.size()).sum();
        let original = |planned: &PlannedChange| {
            let (app, before) = (planned.app.clone(), current(planned));
            match before {
                Some(before) if bytes > MAX_INLINE_BYTES => {
                    OriginalApp { app, definition: None, version: Some(before.version) }
                }
                definition => OriginalApp { app, definition, version: None },
            }
        };
        let group = |id: &GroupId| OriginalGroup {
            id: id.clone(),
            group: self.state.groups.get(id).map(|group| (**group).clone()),
        };
        let targets = draft.apps.iter().zip(&step_numbers);
        let target = |(planned, order): (&PlannedChange, &u32)| Target {
            app: planned.app.clone(),
            action: planned.action,
            is_pod: planned
                .definition
                .clone()
                .or_else(|| current(planned))
                .is_some_and(|it| !it.is_app()),
            step_number: *order,
            since: None,
        };
        let mut deployment = Deployment {
            targets: targets.map(target).collect(),
            originals: draft.apps.iter().map(original).collect(),
            groups: draft.groups.keys().map(group).collect(),
            // Step 1 starts immediately, as do deletions, which are in step 0.
            last_started_step: u32::from(step_numbers.iter().any(|order| *order > 0)),
            is_rollback: draft.is_rollback,
            canary_percent: draft.canary_percent,
            commands: self.plan_commands(draft, &step_numbers, version)?,
            inherited: Vec::new(),
            id: self.random.uuid().to_string(),
            version,
        };
        if deployment.may_have_deadline() {
            self.inherit_rollback(&mut deployment, draft);
        }
        if (deployment.targets.len() > MAX_UNCHECKED_APPS || !deployment.inherited.is_empty())
            && records::encode(&deployment).len() > MAX_RECORD_BYTES
        {
            let message = "the change has too many apps; split it";
            return Err(invalid("/", message));
        }
        Ok(deployment)
    }

    /// The definition that an app keeps while it waits for its dependencies or a promotion. If it waits already,
    /// that is not its current one.
    pub(in crate::core) fn definition_before(&self, app: &AppId) -> Option<Arc<AppDefinition>> {
        let effective = self.state.effective_definition(app);
        // A first version whose command has not succeeded must not run while its correction waits.
        if effective.is_none() && self.state.locks(app).any(|lock| lock.waits_for_command()) {
            return None;
        }
        effective.filter(|it| self.is_in_history(it)).or_else(|| self.state.apps.get(app).cloned())
    }

    /// Stores a deployment whose targets have not changed.
    pub(in crate::core) fn update_deployment(
        &mut self,
        deployment: Deployment,
        output: &mut Output,
    ) {
        self.dirty.extend(deployment.targets.iter().map(|target| target.app.clone()));
        output.put_deployment(&deployment);
        self.state.put_deployment(Arc::new(deployment));
    }

    /// The ids of the current deployments that change any of these apps.
    pub(in crate::core) fn conflicting_deployments<'a>(
        &self,
        planned: impl IntoIterator<Item = &'a PlannedChange>,
    ) -> BTreeSet<String> {
        let locks = planned.into_iter().flat_map(|p| self.state.locks(&p.app));
        locks.map(|lock| lock.deployment.id.clone()).collect()
    }

    fn remove_app(&mut self, app: &AppId, now: Now, output: &mut Output) {
        output.delete_app(app);
        if let Some(before) = self.state.apps.remove(app) {
            self.ports.remove(&before);
            if !self.state.locks(app).any(|lock| lock.waits_for_command()) {
                self.retain_volumes(&before, now, output);
            }
        }
        if self.state.failures.remove(app).is_some() {
            output.delete_failure(app);
        }
        self.failure_streaks.remove(app);
        self.backoffs.reset(app);
        self.prune_versions(app, output);
    }

    fn store_groups(&mut self, groups: BTreeMap<GroupId, Option<Group>>, output: &mut Output) {
        for (id, group) in groups {
            match group {
                Some(group) => {
                    output.put_group(&group);
                    self.state.groups.insert(id, Arc::new(group));
                }
                None => {
                    output.delete_group(&id);
                    self.state.groups.remove(&id);
                }
            }
        }
    }

    pub(in crate::core) fn end_deployment(
        &mut self,
        id: &str,
        end: End,
        now: Now,
        output: &mut Output,
    ) {
        let Some(deployment) = self.state.remove_deployment(id) else { return };
        output.delete_deployment(id);
        self.releases.unfinished_by_deployment.remove(id);
        self.stop_deadlines(&deployment);
        self.stop_commands(&deployment, now, output);
        for target in &deployment.targets {
            if self.state.locks(&target.app).next().is_none() {
                self.releases.unfinished.remove(&target.app);
            }
        }
        // Apps that waited in this deployment can change to their new definitions.
        let waiting = deployment
            .targets
            .iter()
            .filter(|target| target.step_number > deployment.last_started_step);
        self.dirty.extend(waiting.map(|target| target.app.clone()));
        for original in deployment.originals.iter().filter(|o| o.version.is_some()) {
            self.prune_versions(&original.app, output);
        }
        let succeeded = end == End::Succeeded;
        self.note_end_of_deployment(&deployment, succeeded, now);
        self.events.add(now, Event::DeploymentEnded { deployment, succeeded });
    }

    /// Rolls a deployment back by starting a new deployment, or only removes the deployment if
    /// `force` is set.
    pub(in crate::core) fn cancel(
        &mut self,
        id: &str,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let deployment = self.state.deployments().get(id).cloned();
        let deployment = deployment.ok_or_else(|| Refusal::NoSuchDeployment(id.to_owned()))?;
        if force {
            if let Some(target) = deployment.canary_percent.and(deployment.targets.first()) {
                return Err(Refusal::undecided_canary(&target.app));
            }
            if let Some(command) = deployment.commands.first() {
                return Err(Refusal::waits_for_command(&command.app));
            }
            self.end_deployment(id, End::Canceled, now, output);
            return Ok(CommandResult::Done);
        }
        // Clients ask before a rollback removes apps, but they know only those of this deployment.
        let may_remove_inherited = false;
        self.roll_back(&deployment, may_remove_inherited, now, output)
    }

    /// Checks the deployments of the `touched` apps. Ends a deployment if all its apps have reached
    /// their goal, and starts its next step if the current step is complete.
    pub(in crate::core) fn advance_deployments(
        &mut self,
        touched: &BTreeSet<AppId>,
        now: Now,
        output: &mut Output,
    ) {
        let mut deployments = BTreeSet::new();
        for app in touched {
            self.update_fit_check(app, now);
            self.record_outcome(app, now, output);
            deployments.extend(self.record_progress(app));
        }
        for id in deployments {
            let Some(deployment) = self.state.deployments().get(&id).cloned() else { continue };
            if self.advance_commands(&deployment, now, output) {
                continue;
            }
            let Some(unfinished) = self.releases.unfinished_by_deployment.get(&id) else {
                self.end_deployment(&id, End::Succeeded, now, output);
                continue;
            };
            // The steps that have begun, except for deletions (step 0), which do not block later steps.
            let started_steps = (1, None::<AppId>)..(deployment.last_started_step + 1, None);
            let mut apps = unfinished.range(started_steps).filter_map(|(_, app)| app.as_ref());
            if apps.any(|app| self.state.apps.get(app).is_none_or(|it| it.is_awaited())) {
                continue;
            }
            let orders = deployment.targets.iter().map(|target| target.step_number);
            let next = orders.filter(|order| *order > deployment.last_started_step).min();
            let Some(next_step) = next else { continue };
            let next_targets =
                deployment.targets.iter().filter(|target| target.step_number == next_step);
            self.dirty.extend(next_targets.map(|target| target.app.clone()));
            let deployment =
                Arc::new(Deployment { last_started_step: next_step, ..(*deployment).clone() });
            output.put_deployment(&deployment);
            self.state.put_deployment(deployment.clone());
            self.events.add(now, Event::DeploymentStep(deployment));
        }
    }

    /// Records whether `app` has reached its goal. Returns the ids of the
    /// deployments that change it.
    pub(in crate::core) fn record_progress(&mut self, app: &AppId) -> Vec<Arc<str>> {
        let locks = self.state.locks(app);
        let locks: Vec<(Arc<str>, u32)> = locks
            .map(|lock| (lock.deployment.id.as_str().into(), lock.target.step_number))
            .collect();
        if locks.is_empty() {
            return Vec::new();
        }
        let has_reached_goal = self.has_reached_goal(app);
        match has_reached_goal {
            true => self.releases.unfinished.remove(app),
            false => self.releases.unfinished.insert(app.clone(), ()),
        };
        for (id, order) in &locks {
            let unfinished = self.releases.unfinished_by_deployment.entry(id.clone()).or_default();
            let target = (*order, Some(app.clone()));
            match has_reached_goal {
                true => unfinished.remove(&target),
                false => unfinished.insert(target),
            };
            if unfinished.is_empty() {
                self.releases.unfinished_by_deployment.remove(id);
            }
        }
        locks.into_iter().map(|(id, _)| id).collect()
    }

    /// Whether the app has exactly the wanted instances, all with its current configuration, and
    /// those that its latest version has launched are healthy. As in Marathon, scaling does not
    /// depend on the health of the instances that it keeps, and neither does a rollback, unless
    /// their configuration has never worked.
    pub(in crate::core) fn has_reached_goal(&self, app: &AppId) -> bool {
        let reachable =
            || self.state.instances_of(app).filter(|i| !self.is_unreachable_too_long(i));
        let Some(wanted) = self.state.apps.get(app) else { return reachable().next().is_none() };
        if self.state.canary(app).is_some()
            || self.state.locks(app).any(|lock| lock.waits_for_command())
        {
            return false;
        }
        if wanted.runs_on_every_agent() && self.agents.is_none() || self.may_fit_nowhere(wanted) {
            return false;
        }
        if let Some(required) = self.state.required_instances(wanted) {
            return self.has_required_instances(wanted, required);
        }
        let has_worked = self.state.has_worked(wanted);
        let is_kept = |i: &Instance| {
            has_worked
                && i.version != wanted.version
                && i.goal == Goal::Running
                && i.started_at.is_some()
        };
        let is_done = |i: &Instance| {
            i.config_version == wanted.config_version() && (is_kept(i) || self.is_ready(i))
        };
        reachable().count() == self.state.wanted_instances(wanted)
            && reachable().all(|i| is_done(i))
    }
}
