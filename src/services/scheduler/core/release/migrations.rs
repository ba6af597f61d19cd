//! Runs the command of `MESOFORM_PRE_DEPLOY` as the run of a job, when the deployment reaches its app.
//!
//! Until it has succeeded, the apps of its step keep their old definitions. The deployment's record has the id of the
//! run, and loses it before the run's record is deleted. So no leader starts a command that has ended.

use crate::core::changes::{Draft, PlannedChange};
use crate::core::runs::RunEnd;
use crate::core::{Core, Now, Output, Refusal, State, View};
use crate::model::{Action, AppDefinition, AppId, Deployment, PendingCommand, Rollback, Timestamp};
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_mesos::TaskState;
use std::sync::Arc;

impl Core {
    /// The commands of the apps that get a configuration which they have not had. `steps` has one for each app.
    pub(in crate::core) fn plan_commands(
        &self,
        draft: &Draft,
        steps: &[u32],
        version: Timestamp,
    ) -> Result<Vec<PendingCommand>, Refusal> {
        let mut commands = Vec::new();
        for (planned @ PlannedChange { app, definition, .. }, step) in draft.apps.iter().zip(steps)
        {
            let Some(new) = definition.as_ref().filter(|_| !draft.is_rollback) else { continue };
            // Any change but a correction would release a version whose command has not succeeded, or that of another app.
            let is_correction =
                self.state.apps.get(app).is_some_and(|it| !it.same_configuration(new));
            if self.state.locks(app).any(|lock| {
                lock.waits_for_command() && !(is_correction && lock.deployment.targets.len() == 1)
            }) {
                return Err(Refusal::waits_for_command(app));
            }
            if self.needs_command(draft, planned) {
                commands.push(PendingCommand::new(app, *step, version, commands.len()));
            }
        }
        Ok(commands)
    }

    pub(in crate::core) fn needs_command(
        &self,
        draft: &Draft,
        PlannedChange { app, definition, action }: &PlannedChange,
    ) -> bool {
        let Some(new) = definition.as_ref().filter(|it| it.pre_deploy_command().is_some()) else {
            return false;
        };
        !(draft.is_rollback || draft.is_return || *action == Action::Scale)
            && self.definition_before(app).is_none_or(|old| !old.same_configuration(new))
    }

    /// Starts the commands that are due. Returns whether the deployment was undone, since one has failed.
    pub(in crate::core) fn advance_commands(
        &mut self,
        deployment: &Deployment,
        now: Now,
        output: &mut Output,
    ) -> bool {
        let is_running = |command: &PendingCommand| self.state.runs.contains_key(&command.run);
        if let Some(failed) = deployment.commands.iter().find(|command| command.failure.is_some()) {
            // Killing the other commands could leave a migration half done.
            return !deployment.commands.iter().any(is_running)
                && self.undo_from(deployment, failed, now, output);
        }
        let due = deployment
            .commands
            .iter()
            .filter(|it| it.step <= deployment.last_started_step && !is_running(it));
        for PendingCommand { app, run, .. } in Vec::from_iter(due) {
            let has_predecessor =
                self.state.runs.values().any(|other| other.pre_deploy_of().as_ref() == Some(app));
            if let Some(definition) = self.state.apps.get(app).filter(|_| !has_predecessor) {
                self.start_run(definition.pre_deploy_run(run.clone()), now, output);
            }
        }
        false
    }

    pub(in crate::core) fn record_command_end(
        &mut self,
        end: &RunEnd,
        now: Now,
        output: &mut Output,
    ) {
        let Some(app) = end.run.pre_deploy_of() else { return };
        self.dirty.insert(app);
        let Some(mut deployment) =
            self.state.deployment_of_run(&end.run).map(|it| Deployment::clone(it))
        else {
            return;
        };
        if end.state == TaskState::Finished {
            deployment.commands.retain(|command| command.run != end.run.id);
        }
        for command in deployment.commands.iter_mut().filter(|command| command.run == end.run.id) {
            command.failure = Some(if end.message.is_empty() {
                end.state.to_string()
            } else {
                end.message.clone()
            });
        }
        self.update_deployment(deployment.clone(), output);
        if deployment.commands.is_empty() {
            self.complete_removals(&deployment, now, output);
        }
    }

    /// The instances of removed apps keep their volumes and versions while a command may still fail.
    fn complete_removals(&mut self, deployment: &Deployment, now: Now, output: &mut Output) {
        let removed =
            deployment.originals.iter().filter(|it| !self.state.apps.contains_key(&it.app));
        for app in Vec::from_iter(removed.filter_map(|it| self.state.definition_of(it))) {
            self.retain_volumes(&app, now, output);
            self.prune_versions(&app.id, output);
        }
    }

    /// Stops the commands of a deployment that has ended.
    pub(in crate::core) fn stop_commands(
        &mut self,
        deployment: &Deployment,
        now: Now,
        output: &mut Output,
    ) {
        for command in &deployment.commands {
            self.dirty.extend(deployment.targets.iter().map(|target| target.app.clone()));
            self.stop_run(&command.run, now, output);
        }
        if !deployment.commands.is_empty() {
            self.complete_removals(deployment, now, output);
        }
    }

    /// Restores the definitions of the apps that have waited. Earlier steps stay, so no instance is touched.
    fn undo_from(
        &mut self,
        deployment: &Deployment,
        failed: &PendingCommand,
        now: Now,
        output: &mut Output,
    ) -> bool {
        let mut rest = deployment.clone();
        let pairs = rest.targets.into_iter().zip(rest.originals);
        (rest.targets, rest.originals) = pairs
            .filter(|(target, _)| {
                target.step_number >= failed.step || target.action == Action::Stop
            })
            .unzip();
        rest.inherited.retain(|it| rest.targets.iter().any(|target| target.app == it.original.app));
        if failed.step > 1 {
            rest.groups.clear();
        }
        let (app, cause) = (failed.app.clone(), failed.failure.as_deref().unwrap_or_default());
        let reason = format!("the command before the release of {app} has failed: {cause}");
        let may_remove_inherited = false;
        if let Err(refusal) = self.roll_back(&rest, may_remove_inherited, now, output) {
            tracing::warn!(
                deployment = rest.id,
                reason,
                ?refusal,
                "a deployment cannot be rolled back"
            );
            return false;
        }
        self.store_rollback(
            Rollback {
                deployment: rest.id,
                version: rest.version,
                app,
                timestamp: now.wall,
                reason,
            },
            output,
        );
        true
    }
}

impl State {
    /// The deployment that waits for this run.
    pub(in crate::core) fn deployment_of_run(
        &self,
        run: &AppDefinition,
    ) -> Option<&Arc<Deployment>> {
        let mut all = self.locks(&run.pre_deploy_of()?).map(|lock| lock.deployment);
        all.find(|deployment| {
            deployment.commands.iter().any(|it| it.run == run.id && it.failure.is_none())
        })
    }
}

impl View {
    /// The command of `app` has found no agent for `seconds`.
    pub(in crate::core) fn command_problem(
        &self,
        app: &AppId,
        seconds: f64,
        now: Timestamp,
    ) -> Option<AppProblem> {
        let (command, lock) = self.state.locks(app).find_map(|lock| {
            Some((lock.deployment.commands.iter().find(|it| it.app == *app)?, lock))
        })?;
        let item =
            self.queue_item(&command.run).filter(|item| item.since.seconds_until(now) > seconds)?;
        Some(AppProblem {
            app: app.to_string(),
            kind: ProblemKind::Waiting,
            cause: format!(
                "the command before its release cannot be launched: {}",
                self.reason(&item, now)
            ),
            deployment: Some(lock.deployment.id.clone()),
            is_update: lock.target.action == Action::Restart,
            canary_percent: lock.deployment.canary_percent,
            remedy: None,
        })
    }

    /// What the command is doing for which the new version of `app` waits.
    pub fn command_state(&self, app: &AppId, now: Timestamp) -> Option<String> {
        let lock = self
            .state
            .locks(app)
            .find(|lock| lock.waits_for_command() && !lock.waits_for_dependencies())?;
        let command = lock.deployment.commands.iter().min_by_key(|it| (it.step, it.app != *app))?;
        let state =
            match (self.state.instances_of(&command.run).next(), self.queue_item(&command.run)) {
                (Some(instance), _) => format!("runs on {}", instance.host),
                (None, Some(item)) => format!("waits: {}", self.reason(&item, now)),
                (None, None) => "waits for another command".to_owned(),
            };
        Some(format!("the command before the release of {} {state}", command.app))
    }
}

impl Refusal {
    pub(in crate::core) fn waits_for_command(app: &AppId) -> Self {
        Self::Conflict(format!(
            "{app} waits for a command before its release; nothing was changed. Wait for it, or end it with `mesoform app rollback {app}`"
        ))
    }
}
