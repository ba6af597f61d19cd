//! Executes the commands of the API. Each command is fully validated before it changes the state.

use super::changes::{Draft, PlannedChange, check_scalable};
use super::{Change, Command, CommandResult, Core, Effect, KillScope, Now, Output, Refusal};
use crate::model::{Action, AppDefinition, AppId, Goal, Instance, InstanceId, VersionInfo};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Core {
    pub(super) fn handle_command(
        &mut self,
        id: u64,
        command: Command,
        now: Now,
        output: &mut Output,
    ) {
        let summary = super::history::Summary::of(&command);
        let answer = match command {
            Command::Create { change, force } => self.create(*change, force, now, output),
            Command::Update { changes, partial, may_create, force } => {
                self.update(changes, partial, may_create, force, now, output)
            }
            Command::PutPod { pod, is_new, force } => {
                self.put_pod(*pod, is_new, force, now, output)
            }
            Command::Delete { app, force } => self.delete(&app, force, now, output),
            Command::ChangeGroup { change, options } => {
                self.change_group(*change, options, now, output)
            }
            Command::DeleteGroup { group, force } => self.delete_group(&group, force, now, output),
            Command::Deploy { definitions, force, dry_run } => {
                self.deploy_definitions(definitions, force, dry_run, now, output)
            }
            Command::Promote { app } => self.promote(&app, now, output),
            Command::Restart { app, force } => self.restart(&app, force, now, output),
            Command::Kill { scope, scale, force } => self.kill(&scope, scale, force, now, output),
            Command::Wipe { scope } => self.wipe(&scope, now, output),
            Command::DeleteVolumes { instance, force } => {
                self.delete_volumes(&instance, force, output)
            }
            Command::Transfer { instances, step } => {
                self.transfer(&instances, &step, output).map(|()| CommandResult::Done)
            }
            Command::ConfirmRestore => self.confirm_restore(output).map(|()| CommandResult::Done),
            Command::Cancel { deployment, force } => self.cancel(&deployment, force, now, output),
            Command::Job(command) => {
                self.handle_job_command(command, now, output).map(CommandResult::Job)
            }
            Command::ResetDelay { app } => self.reset_delay(app),
            Command::PushDemand { app, value } => self.push_demand(&app, value, now, output),
            Command::PauseAutoscaling { app, paused } => {
                self.pause_autoscaling(&app, paused, now, output)
            }
            Command::TagImage(image) => self.tag_image(*image, now, output),
            Command::RemoveImage { name } => self.remove_image(&name, output),
            Command::ChangeSecret(change) => self.change_secret(*change, now, output),
            Command::RemoveSecret { name, force } => self.remove_secret(&name, force, output),
            Command::Drain { host } => Ok(self.drain(&host, now, output)),
            Command::Undrain { host } => Ok(self.undrain(&host, output)),
        };
        if let (Some(summary), Ok(result)) = (summary, &answer) {
            self.note_command(summary, result, now);
        }
        output.add_effect(Effect::Reply { id, answer });
    }

    fn create(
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

    fn update(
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
        let (deployment, version) = self.deploy(draft, force, now, output)?;
        Ok(CommandResult::Deploying { deployment, version, created })
    }

    fn delete(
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

    fn restart(
        &mut self,
        app: &AppId,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let current = self.existing_app(app)?;
        let draft = Draft::of_apps(vec![PlannedChange::restart(&current, self.next_version(now))]);
        let (deployment, version) = self.deploy(draft, force, now, output)?;
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    fn kill(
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

    pub(super) fn all_instances_in(
        &self,
        scope: &KillScope,
    ) -> Result<Vec<Arc<Instance>>, Refusal> {
        Ok(match scope {
            KillScope::App { app, host } => {
                self.existing_app(app)?;
                let host = host.as_deref().filter(|h| *h != "*");
                let all = self.state.instances_of(app).chain(self.state.stopped_of(app));
                all.filter(|i| host.is_none_or(|h| i.host == h)).cloned().collect()
            }
            KillScope::Tasks(ids) => {
                // A request may name a task twice, but must reduce the number of instances only once.
                let ids: BTreeSet<(InstanceId, AppId)> =
                    ids.iter().filter_map(|id| InstanceId::of_task(id)).collect();
                ids.iter()
                    .filter_map(|(id, app)| self.state.any_instance(app, id).cloned())
                    .collect()
            }
        })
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

    pub(super) fn reset_delay(&mut self, app: AppId) -> Result<CommandResult, Refusal> {
        if self.launch_queue.get(&app).is_none() {
            return Err(Refusal::NotQueued(app));
        }
        self.backoffs.reset(&app);
        self.dirty.insert(app);
        Ok(CommandResult::Done)
    }

    /// The definition of `app`, or an error if the app does not exist.
    pub(super) fn existing_app(&self, app: &AppId) -> Result<Arc<AppDefinition>, Refusal> {
        self.state.apps.get(app).cloned().ok_or_else(|| Refusal::NoSuchApp(app.clone()))
    }
}
