//! Executes Marathon's commands for apps and tasks. Each command is fully validated before it changes the state.

use super::changes::{Draft, PlannedChange, check_scalable};
use super::{Change, CommandResult, Core, KillScope, Now, Output, Refusal};
use crate::model::{Action, AppDefinition, AppId, Goal, Instance, VersionInfo};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Core {
    pub(super) fn create(
        &mut self,
        change: Change,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        if let Some(existing) = self.state.apps.get(&change.app) {
            return Err(Refusal::exists(existing));
        }
        let id = change.app.clone();
        let (partial, may_create) = (false, true);
        let draft = self.plan(vec![change], partial, may_create, now)?;
        let (deployment, _) = self.deploy(draft, force, now, output)?;
        let app = self.state.apps.get(&id).cloned().ok_or(Refusal::NoSuchApp(id))?;
        Ok(CommandResult::Created { app, deployment })
    }

    pub(super) fn update(
        &mut self,
        changes: Vec<Change>,
        partial: bool,
        may_create: bool,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let created = changes.iter().all(|c| !self.state.apps.contains_key(&c.app));
        let draft = self.plan(changes, partial, may_create, now)?;
        let (deployment, version) = match self.scale_during_release(&draft, output) {
            Some(running) => running,
            None => self.deploy(draft, force, now, output)?,
        };
        Ok(CommandResult::Deploying { deployment, version, created })
    }

    pub(super) fn delete(
        &mut self,
        app: &AppId,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        self.existing_app(app)?;
        let removed = PlannedChange { app: app.clone(), definition: None, action: Action::Stop };
        let (deployment, version) =
            self.deploy(Draft::of_apps(vec![removed]), force, now, output)?;
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    pub(super) fn restart(
        &mut self,
        app: &AppId,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let current = self.existing_app(app)?;
        // A restart is the cure for a rollback that fails because of a secret.
        let is_stuck = || {
            self.state.locks(app).all(|it| it.deployment.progress.is_rollback())
                && self.failure_streak(&current).is_some()
        };
        let force = force || self.source.consent.is_own_route && is_stuck();
        let draft = Draft::of_apps(vec![PlannedChange::restart(&current, self.next_version(now))]);
        let (deployment, version) = self.deploy(draft, force, now, output)?;
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    pub(super) fn kill(
        &mut self,
        scope: &KillScope,
        scale: bool,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let found = self.instances_in(scope)?;
        if !scale {
            for instance in &found {
                self.kill_on_request(instance, Goal::Replaced, now, output);
            }
            return Ok(CommandResult::Killing(found));
        }
        // Skip instances that are already being killed: their replacements keep running.
        let found: Vec<_> = found.into_iter().filter(|i| i.goal == Goal::Running).collect();
        found
            .iter()
            .filter_map(|it| self.state.apps.get(&it.app))
            .try_for_each(|app| check_scalable(app))?;
        let planned = self.plan_scale_down(&found, now);
        let draft = Draft::of_apps(planned);
        let (deployment, version) = self.deploy(draft, force, now, output)?;
        for instance in &found {
            self.kill_on_request(instance, Goal::Decommissioned, now, output);
        }
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    /// The instances in `scope` that have tasks, except for those that are being killed without a
    /// replacement on an agent that answers.
    fn instances_in(&self, scope: &KillScope) -> Result<Vec<Arc<Instance>>, Refusal> {
        let all = self.all_instances_in(scope)?.into_iter();
        Ok(all
            .filter(|it| (it.is_active() || it.unreachable_since.is_some()) && !it.is_stopped())
            .collect())
    }

    /// Plans to scale down each app by the number of its instances in `instances`.
    fn plan_scale_down(&self, instances: &[Arc<Instance>], now: Now) -> Vec<PlannedChange> {
        let mut counts: BTreeMap<&AppId, u32> = BTreeMap::new();
        for instance in instances {
            *counts.entry(&instance.app).or_default() += 1;
        }
        let version = self.next_version(now);
        let scaled = |(id, count): (&AppId, u32)| {
            let app = self.state.apps.get(id)?;
            let version_info = VersionInfo { last_scaling_at: version, ..app.version_info };
            let instances = app.instances.saturating_sub(count);
            let definition = AppDefinition { instances, version, version_info, ..(**app).clone() };
            let definition = Some(Arc::new(definition));
            Some(PlannedChange { app: id.clone(), definition, action: Action::Scale })
        };
        counts.into_iter().filter_map(scaled).collect()
    }
}
