//! Makes several apps and groups match their complete definitions, in one deployment.

use crate::core::groups::Edits;
use crate::core::{CommandResult, Core, Event, Now, Output, Refusal};
use crate::model::{Action, AppDefinition, AppId, Deployment, GroupId, GroupUpdate};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// No app is defined twice, and no group contains another one.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Definitions {
    pub apps: Vec<AppDefinition>,
    pub groups: Vec<GroupUpdate>,
    /// The only app that changes gets a canary with this share of the requests.
    pub canary_percent: Option<u8>,
    /// They are earlier versions.
    pub is_return: bool,
}

#[derive(Debug, Clone, PartialEq)]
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
}

#[derive(Debug, Clone, PartialEq)]
pub struct AppChange {
    pub app: AppId,
    /// `None`: the app stays as it is.
    pub action: Option<Action>,
    pub before: Option<Arc<AppDefinition>>,
    pub after: Option<Arc<AppDefinition>>,
}

impl Core {
    pub(in crate::core) fn deploy_definitions(
        &mut self,
        definitions: Definitions,
        force: bool,
        dry_run: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let version = self.next_version(now);
        let named_groups: Vec<GroupId> = definitions.groups.iter().map(|g| g.id.clone()).collect();
        let mut edits = Edits::default();
        for group in definitions.groups {
            let id = group.id.clone();
            self.update_group(group, version, &mut edits);
            self.bump_version(&id, version, &mut edits);
        }
        // After the groups, which remove the apps that they do not list.
        edits.apps.extend(definitions.apps.into_iter().map(|app| (app.id.clone(), Some(app))));
        for app in edits.apps.values_mut().flatten().filter(|_| definitions.is_return) {
            self.state.mark_as_earlier(app);
        }
        let unchanged = |app: &AppId| {
            let before = self.state.apps.get(app).cloned();
            (
                app.clone(),
                AppChange { app: app.clone(), action: None, after: before.clone(), before },
            )
        };
        let mut apps: BTreeMap<AppId, AppChange> = edits.apps.keys().map(unchanged).collect();
        let warnings =
            edits.apps.values().flatten().filter_map(|app| self.state.ignored_count(app)).collect();
        let mut draft = self.group_draft(edits, now)?;
        draft.changes_groups = !named_groups.is_empty();
        draft.is_return = definitions.is_return;
        let old_secrets = self.replace_old_secrets(apps.keys(), &mut draft, version);
        let running =
            apps.keys().find_map(|app| self.state.canary(app)).filter(|_| draft.apps.is_empty());
        // Success would say that the canary's version is released.
        let is_undecided = |app: &&AppId| {
            self.state.canary(app).is_some() && draft.apps.iter().all(|it| it.app != **app)
        };
        if let Some(app) =
            apps.keys().find(is_undecided).filter(|_| definitions.canary_percent.is_none())
        {
            return Err(Refusal::undecided_canary(app));
        }
        let canary = match (definitions.canary_percent, &running) {
            (None, _) => None,
            (Some(_), Some(running)) => Some(running.candidate.id.clone()),
            (Some(percent), None) => Some(self.plan_canary(&mut draft, percent)?),
        };
        for planned in &draft.apps {
            if let Some(change) = apps.get_mut(&planned.app) {
                (change.action, change.after) = (Some(planned.action), planned.definition.clone());
            }
        }
        let groups = draft.groups.iter().filter_map(|(id, after)| {
            let action = match (self.state.groups.get(id), after) {
                (None, Some(_)) => Action::Start,
                (Some(_), None) => Action::Stop,
                (Some(old), Some(new)) if old.dependencies != new.dependencies => Action::Restart,
                _ => return None,
            };
            Some((id.clone(), action))
        });
        let mut result = DeployResult {
            deployment: None,
            retried: self.failing(apps.values(), now),
            canary,
            old_secrets,
            commands: BTreeMap::new(),
            warnings,
            apps: apps.into_values().collect(),
            groups: groups.collect(),
            locked_by: self.conflicting_deployments(&draft.apps),
        };
        if dry_run {
            // Finds cycles of dependencies.
            result.commands = runs_of(&self.deployment(&draft, now)?);
        } else if !draft.apps.is_empty() || !draft.groups.is_empty() {
            let (deployment, version) = self.deploy(draft, force, now, output)?;
            for group in named_groups {
                self.events.add(now, Event::Group { group, version });
            }
            result.commands = self
                .state
                .deployments()
                .get(deployment.as_str())
                .map(|it| runs_of(it))
                .unwrap_or_default();
            result.deployment = Some(deployment);
        }
        if let Some(running) = running.filter(|_| result.canary.is_some() && !dry_run) {
            let canary_percent = definitions.canary_percent;
            self.update_deployment(
                Deployment { canary_percent, ..(*running.deployment).clone() },
                output,
            );
            result.deployment = Some(running.deployment.id.clone());
        }
        for app in result.retried.iter().filter(|_| !dry_run) {
            self.backoffs.reset(app);
            self.failure_streaks.remove(app);
            self.launch_queue.remove(app);
            self.dirty.insert(app.clone());
        }
        Ok(CommandResult::Deployed(result))
    }

    /// The apps that suffer from failures of the configuration that they have after the change.
    fn failing<'a>(&self, changes: impl Iterator<Item = &'a AppChange>, now: Now) -> Vec<AppId> {
        let view = self.view(now);
        let failing = changes.filter_map(|change| change.after.as_ref()).filter(|app| {
            self.failure_streak(app).is_some()
                && (self.backoffs.delayed_until(app, now).is_some()
                    || view.app_problem(&app.id, now.wall).is_some())
        });
        failing.map(|app| app.id.clone()).collect()
    }
}

fn runs_of(deployment: &Deployment) -> BTreeMap<AppId, AppId> {
    deployment.commands.iter().map(|command| (command.app.clone(), command.run.clone())).collect()
}
