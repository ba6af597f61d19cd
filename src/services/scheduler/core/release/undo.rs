//! Undoes a release that is all or nothing: its apps, groups and secrets, and the record of its project. Its jobs and
//! removals have not happened yet.
//!
//! An undo harms no data. It deletes no volume, and leaves a new version alone that may have changed the files in one.

use super::deployments::End;
use super::past::is_at;
use crate::core::changes::{Draft, PlannedChange};
use crate::core::protection::is_stricter;
use crate::core::{CommandResult, Core, Now, Output, Refusal, State};
use crate::model::{
    Action, AppDefinition, AppId, Deployment, FailedTask, OriginalApp, Outcome, Rollback,
    SecretRecord, Timestamp, Undo,
};
use mesoform_api::apps::KeptBecause;
use mesoform_api::releases::{OnFailure, ReleaseSource, UnsentRelease};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Why a release has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub app: AppId,
    /// A sentence that names the app.
    pub reason: String,
}

impl State {
    pub fn default_on_failure(&self) -> OnFailure {
        if self.safeguards { OnFailure::Undo } else { OnFailure::KeepTrying }
    }

    /// The apps for which a release that has failed in its client is recorded. Returns none if the release is not all
    /// or nothing, or while another deployment of these apps runs.
    pub fn apps_of_unsent(&self, release: &UnsentRelease) -> BTreeSet<AppId> {
        let ids = BTreeSet::from_iter(release.ids.iter().filter_map(|id| AppId::parse(id).ok()));
        let is_named = |app: &&AppId| ids.iter().any(|id| is_at(app, id.as_str()));
        let apps = BTreeSet::from_iter(self.apps.keys().filter(is_named).cloned());
        let is_undone = release.on_failure.unwrap_or(self.default_on_failure()) == OnFailure::Undo;
        let is_free = apps.iter().all(|app| self.locks(app).next().is_none());
        if is_undone && is_free { apps } else { BTreeSet::new() }
    }

    /// Whether there is nothing to return to: the request has only new apps, or changes only apps that have never worked.
    fn is_first_deployment(&self, release: &Deployment) -> bool {
        let has_never_worked = |id: &AppId| {
            let mut history = self.versions.get(id).into_iter().flat_map(|all| all.values());
            history.all(|version| self.outcome(version) == Outcome::NeverReady)
        };
        let changed = release.targets.iter().filter(|target| target.action != Action::Start);
        let changed = Vec::from_iter(changed.map(|target| &target.app));
        if changed.is_empty() {
            return release.release.apps.iter().all(has_never_worked);
        }
        changed.into_iter().all(has_never_worked)
    }
}

impl Core {
    /// Makes the deployment of a release remember what an undo or a rollback needs.
    pub(super) fn prepare_undo(&self, draft: &Draft, deployment: &mut Deployment) {
        let Some(on_failure) = draft.on_failure else { return };
        deployment.release.is_all_or_nothing = on_failure == OnFailure::Undo
            && !draft.apps.is_empty()
            && (draft.is_rollback || !self.state.is_first_deployment(deployment));
        if !draft.is_rollback {
            deployment.release.before.get_or_insert_default().is_return = draft.is_return;
            deployment.release.source.author.clone_from(&self.source.author);
        }
    }

    pub(super) fn undo_failed(
        &mut self,
        release: &Deployment,
        failure: Failure,
        now: Now,
        output: &mut Output,
    ) {
        let originals = self.rollback_originals(release, true);
        let kept = self.apps_to_keep(&originals, now);
        let task = self.failed_task(release, &failure.app);
        for created in self.created_apps(release).iter().filter(|it| !kept.contains_key(&it.id)) {
            self.disown_volumes(created, output);
        }
        let result = self.undo(release, &originals, kept, now, output);
        let result = result.map(|undo| Some(Undo { task, ..undo }));
        if result.is_ok() {
            let text = format!("a release is undone, since {}", failure.reason);
            self.note("failure", [&failure.app], &text, Some(release.id.clone()), now);
        }
        self.record_rollback(release, failure, result, now, output);
    }

    /// A user who rolls a running release back gets all its apps back.
    pub(super) fn undo_on_request(
        &mut self,
        release: &Deployment,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        // Clients ask before a rollback removes apps, but they know only those of this deployment.
        let originals = self.rollback_originals(release, false);
        let Undo { deployment, version, .. } =
            self.undo(release, &originals, BTreeMap::new(), now, output)?;
        let deployment = deployment.unwrap_or_default();
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    fn undo(
        &mut self,
        release: &Deployment,
        originals: &[&OriginalApp],
        kept: BTreeMap<AppId, KeptBecause>,
        now: Now,
        output: &mut Output,
    ) -> Result<Undo, Refusal> {
        let (version, secrets) = (self.next_version(now), self.state.brought_by(&release.release));
        let staying = Vec::from_iter(kept.keys().filter_map(|id| self.state.apps.get(id)).cloned());
        let restored = self.plan_undo(release, originals, &kept, version);
        let mut undo = Undo {
            named: originals
                .iter()
                .map(|it| &it.app)
                .chain(&release.release.apps)
                .cloned()
                .collect(),
            restored: restored.iter().map(|it| it.app.clone()).collect(),
            unprotected: self.losing_protection(&restored),
            has_migrated: originals.iter().any(|original| {
                let mut commands = self.state.commands_of(&original.app).map(|it| &it.status);
                commands.any(|it| it.is_migration && it.started_at >= release.version)
            }),
            source: release.release.source.clone(),
            ..Undo::default()
        };
        let rejected = self.rejected_versions(originals, &undo.restored);
        let is_ready = |app: &&Arc<AppDefinition>| kept.get(&app.id) == Some(&KeptBecause::Ready);
        let restarted = staying.iter().filter(is_ready).filter(|app| uses_restored(app, &secrets));
        let restarted = restarted.map(|app| PlannedChange::restart(app, version));
        let draft = Draft {
            apps: restored.into_iter().chain(restarted).collect(),
            groups: release.groups.iter().map(|it| (it.id.clone(), it.group.clone())).collect(),
            is_rollback: true,
            on_failure: Some(OnFailure::Undo),
            // Two apps with the same data must not overlap on the way back either.
            removes_first: release.removes_first(),
            ..Draft::default()
        };
        let force = true;
        let (id, version) = self.deploy(draft, force, now, output)?;
        self.end_deployment(&release.id, End::Canceled, now, output);
        for version in rejected {
            self.store_outcome(&version, Outcome::NeverReady, now.wall, output);
        }
        secrets.iter().for_each(|brought| self.restore_secret(brought, now, output));
        if let Some(project) = release.release.before.as_ref().and_then(|it| it.project.as_ref()) {
            self.store_project(self.state.restored_project(project, &staying), output);
        }
        output.atomic_ops = output.ops.len();
        (undo.deployment, undo.version, undo.kept) = (Some(id), version, kept);
        Ok(undo)
    }

    fn plan_undo(
        &self,
        release: &Deployment,
        originals: &[&OriginalApp],
        kept: &BTreeMap<AppId, KeptBecause>,
        version: Timestamp,
    ) -> Vec<PlannedChange> {
        // An app that was removed first has left its data to a new one.
        let has_successor = release.removes_first()
            && self.created_apps(release).iter().any(|app| kept.contains_key(&app.id));
        let plan = |original: &&OriginalApp| match self.state.definition_of(original) {
            _ if kept.contains_key(&original.app) => None,
            _ if has_successor && !self.state.apps.contains_key(&original.app) => None,
            // An even earlier version may not be able to read the data.
            Some(before)
                if self.state.has_worked(&before) || before.keeps_data_outside_sandbox() =>
            {
                Some(self.plan_restoration(&before, version))
            }
            _ => self.plan_rollback(original, version),
        };
        originals.iter().filter_map(plan).collect()
    }

    /// The apps whose new version may have changed data, and works or may still come to work.
    fn apps_to_keep(&self, originals: &[&OriginalApp], now: Now) -> BTreeMap<AppId, KeptBecause> {
        let view = self.view(now);
        let reason = |original: &OriginalApp| {
            let new =
                self.state.apps.get(&original.app).filter(|it| it.keeps_data_outside_sandbox())?;
            if self.state.definition_of(original).is_some_and(|old| old.same_configuration(new)) {
                return None;
            }
            let mut instances = self.state.instances_of(&new.id);
            let runs = instances
                .any(|it| it.config_version == new.config_version() && it.may_be_running());
            if self.state.has_only_crashed(new, &view, now) {
                None
            } else if self.state.is_proven(new) {
                Some(KeptBecause::Ready)
            } else {
                runs.then_some(KeptBecause::Starting)
            }
        };
        originals.iter().filter_map(|it| Some((it.app.clone(), reason(it)?))).collect()
    }

    fn losing_protection(&self, restored: &[PlannedChange]) -> BTreeSet<AppId> {
        let loses = |old: &&Arc<AppDefinition>| {
            self.state.apps.get(&old.id).is_some_and(|new| is_stricter(new, old, &self.privacy))
        };
        restored
            .iter()
            .flat_map(|it| &it.definition)
            .filter(loses)
            .map(|it| it.id.clone())
            .collect()
    }

    /// The versions that the release has given to the `restored` apps. No rollback may choose one, even if it was ready.
    fn rejected_versions(
        &self,
        originals: &[&OriginalApp],
        restored: &BTreeSet<AppId>,
    ) -> Vec<Arc<AppDefinition>> {
        let mut rejected = Vec::new();
        for original in originals.iter().filter(|it| restored.contains(&it.app)) {
            let Some(before) = self.state.definition_of(original) else { continue };
            let history = self.state.versions.get(&original.app).into_iter();
            let later =
                history.flat_map(|all| all.values()).filter(|it| it.version > before.version);
            rejected.extend(later.cloned());
        }
        rejected
    }

    /// The failed migration, or else the last instance that has ended, or else one that runs and is not ready.
    fn failed_task(&self, release: &Deployment, id: &AppId) -> Option<FailedTask> {
        let app = self.state.apps.get(id)?;
        let of_migration = || {
            let run = &release.progress.failed_command()?.run;
            let record = self.state.commands_of(id).find(|it| it.run == *run)?;
            record.status.task.clone().zip(record.agent_id.clone())
        };
        let ended = || {
            let last = self.failure_streak(app).map(|streak| &streak.last)?;
            Some((last.task_id.clone(), last.slave_id.clone()))
        };
        let running = || {
            let mut current =
                self.state.instances_of(id).filter(|it| it.config_version == app.config_version());
            let instance = current.find(|it| it.is_running() && !self.is_ready(it))?;
            Some((instance.task_id(), instance.agent_id.clone()))
        };
        let (id, agent_id) = of_migration().or_else(ended).or_else(running)?;
        let secrets = app.secrets.values().map(|it| it.name()).collect();
        Some(FailedTask { id, agent_id, secrets, output: None })
    }

    /// Records a release that could only fail, so that a pipeline's rollback does not undo the release before it.
    pub(in crate::core) fn reject_release(
        &mut self,
        named: BTreeSet<AppId>,
        Failure { app, reason }: Failure,
        commit: Option<String>,
        now: Now,
        output: &mut Output,
    ) -> CommandResult {
        let (deployment, version) = (self.random.uuid().to_string(), self.next_version(now));
        self.latest_version = version;
        self.note("failure", [&app], &format!("a release was refused, since {reason}"), None, now);
        let source = ReleaseSource { commit, author: self.source.author.clone() };
        let undo = Some(Undo { version, named, source, ..Undo::default() });
        self.store_rollback(
            Rollback { deployment, version, app, timestamp: now.wall, reason, undo },
            output,
        );
        CommandResult::Done
    }

    pub(in crate::core) fn store_failure_output(
        &mut self,
        version: Timestamp,
        lines: Vec<String>,
        output: &mut Output,
    ) -> CommandResult {
        if let Some(mut rollback) = self.state.rollbacks.get(&version).cloned()
            && let Some(task) = rollback.undo.as_mut().and_then(|undo| undo.task.as_mut())
        {
            task.output = Some(lines);
            self.store_rollback(rollback, output);
        }
        CommandResult::Done
    }
}

/// Whether `app` names one of these secrets that returns to an earlier value.
fn uses_restored(app: &AppDefinition, brought: &[Arc<SecretRecord>]) -> bool {
    let mut restored = brought.iter().filter(|record| record.before_release.is_some());
    restored.any(|record| app.secrets.values().any(|it| it.name() == record.name))
}
