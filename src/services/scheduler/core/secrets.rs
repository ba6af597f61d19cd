//! The records of secrets, and the instances that have earlier values. The core never sees a value.

use super::changes::{Draft, PlannedChange};
use super::{CommandResult, Core, Now, Op, Output, Refusal, State};
use crate::model::{
    Action, AppDefinition, AppId, Goal, Instance, Release, SecretRecord, SecretSource, Timestamp,
};
use crate::records::SECRETS;
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_sharedmap::SharedMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// For all encrypted values together, without the previous ones.
const MAX_BYTES: usize = 32 << 20;
const MAX_SECRETS: usize = 5000;

pub type SecretRecords = SharedMap<Arc<str>, Arc<SecretRecord>>;

#[derive(Debug, Clone, PartialEq)]
pub struct SecretChange {
    /// The record with which the value was compared. The change is refused if there is another one by now.
    pub before: Option<Arc<SecretRecord>>,
    pub after: SecretRecord,
    pub has_new_value: bool,
}

/// The apps and jobs with a version in use that names a secret.
#[derive(Debug, Default)]
pub struct SecretUsers {
    pub apps: BTreeSet<AppId>,
    pub jobs: BTreeSet<String>,
}

impl Core {
    pub(super) fn change_secret(
        &mut self,
        change: SecretChange,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        self.state.set_secret(&change, now.wall)?;
        self.write_secret(&change.after.name, output);
        Ok(CommandResult::Done)
    }

    pub(super) fn remove_secret(
        &mut self,
        name: &str,
        force: bool,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let record = self.state.secrets.get(name).filter(|record| record.sealed.is_some()).cloned();
        let unknown = || {
            format!(
                "there is no stored secret {name}; one from mesoform_secrets is a file on the masters"
            )
        };
        let record = record.ok_or_else(|| Refusal::NotFound(unknown()))?;
        match self.state.secret_users().remove(name) {
            Some(SecretUsers { apps, jobs }) if !force => {
                let users = Vec::from_iter(apps.iter().map(AppId::to_string).chain(jobs).take(5))
                    .join(", ");
                return Err(Refusal::Conflict(format!(
                    "{users} could start no task without the secret {name}; --force removes it anyway"
                )));
            }
            // The fingerprint shows whether a file of this name has another value.
            Some(_) => self.put_secret(
                SecretRecord { sealed: None, previous: None, ..(*record).clone() },
                output,
            ),
            None => {
                output.ops.push(Op::delete(format!("{SECRETS}{name}")));
                self.state.secrets.remove(name);
            }
        }
        Ok(CommandResult::Done)
    }

    /// Makes `draft` replace the instances of those `apps` that have earlier values of secrets. Returns these secrets.
    pub(super) fn replace_old_secrets<'a>(
        &self,
        apps: impl Iterator<Item = &'a AppId>,
        draft: &mut Draft,
        version: Timestamp,
    ) -> BTreeMap<AppId, Vec<String>> {
        let old = apps.map(|app| (app.clone(), self.state.old_secrets_of(app)));
        let old = BTreeMap::from_iter(old.filter(|(_, names)| !names.is_empty()));
        for app in old.keys() {
            match draft.apps.iter_mut().find(|planned| planned.app == *app) {
                Some(planned) => {
                    if let Some(scaled) =
                        planned.definition.clone().filter(|_| planned.action == Action::Scale)
                    {
                        *planned = PlannedChange::restart(&scaled, version);
                    }
                }
                None => draft
                    .apps
                    .extend(self.state.apps.get(app).map(|it| PlannedChange::restart(it, version))),
            }
        }
        old
    }

    /// An instance that a backup lacks may have values that were set after it.
    pub(super) fn doubt_secrets_of(&mut self, instance: &Instance, output: &mut Output) {
        let app = self.state.launched_from(instance);
        let records = app
            .iter()
            .flat_map(|app| app.secrets.values())
            .filter_map(|it| self.state.secrets.get(it.name().as_str()));
        for record in Vec::from_iter(records.cloned()) {
            self.put_secret(
                SecretRecord {
                    changed_at: Some(instance.staged_at.plus_millis(1)),
                    earlier_period: None,
                    ..(*record).clone()
                },
                output,
            );
        }
    }

    /// Keeps the record that a release has replaced, until that release has ended.
    pub(super) fn keep_replaced_secret(&mut self, change: &SecretChange) {
        let replaced = change.before.as_deref().filter(|_| change.has_new_value);
        let record = self.state.secrets.get_mut(change.after.name.as_str());
        if let Some((replaced, record)) = replaced.zip(record) {
            let first = replaced.before_release.clone().unwrap_or_else(|| replaced.clone().into());
            Arc::make_mut(record).before_release = Some(first);
        }
    }

    /// Forgets the records that `ended` has replaced, unless another release has taken over its values.
    pub(super) fn settle_secrets(&mut self, ended: &Release, output: &mut Output) {
        for record in self.state.brought_by(ended) {
            let is_open = (self.state.deployments().values().filter(|it| it.is_undoable()))
                .any(|it| it.release.brought_secrets().any(|(name, _)| *name == record.name));
            if record.before_release.is_some() && !is_open {
                self.put_secret(SecretRecord { before_release: None, ..(*record).clone() }, output);
            }
        }
    }

    /// Undoes the change that has made `brought`. The apps must have their restored definitions.
    pub(super) fn restore_secret(&mut self, brought: &SecretRecord, now: Now, output: &mut Output) {
        let (name, revision) = (&brought.name, brought.changed_at.unwrap_or_default());
        let uses_it = |app: &AppDefinition| app.secrets.values().any(|it| it.name() == *name);
        let users = Vec::from_iter(self.state.apps.values().filter(|app| uses_it(app)));
        let Some(mut earlier) = brought.before_release.as_deref().cloned() else {
            let is_used = !users.is_empty()
                || self.state.jobs_in_use().any(|job| uses_it(&job.sample_specification()));
            if !is_used {
                output.ops.push(Op::delete(format!("{SECRETS}{name}")));
                self.state.secrets.remove(name.as_str());
            }
            return;
        };
        // The restored apps have never got the value. An app that stays new, or is not in the release, may have.
        let has_rejected_value = |app: &&Arc<AppDefinition>| {
            let is_restored = self.state.locks(&app.id).any(|lock| lock.deployment.is_undo());
            !is_restored && self.state.instances_of(&app.id).any(|it| it.staged_at >= revision)
        };
        if users.iter().any(has_rejected_value) {
            earlier.earlier_period = Some(earlier.changed_at.unwrap_or_default()..revision);
            earlier.changed_at = Some(now.wall);
        }
        self.put_secret(earlier, output);
    }

    fn put_secret(&mut self, record: SecretRecord, output: &mut Output) {
        let name = record.name.clone();
        self.state.secrets.insert(name.as_str().into(), Arc::new(record));
        self.write_secret(&name, output);
    }

    pub(super) fn write_secret(&self, name: &str, output: &mut Output) {
        if let Some(record) = self.state.secrets.get(name) {
            output.put(format!("{SECRETS}{name}"), &**record);
        }
    }
}

impl State {
    /// Changes only this copy of the state.
    pub(super) fn set_secret(
        &mut self,
        change: &SecretChange,
        now: Timestamp,
    ) -> Result<(), Refusal> {
        let SecretChange { before, after, has_new_value } = change;
        if self.secrets.get(after.name.as_str()) != before.as_ref() {
            return Err(Refusal::Conflict(format!(
                "another client has just changed the secret {}; try again",
                after.name
            )));
        }
        let others = self
            .secrets
            .values()
            .filter(|it| it.name != after.name)
            .filter_map(|it| it.sealed.as_ref());
        let (count, bytes) = others
            .chain(&after.sealed)
            .fold((0, 0), |(count, bytes), it| (count + 1, bytes + it.len()));
        if count > MAX_SECRETS || bytes > MAX_BYTES {
            return Err(Refusal::Conflict(format!(
                "the cluster keeps at most {MAX_SECRETS} secrets, with 24 MiB together; remove some"
            )));
        }
        let changed_at =
            if *has_new_value { Some(now) } else { before.as_ref().and_then(|it| it.changed_at) };
        self.secrets.insert(
            after.name.as_str().into(),
            Arc::new(SecretRecord { changed_at, ..after.clone() }),
        );
        Ok(())
    }

    /// The secrets that still have the values which `release` has brought.
    pub(super) fn brought_by(&self, release: &Release) -> Vec<Arc<SecretRecord>> {
        let unchanged = release.brought_secrets().filter_map(|(name, revision)| {
            self.secrets.get(name.as_str()).filter(|record| record.changed_at == Some(*revision))
        });
        unchanged.cloned().collect()
    }

    /// The secrets for a task of `app`. The values of a release that can still be undone reach neither its old versions,
    /// nor jobs and commands, apart from its migrations.
    pub(super) fn secrets_for(&self, app: &AppDefinition) -> SecretRecords {
        let mut records = self.secrets.clone();
        for record in app.secrets.values().filter_map(|it| self.secrets.get(it.name().as_str())) {
            let Some(earlier) = &record.before_release else { continue };
            let is_old = if app.id.is_job_run() {
                app.pre_deploy_of().is_none()
            } else {
                Some(app.config_version()) < record.changed_at
                    && self.locks(&app.id).any(|lock| lock.deployment.is_undoable())
            };
            if is_old {
                records.insert(record.name.as_str().into(), Arc::new(SecretRecord::clone(earlier)));
            }
        }
        records
    }

    pub fn secret_users(&self) -> BTreeMap<String, SecretUsers> {
        let mut users = BTreeMap::<_, SecretUsers>::new();
        for app in self.all_versions().flat_map(|it| it.in_use()).filter(|it| !it.id.is_job_run()) {
            for secret in app.secrets.values() {
                users.entry(secret.name()).or_default().apps.insert(app.id.clone());
            }
        }
        for job in self.jobs_in_use() {
            for secret in job.secrets.values() {
                users.entry(secret.name()).or_default().jobs.insert(job.name.to_string());
            }
        }
        users
    }

    /// A secret with whose new value a release of the app has failed, and no instance has become ready.
    /// `is_failing`: the instances of the newest version fail.
    pub(super) fn doubtful_secret(&self, id: &AppId, is_failing: bool) -> Option<AppProblem> {
        let (newest, history) = (self.apps.get(id)?, self.versions.get(id)?);
        let is_ready = |app: &AppDefinition| self.outcome(app).counts_as_ready();
        let is_doubtful = |record: &&Arc<SecretRecord>| {
            // A restore marks secrets as changed without knowing it.
            let changed_at = record.changed_at.filter(|at| Some(*at) > self.quorum.restored_at);
            let Some(changed_at) = changed_at else { return false };
            let users = || {
                history.values().filter(|it| it.secrets.values().any(|it| it.name() == record.name))
            };
            let tried = || users().filter(|it| it.config_version() >= changed_at);
            let has_failed = is_failing && newest.version >= changed_at
                || tried().any(|it| it.version < newest.version);
            has_failed
                && !tried().any(|it| is_ready(it))
                && users().any(|it| is_ready(it) && record.has_changed_since(it.version))
                && record.earlier_period.is_none()
                && !self.instances_of(id).any(|it| it.was_ready && it.staged_at >= changed_at)
        };
        let mut records =
            newest.secrets.values().filter_map(|it| self.secrets.get(it.name().as_str()));
        let record = records.find(is_doubtful).filter(|_| newest.instances > 0)?;
        Some(AppProblem {
            app: id.to_string(),
            kind: ProblemKind::Secret,
            cause: format!(
                "a release has failed with the new value of the secret {}, and the next start gets that value",
                record.name
            ),
            remedy: Some(format!(
                "if it is wrong, {}; otherwise deploy or restart the app",
                way_back(record)
            )),
            ..AppProblem::default()
        })
    }

    /// The secrets that have changed since the launch of `instance`.
    pub fn old_secrets(&self, instance: &Instance) -> Vec<String> {
        if self.secrets.is_empty() || instance.goal != Goal::Running {
            return Vec::new();
        }
        let has_changed = |name: &String| {
            self.secrets
                .get(name.as_str())
                .is_some_and(|it| it.has_changed_since(instance.staged_at))
        };
        let app = self.launched_from(instance);
        app.iter()
            .flat_map(|app| app.secrets.values())
            .map(SecretSource::name)
            .filter(has_changed)
            .collect()
    }

    /// The same for the instances that have the app's current configuration.
    pub fn old_secrets_of(&self, app: &AppId) -> Vec<String> {
        let config = self
            .apps
            .get(app)
            .filter(|app| !app.secrets.is_empty())
            .map(|app| app.config_version());
        let current = self
            .instances_of(app)
            .take_while(|_| config.is_some())
            .filter(|it| Some(it.config_version) == config);
        Vec::from_iter(BTreeSet::from_iter(current.flat_map(|instance| self.old_secrets(instance))))
    }
}

/// How a user gets the earlier value of a secret.
pub(super) fn way_back(SecretRecord { name, sealed, previous, .. }: &SecretRecord) -> String {
    match (previous, sealed) {
        (Some(_), _) => format!("run `mesoform secret rollback {name}`"),
        (None, Some(_)) => format!("run `mesoform secret set {name}`"),
        (None, None) => "correct its file and run `mesoform up`".to_owned(),
    }
}
