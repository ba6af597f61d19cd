//! The records of secrets, and the instances that have earlier values. The core never sees a value.

use super::changes::{Draft, PlannedChange};
use super::{CommandResult, Core, Now, Op, Output, Refusal, State};
use crate::model::{Action, AppId, Goal, Instance, SecretRecord, SecretSource, Timestamp};
use crate::records::{SECRETS, encode};
use mesoform_sharedmap::SharedMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// For all encrypted values together.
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

/// The definitions that name a secret.
#[derive(Debug, Default)]
pub struct SecretUsers {
    pub apps: Vec<AppId>,
    pub jobs: Vec<String>,
}

impl Core {
    pub(super) fn change_secret(
        &mut self,
        change: SecretChange,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let SecretChange { before, mut after, has_new_value } = change;
        if self.state.secrets.get(after.name.as_str()) != before.as_ref() {
            return Err(Refusal::Conflict(format!(
                "another client has just changed the secret {}; try again",
                after.name
            )));
        }
        let others = self
            .state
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
        after.changed_at =
            if has_new_value { Some(now.wall) } else { before.and_then(|it| it.changed_at) };
        self.put_secret(after, output);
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
            Some(_) => self.put_secret(SecretRecord { sealed: None, ..(*record).clone() }, output),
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
        let old = apps
            .filter(|app| self.state.canary(app).is_none())
            .map(|app| (app.clone(), self.state.old_secrets_of(app)));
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
                    ..(*record).clone()
                },
                output,
            );
        }
    }

    fn put_secret(&mut self, record: SecretRecord, output: &mut Output) {
        output.ops.push(Op::put(format!("{SECRETS}{}", record.name), encode(&record)));
        self.state.secrets.insert(record.name.as_str().into(), Arc::new(record));
    }
}

impl State {
    pub fn secret_users(&self) -> BTreeMap<String, SecretUsers> {
        let mut users = BTreeMap::<_, SecretUsers>::new();
        let names = |secrets: &BTreeMap<String, SecretSource>| {
            BTreeSet::from_iter(secrets.values().map(SecretSource::name))
        };
        for app in self.apps.values() {
            names(&app.secrets)
                .into_iter()
                .for_each(|name| users.entry(name).or_default().apps.push(app.id.clone()));
        }
        for job in self.jobs.all() {
            names(&job.definition.secrets)
                .into_iter()
                .for_each(|name| users.entry(name).or_default().jobs.push(job.name().to_string()));
        }
        users
    }

    /// The secrets that have changed since the launch of `instance`.
    pub fn old_secrets(&self, instance: &Instance) -> Vec<String> {
        if self.secrets.is_empty() || instance.goal != Goal::Running {
            return Vec::new();
        }
        let has_changed = |name: &String| {
            self.secrets
                .get(name.as_str())
                .is_some_and(|it| it.changed_at > Some(instance.staged_at))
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
