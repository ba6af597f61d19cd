use super::admit::Plan;
use super::step::{self, Step};
use crate::core::changes::{Draft, PlannedChange};
use crate::core::{CommandResult, Core, Event, Now, Output, Refusal};
use crate::model::{AppId, Deployment, Group, GroupId, Release, ScalingPolicy, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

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
        let plan = self.admit(&draft, now)?;
        self.begin_deployment(draft, plan, force, now, output)
    }

    pub(super) fn begin_deployment(
        &mut self,
        draft: Draft,
        plan: Plan,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<(String, Timestamp), Refusal> {
        let Plan { deployment, conflicting, risks, .. } = plan;
        if !force && !conflicting.is_empty() {
            return Err(Refusal::Locked(conflicting.into_iter().collect()));
        }
        self.take_risks(&risks, now)?;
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
            // A suspended app may have been repaired.
            if self.state.apps.get(&app).is_some_and(|it| {
                it.instances == 0
                    && ScalingPolicy::of(it).metric().is_none()
                    && !it.runs_on_every_agent()
            }) {
                self.end_failure_streak(&app);
            }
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
        self.give_up_unknown_migrations(&deployment, now, output);
        output.atomic_ops = output.ops.len();
        Ok((started_id, version))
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
        self.end_failure_streak(app);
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
        self.settle_secrets(&deployment.release, output);
        for target in &deployment.targets {
            if self.state.locks(&target.app).next().is_none() {
                self.releases.unfinished.remove(&target.app);
            }
        }
        // Apps that waited in this deployment can change to their new definitions.
        let progress = &deployment.progress;
        let waiting = deployment.targets.iter().filter(|it| {
            it.step_number > progress.step() || progress.awaits_promotion(it.step_number)
        });
        self.dirty.extend(waiting.map(|target| target.app.clone()));
        // The old versions of these are no longer in charge.
        let all = deployment.targets.iter().filter(|_| deployment.is_undoable());
        self.dirty.extend(all.map(|target| target.app.clone()));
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
            if let Some(target) =
                deployment.targets.iter().find(|it| deployment.progress.is_canary(&it.app))
            {
                return Err(Refusal::undecided_canary(&target.app));
            }
            if let Some(command) = deployment.progress.commands().first() {
                return Err(Refusal::waits_for_command(&command.app));
            }
            // The apps keep their new definitions, so the jobs get theirs.
            let release = Release { removals: BTreeMap::new(), ..self.completed(&deployment) };
            self.end_deployment(id, End::Canceled, now, output);
            self.take_last_step(&release, deployment.version, now, output);
            return Ok(CommandResult::Done);
        }
        if deployment.is_undo() {
            return Err(Refusal::Conflict(
                "this deployment undoes a release that has failed; nothing was changed. Wait for its end"
                    .to_owned(),
            ));
        }
        if deployment.is_undoable() {
            return self.undo_on_request(&deployment, now, output);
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
            let unfinished = self.releases.unfinished_by_deployment.get(&id);
            for step in step::next(&deployment, &self.state, unfinished) {
                self.take_step(&deployment, step, now, output);
            }
        }
    }

    fn take_step(
        &mut self,
        deployment: &Deployment,
        step: Step<'_>,
        now: Now,
        output: &mut Output,
    ) {
        match step {
            Step::Migrate(command) => self.start_migration(command, now, output),
            Step::Undo(failed) => self.undo_from(deployment, failed, now, output),
            Step::Begin(number) => {
                let targets = deployment.targets.iter().filter(|it| it.step_number == number);
                self.dirty.extend(targets.map(|target| target.app.clone()));
                let mut deployment = deployment.clone();
                deployment.progress.begin_step(number);
                output.put_deployment(&deployment);
                let deployment = Arc::new(deployment);
                self.state.put_deployment(deployment.clone());
                self.events.add(now, Event::DeploymentStep(deployment));
            }
            Step::Finish if !self.has_settled(deployment, now) => {}
            Step::Finish => {
                let release = self.completed(deployment);
                self.end_deployment(&deployment.id, End::Succeeded, now, output);
                self.take_last_step(&release, deployment.version, now, output);
            }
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
}
