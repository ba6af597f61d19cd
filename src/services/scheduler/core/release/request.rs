//! Plans and accepts the request of `mesoform app deploy`: complete definitions of apps, groups and jobs, with secrets
//! and removals.

use super::admit::{Plan, check_size};
use super::queue::Verdict;
use crate::core::changes::Draft;
use crate::core::groups::Edits;
use crate::core::{
    CommandResult, Core, DeployMode, Event, JobPlan, Now, Output, Refusal, SecretChange,
};
use crate::model::job::{JobDefinition, JobRequest};
use crate::model::{
    Action, AppDefinition, AppId, Before, Deployment, GroupId, GroupUpdate, JobUpdate, Release,
    Timestamp,
};
use mesoform_api::deploy::Action as JobChange;
use mesoform_api::releases::{OnFailure, ReleaseSource, Turn};
use mesoform_api::risks::Risk;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

/// No app is defined twice, and no group contains another one.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Definitions {
    pub apps: Vec<AppDefinition>,
    pub groups: Vec<GroupUpdate>,
    /// One app gets a canary with this share of the requests.
    pub canary_percent: Option<u8>,
    /// They are earlier versions.
    pub is_return: bool,
    /// If several apps change, one of these gets the canary.
    pub canary_apps: BTreeSet<AppId>,
    pub scope: Scope,
    /// `None`: the safeguards decide.
    pub on_failure: Option<OnFailure>,
    pub commit: Option<String>,
    /// The revision of `project` from which it was translated.
    pub base: Option<String>,
    /// The versions of the releases that it undoes, as the rollback of a group.
    pub undoes: Option<Vec<Timestamp>>,
    pub jobs: Vec<JobRequest>,
    pub secrets: Vec<SecretChange>,
    /// Those that only the API can see.
    pub risks: Vec<Risk>,
    pub remove_first: Vec<AppId>,
    pub remove_last: Vec<AppId>,
    pub project: Option<mesoform_api::projects::Project>,
}

/// What a request defines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Scope {
    /// Only apps and groups. It takes over the jobs of the releases that it replaces.
    #[default]
    Apps,
    /// Also jobs, secrets and removals.
    Release,
}

/// What a request does if running deployments lock its apps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnConflict {
    Refuse,
    /// It waits for running releases, and replaces failed ones. The ticket keeps its place among the waiting ones.
    Wait {
        ticket: Option<Timestamp>,
    },
    Replace,
}

/// How far a request goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Compare the definitions with the cluster, without a look at running releases.
    Validate,
    /// Make all checks, and change nothing.
    Plan,
    Apply,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct DeployResult {
    /// `None` for a dry run, and if nothing changes.
    pub deployment: Option<String>,
    /// The apps that are defined or removed, by id.
    pub apps: Vec<AppChange>,
    /// The groups that are created or removed, or whose dependencies change
    /// ([`Action::Restart`]).
    pub groups: BTreeMap<GroupId, Action>,
    /// The running deployments that change some of the same apps.
    pub locked_by: BTreeSet<String>,
    /// The failing apps that keep their configuration, and are launched again without a delay.
    pub retried: Vec<AppId>,
    pub canary: Option<AppId>,
    /// The apps that get new instances since these secrets have changed.
    pub old_secrets: BTreeMap<AppId, Vec<String>>,
    /// The runs of the commands before the release, by app. Their ids are final only after a deployment.
    pub commands: BTreeMap<AppId, AppId>,
    pub warnings: Vec<String>,
    pub risks: Vec<Risk>,
    pub jobs: Vec<JobPlan>,
    pub removed_last: Vec<AppId>,
    /// The other apps that wait for the promotion of the canary.
    pub after_canary: BTreeSet<AppId>,
    /// The running deployment that already has these definitions.
    pub attached_to: Option<String>,
    pub waits: Option<Turn>,
    /// Whether the scheduler undoes the release if it fails.
    pub is_all_or_nothing: bool,
    /// The project has changed since the revision in `base`.
    pub is_outdated: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub struct AppChange {
    pub app: AppId,
    /// `None`: the app stays as it is.
    pub action: Option<Action>,
    pub before: Option<Arc<AppDefinition>>,
    pub after: Option<Arc<AppDefinition>>,
}

/// A request while it is planned.
struct Request {
    draft: Draft,
    /// The apps that it defines or removes, changed or not.
    named: BTreeSet<AppId>,
    groups: Vec<GroupId>,
    renews_canary: bool,
    result: DeployResult,
}

impl Core {
    pub(in crate::core) fn deploy_definitions(
        &mut self,
        definitions: Definitions,
        on_conflict: OnConflict,
        stage: Stage,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        // The plan must see the new secrets, but only an accepted release keeps them.
        let (before, secrets) = (self.state.secrets.clone(), definitions.secrets.clone());
        let project = definitions.project.clone();
        let result = secrets.iter().try_for_each(|change| self.state.set_secret(change, now.wall));
        let result =
            result.and_then(|()| self.release(definitions, on_conflict, stage, now, output));
        match &result {
            Ok(accepted) if stage == Stage::Apply => {
                for change in &secrets {
                    if accepted.is_all_or_nothing && accepted.attached_to.is_none() {
                        self.keep_replaced_secret(change);
                    }
                    self.write_secret(&change.after.name, output);
                }
                project.into_iter().for_each(|project| self.store_project(project, output));
                output.atomic_ops = output.ops.len();
            }
            _ => self.state.secrets = before,
        }
        result.map(|result| CommandResult::Deployed(Box::new(result)))
    }

    fn release(
        &mut self,
        mut definitions: Definitions,
        on_conflict: OnConflict,
        stage: Stage,
        now: Now,
        output: &mut Output,
    ) -> Result<DeployResult, Refusal> {
        let mut request = self.draft_request(&mut definitions, now)?;
        if stage == Stage::Validate {
            return Ok(self.described(request, now));
        }
        let Some(replaces) = self.clear_conflicts(&definitions, &mut request, on_conflict, now)
        else {
            return match stage {
                Stage::Apply if request.result.is_outdated => Err(Refusal::Outdated),
                Stage::Apply => Err(Refusal::Locked(Vec::from_iter(request.result.locked_by))),
                _ => Ok(self.described(request, now)),
            };
        };
        let running = self.attach_or_plan_canary(&definitions, &mut request)?;
        let plan = self.admit(&request.draft, now)?;
        request.result.describe(&plan, running.as_ref());
        if stage == Stage::Plan {
            return Ok(self.described(request, now));
        }
        self.describe_changes(&mut request, now);
        let result = self.accept(request, plan, running, replaces, now, output)?;
        if let OnConflict::Wait { ticket: Some(ticket) } = on_conflict {
            self.releases.queue.remove(&ticket);
        }
        Ok(result)
    }

    /// Whether the request may replace the deployments that lock its apps. `None` if it cannot go on; its result says why.
    fn clear_conflicts(
        &mut self,
        definitions: &Definitions,
        Request { draft, named, result, renews_canary, .. }: &mut Request,
        on_conflict: OnConflict,
        now: Now,
    ) -> Option<bool> {
        result.locked_by = self.conflicting_deployments(&draft.apps);
        let replaces = match on_conflict {
            // Only a new value of a secret changes the waiting canary, so that is no other version.
            _ if *renews_canary => true,
            OnConflict::Refuse => false,
            OnConflict::Replace => true,
            OnConflict::Wait { ticket } => match self.find_turn(draft, named, ticket, now) {
                Verdict::Proceed => true,
                Verdict::Locked => return None,
                Verdict::Wait(turn) => {
                    result.waits = Some(turn);
                    return None;
                }
            },
        };
        if let Some((base, project)) = definitions.base.as_ref().zip(definitions.project.as_ref())
            && *base != self.state.project_revision(&project.group)
        {
            result.is_outdated = true;
            return None;
        }
        if replaces && definitions.scope == Scope::Release {
            result.locked_by.clear();
            self.take_over_unfinished(draft, named, self.next_version(now));
        }
        Some(replaces)
    }

    fn described(&self, mut request: Request, now: Now) -> DeployResult {
        self.describe_changes(&mut request, now);
        request.result
    }

    /// Takes the apps, groups and jobs out of `definitions`, and compares them with the cluster.
    fn draft_request(&self, definitions: &mut Definitions, now: Now) -> Result<Request, Refusal> {
        let (version, mut edits) = (self.next_version(now), Edits::default());
        let first_job = definitions.apps.len() + definitions.groups.len();
        let groups = Vec::from_iter(definitions.groups.iter().map(|group| group.id.clone()));
        for (group, id) in take(&mut definitions.groups).into_iter().zip(&groups) {
            self.update_group(group, version, &mut edits);
            self.bump_version(id, version, &mut edits);
        }
        definitions.remove_first.retain(|app| self.state.apps.contains_key(app));
        edits.apps.extend(definitions.remove_first.iter().map(|app| (app.clone(), None)));
        // After the groups, which remove the apps that they do not list.
        edits
            .apps
            .extend(take(&mut definitions.apps).into_iter().map(|app| (app.id.clone(), Some(app))));
        for app in edits.apps.values_mut().flatten().filter(|_| definitions.is_return) {
            self.state.mark_as_earlier(app);
        }
        let named = BTreeSet::from_iter(edits.apps.keys().cloned());
        let mut warnings: Vec<String> =
            edits.apps.values().flatten().filter_map(|app| self.state.ignored_count(app)).collect();
        let mut draft = Draft {
            changes_groups: !groups.is_empty(),
            is_return: definitions.is_return,
            removes_first: !definitions.remove_first.is_empty(),
            on_failure: definitions.on_failure.or(Some(self.state.default_on_failure())),
            undoes: definitions.undoes.clone(),
            ..self.group_draft(edits, now)?
        };
        let has_canary = |app: &&AppId| self.state.awaited_canary(app).is_some();
        let is_release = definitions.scope == Scope::Release;
        let keeps_canary =
            is_release && definitions.canary_percent.is_some() && draft.apps.is_empty();
        let renewed = named.iter().filter(|app| keeps_canary || !has_canary(app));
        let old_secrets = self.replace_old_secrets(renewed, &mut draft, version);
        let renews_canary = keeps_canary && old_secrets.keys().any(|app| has_canary(&app));
        let (jobs, updates) = self.draft_jobs(
            take(&mut definitions.jobs),
            first_job,
            &mut draft,
            &mut warnings,
            now,
        )?;
        draft.risks.append(&mut definitions.risks);
        if is_release && !definitions.is_return {
            warnings.extend(self.state.omitted_jobs(&named, &jobs));
        }
        let related = BTreeSet::from_iter(named.iter().chain(&definitions.remove_last).cloned());
        draft.risks.extend(
            updates.iter().filter_map(|it| self.state.risk_of_taking(&it.after.name, &related)),
        );
        let removed = definitions.remove_last.iter().filter(|app| !named.contains(*app));
        draft.release = is_release.then(|| Release {
            apps: named.clone(),
            jobs: updates,
            removals: removed
                .filter_map(|app| Some((app.clone(), self.state.apps.get(app)?.config_version())))
                .collect(),
            before: Some(self.replaced_by(definitions, now)),
            source: ReleaseSource { commit: definitions.commit.clone(), author: None },
            ..Release::default()
        });
        let result = DeployResult { old_secrets, warnings, jobs, ..DeployResult::default() };
        Ok(Request { draft, named, groups, renews_canary, result })
    }

    /// The record and the secrets that the request replaces.
    fn replaced_by(&self, definitions: &Definitions, now: Now) -> Before {
        let project = definitions
            .project
            .as_ref()
            .and_then(|new| self.state.project(&new.group).filter(|old| ***old != *new).cloned());
        let brought = definitions.secrets.iter().filter(|change| change.has_new_value);
        let secrets = brought.map(|change| (change.after.name.clone(), now.wall)).collect();
        Before { project, secrets, ..Before::default() }
    }

    /// The plans of all jobs, and the updates of those that change. `first` is the position of the first in the request.
    fn draft_jobs(
        &self,
        mut requests: Vec<JobRequest>,
        first: usize,
        draft: &mut Draft,
        warnings: &mut Vec<String>,
        now: Now,
    ) -> Result<(Vec<JobPlan>, Vec<JobUpdate>), Refusal> {
        let mut paused = BTreeSet::new();
        for job in requests
            .iter_mut()
            .map(|it| &mut it.definition)
            .filter(|it| self.state.stays_disabled(it))
        {
            job.disabled = true;
            warnings.push(format!(
                "the job {0} stays disabled until `mesoform job enable {0}`",
                job.name
            ));
            paused.insert(job.name.clone());
        }
        let jobs = self.plan_jobs(requests, first, DeployMode::Declare, now)?;
        draft.risks.extend(jobs.risks);
        // An update leaves `disabled` alone if neither of its definitions has it.
        let as_in_file = |job: Arc<JobDefinition>| match paused.contains(&job.name) {
            true => Arc::new(JobDefinition { disabled: false, ..JobDefinition::clone(&job) }),
            false => job,
        };
        let changed =
            jobs.plans.iter().zip(jobs.jobs).filter(|(plan, _)| plan.change != JobChange::None);
        let updates = Vec::from_iter(changed.map(|(plan, job)| JobUpdate {
            before: plan.before.clone().map(as_in_file),
            after: as_in_file(job.definition),
            counters: job.state.counters,
            is_rollback: false,
        }));
        Ok((jobs.plans, updates))
    }

    /// If a running deployment already has the apps of the request, returns it with the jobs and the share of the request.
    fn attach_or_plan_canary(
        &self,
        definitions: &Definitions,
        Request { draft, named, result, .. }: &mut Request,
    ) -> Result<Option<Deployment>, Refusal> {
        let changed = draft.changed_apps();
        let waiting = named
            .iter()
            .filter(|app| !changed.contains(app))
            .find_map(|app| self.state.awaited_canary(app));
        let mut running = match (definitions.canary_percent, waiting) {
            // Success would say that the canary's version is released.
            (None, Some(canary)) => return Err(Refusal::undecided_canary(&canary.candidate.id)),
            (Some(percent), Some(canary)) if changed.is_empty() => {
                let mut running = Deployment::clone(&canary.deployment);
                running.progress.change_share(percent);
                result.canary = Some(canary.candidate.id.clone());
                running
            }
            (Some(percent), _) => {
                self.plan_canary(draft, percent, &definitions.canary_apps)?;
                result.canary = draft.canary.clone().map(|(app, _)| app);
                return Ok(None);
            }
            (None, None) => {
                let all =
                    named.iter().flat_map(|app| self.state.locks(app)).map(|lock| lock.deployment);
                match all.max_by_key(|it| (!it.progress.commands().is_empty(), it.version)) {
                    Some(running) if changed.is_empty() && definitions.scope == Scope::Release => {
                        Deployment::clone(running)
                    }
                    _ => return Ok(None),
                }
            }
        };
        if let Some(new) = draft.release.clone() {
            running.release.jobs.retain(|it| !result.has_job(it));
            running.release.jobs.extend(new.jobs);
            running.release.apps.extend(new.apps);
            running.release.removals.extend(new.removals);
            check_size(&running)?;
        }
        Ok(Some(running))
    }

    fn describe_changes(&self, Request { draft, named, result, .. }: &mut Request, now: Now) {
        let planned = BTreeMap::from_iter(draft.apps.iter().map(|it| (&it.app, it)));
        let change = |app: &AppId| {
            let (before, planned) = (self.state.apps.get(app).cloned(), planned.get(app));
            let after = planned.map_or(before.clone(), |it| it.definition.clone());
            AppChange { app: app.clone(), action: planned.map(|it| it.action), before, after }
        };
        result.apps = named.iter().map(change).collect();
        result.retried = self.failing(result.apps.iter(), now);
        result.groups.extend(draft.groups.iter().filter_map(|(id, after)| {
            let action = match (self.state.groups.get(id), after) {
                (None, Some(_)) => Action::Start,
                (Some(_), None) => Action::Stop,
                (Some(old), Some(new)) if old.dependencies != new.dependencies => Action::Restart,
                _ => return None,
            };
            Some((id.clone(), action))
        }));
    }

    fn accept(
        &mut self,
        request: Request,
        plan: Plan,
        running: Option<Deployment>,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<DeployResult, Refusal> {
        let Request { draft, groups, mut result, .. } = request;
        let (release, version) = (plan.deployment.release.clone(), plan.deployment.version);
        let changes_apps = !draft.apps.is_empty();
        if changes_apps || !draft.groups.is_empty() {
            result.deployment = Some(self.begin_deployment(draft, plan, force, now, output)?.0);
            for group in groups {
                self.events.add(now, Event::Group { group, version });
            }
        } else {
            self.take_risks(&plan.risks, now)?;
        }
        // The latest request for a job counts, whichever release ends last.
        for other in self.state.deployments().clone().values() {
            if result.deployment.as_ref() != Some(&other.id)
                && other.release.jobs.iter().any(|it| result.has_job(it))
            {
                let mut other = Deployment::clone(other);
                other.release.jobs.retain(|it| !result.has_job(it));
                self.update_deployment(other, output);
            }
        }
        match running {
            Some(running) => {
                if result.canary.is_some() {
                    result.deployment = Some(running.id.clone());
                }
                self.update_deployment(running, output);
            }
            None if changes_apps => {}
            None => self.take_last_step(&release, version, now, output),
        }
        for app in &result.retried {
            self.forget_final_failure(app, output);
            self.backoffs.reset(app);
            self.end_failure_streak(app);
            self.launch_queue.remove(app);
            self.dirty.insert(app.clone());
        }
        Ok(result)
    }

    /// The apps that suffer from failures of the configuration that they have after the change.
    fn failing<'a>(&self, changes: impl Iterator<Item = &'a AppChange>, now: Now) -> Vec<AppId> {
        let view = self.view(now);
        let failing = changes.filter_map(|change| change.after.as_ref()).filter(|app| {
            self.state.has_failed_for_good(app)
                || self.failure_streak(app).is_some()
                    && (self.backoffs.delayed_until(app, now).is_some()
                        || view.app_problem(&app.id, now.wall).is_some())
        });
        failing.map(|app| app.id.clone()).collect()
    }
}

impl DeployResult {
    fn has_job(&self, update: &JobUpdate) -> bool {
        self.jobs.iter().any(|plan| plan.after.name == update.after.name)
    }

    fn describe(&mut self, plan: &Plan, running: Option<&Deployment>) {
        let deployment @ Deployment { progress, targets, .. } = running.unwrap_or(&plan.deployment);
        self.is_all_or_nothing = deployment.is_undoable();
        self.attached_to = running.map(|it| it.id.clone());
        self.commands.extend(progress.commands().iter().map(|it| (it.app.clone(), it.run.clone())));
        let held = targets
            .iter()
            .filter(|it| progress.awaits_promotion(it.step_number) && !progress.is_canary(&it.app));
        self.after_canary.extend(held.map(|it| it.app.clone()));
        self.risks.clone_from(&plan.risks);
        self.warnings.extend(plan.warnings.iter().cloned());
        let release = &plan.deployment.release;
        self.removed_last.extend(release.removals.keys().cloned());
        self.jobs.extend(release.jobs.iter().filter(|it| it.is_rollback).map(|it| JobPlan {
            change: JobChange::Update,
            before: it.before.clone(),
            after: it.after.clone(),
            runs_at_once: false,
            announcement: None,
        }));
    }
}
