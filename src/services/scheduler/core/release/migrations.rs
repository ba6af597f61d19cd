//! Runs the command of `MESOFORM_PRE_DEPLOY` as the run of a job, when the deployment reaches its app.
//!
//! Until it has succeeded, the apps of its step keep their old definitions. The deployment's record has the id of the
//! run, and loses it before the run's record is deleted. So no leader starts a command that has ended.

use super::undo::Failure;
use crate::core::runs::RunEnd;
use crate::core::{Core, Now, Output, Refusal, State, View};
use crate::model::{
    Action, AppDefinition, AppId, Deployment, Instance, PendingCommand, Target, Timestamp,
};
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_api::releases::CommandState;
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_mesos::TaskState;
use std::sync::Arc;

/// A migration that takes longer is a problem, since it may hang.
const LONG_MINUTES: f64 = 10.0;

impl Core {
    pub(super) fn start_migration(
        &mut self,
        command: &PendingCommand,
        now: Now,
        output: &mut Output,
    ) {
        if let Some(app) = self.state.apps.get(&command.app) {
            self.start_command(app.pre_deploy_run(command.run.clone()), now, output);
        }
    }

    /// One on a silent agent runs on, since it would only be killed when the agent returns.
    pub(super) fn stop_migration(&mut self, run: &AppId, now: Now, output: &mut Output) {
        if !self.state.instances_of(run).any(|it| self.is_silent(it)) {
            self.stop_run(run, now, output);
        }
    }

    pub(super) fn migration_risks(&self, new: &Deployment) -> Vec<Risk> {
        let risk = |Target { app, .. }: &Target| {
            let instance = self.state.migration_of(app)?;
            if !self.is_silent(instance) {
                let is_awaited =
                    self.state.deployment_of_run(self.state.runs.get(&instance.app)?).is_some();
                return is_awaited.then(|| risk_of_killing(app, instance));
            }
            new.progress.commands().iter().any(|it| it.app == *app).then(|| {
                Risk::new(
                    RiskKind::BesideUnknownMigration,
                    format!(
                        "a migration of {app} would start while the last one may still run on {}, which does not answer",
                        instance.host
                    ),
                    "Wait until that host is back",
                )
            })
        };
        new.targets.iter().filter_map(risk).collect()
    }

    /// The migrations of `new` would otherwise wait for them.
    pub(super) fn give_up_unknown_migrations(
        &mut self,
        new: &Deployment,
        now: Now,
        output: &mut Output,
    ) {
        for command in new.progress.commands() {
            if let Some(instance) =
                self.state.migration_of(&command.app).filter(|it| self.is_silent(it)).cloned()
            {
                self.give_up_command(&instance, now, output);
            }
        }
    }

    pub(in crate::core) fn record_command_end(
        &mut self,
        end: &RunEnd,
        now: Now,
        output: &mut Output,
    ) {
        self.close_command(end, now, output);
        let result = match end.state {
            TaskState::Finished => Ok(()),
            state if end.message.is_empty() => Err(state.to_string()),
            _ => Err(end.message.clone()),
        };
        self.end_migration(&end.run, result, now, output);
    }

    /// The release ends without the result. The run stays, so that no other migration starts beside it unasked.
    pub(in crate::core) fn stop_waiting_for(
        &mut self,
        command: &Instance,
        now: Now,
        output: &mut Output,
    ) {
        let Some(run) = self.state.runs.get(&command.app).cloned() else { return };
        let cause = format!("{} does not answer, so it may still run", command.host);
        self.end_migration(&run, Err(cause), now, output);
    }

    fn end_migration(
        &mut self,
        run: &AppDefinition,
        result: Result<(), String>,
        now: Now,
        output: &mut Output,
    ) {
        self.dirty.extend(run.pre_deploy_of());
        let Some(mut deployment) =
            self.state.deployment_of_run(run).map(|it| Deployment::clone(it))
        else {
            return;
        };
        deployment.progress.end_command(&run.id, result);
        self.update_deployment(deployment.clone(), output);
        if deployment.progress.commands().is_empty() {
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
        for command in deployment.progress.commands() {
            self.dirty.extend(deployment.targets.iter().map(|target| target.app.clone()));
            self.stop_migration(&command.run, now, output);
        }
        if !deployment.progress.commands().is_empty() {
            self.complete_removals(deployment, now, output);
        }
    }

    /// Restores the definitions of the apps that have waited. Earlier steps stay, unless the release is all or nothing.
    pub(super) fn undo_from(
        &mut self,
        deployment: &Deployment,
        failed: &PendingCommand,
        now: Now,
        output: &mut Output,
    ) {
        let (app, cause) = (failed.app.clone(), failed.failure.as_deref().unwrap_or_default());
        let is_unknown = self
            .state
            .commands_of(&app)
            .any(|it| it.run == failed.run && it.status.state == CommandState::Unknown);
        let result = if is_unknown { "has an unknown result" } else { "has failed" };
        let reason = format!("the migration of {app} {result}: {cause}");
        let failure = Failure { app, reason };
        if deployment.is_undoable() {
            return self.undo_failed(deployment, failure, now, output);
        }
        let mut rest = deployment.clone();
        let pairs = rest.targets.into_iter().zip(rest.originals);
        (rest.targets, rest.originals) = pairs
            .filter(|(target, _)| target.step_number >= failed.step || target.step_number == 0)
            .unzip();
        rest.inherited.retain(|it| rest.targets.iter().any(|target| target.app == it.original.app));
        if failed.step > 1 {
            rest.groups.clear();
        }
        let may_remove_inherited = false;
        let result = self.roll_back(&rest, may_remove_inherited, now, output);
        self.record_rollback(&rest, failure, result.map(|_| None), now, output);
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
            deployment.progress.commands().iter().any(|it| it.run == run.id && it.failure.is_none())
        })
    }

    pub(super) fn has_pending_command(&self, app: &AppId) -> bool {
        self.locks(app)
            .flat_map(|lock| lock.deployment.progress.commands())
            .any(|it| it.app == *app)
    }

    /// The task of the migration of `app` that has not ended, whether a release still waits for it or not.
    pub(super) fn migration_of(&self, app: &AppId) -> Option<&Arc<Instance>> {
        let mut open = self.commands_of(app).filter(|it| it.is_open() && it.status.is_migration);
        open.find_map(|it| self.instances.get(&it.run)?.values().next())
    }

    /// Whether the app must have no task, since its migration needs its volumes.
    pub(in crate::core) fn lends_volumes(&self, app: &AppId) -> bool {
        let is_due = self
            .locks(app)
            .flat_map(|it| it.deployment.progress.due_commands())
            .any(|it| it.app == *app);
        is_due && self.apps.get(app).is_some_and(|it| it.migrates_volumes())
            || self
                .migration_of(app)
                .and_then(|it| self.runs.get(&it.app))
                .is_some_and(|it| it.borrows_volumes())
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
            Some((lock.deployment.progress.commands().iter().find(|it| it.app == *app)?, lock))
        })?;
        let item =
            self.queue_item(&command.run).filter(|item| item.since.seconds_until(now) > seconds)?;
        Some(AppProblem {
            app: app.to_string(),
            kind: ProblemKind::Waiting,
            cause: format!("its migration cannot be launched: {}", self.reason(&item, now)),
            deployment: Some(lock.deployment.id.clone()),
            is_update: lock.target.action == Action::Restart,
            canary_percent: lock.deployment.progress.canary_percent(),
            remedy: None,
        })
    }

    /// A migration that takes long, or whose agent does not answer.
    pub(in crate::core) fn migration_problem(
        &self,
        app: &AppId,
        now: Timestamp,
    ) -> Option<AppProblem> {
        let instance = self.state.migration_of(app)?;
        let (host, minutes) = (&instance.host, instance.staged_at.seconds_until(now) / 60.0);
        let stop = format!("`mesoform app run {app} --stop {}`", instance.app.parts().last()?);
        let (cause, remedy) = match instance.state {
            TaskState::Unreachable => (
                format!("the result of its migration is unknown, since {host} does not answer"),
                format!("repair that host; if it is off for good, {stop} gives the migration up"),
            ),
            _ if minutes < LONG_MINUTES => return None,
            _ => (
                format!("its migration has run for {minutes:.0} minutes on {host}"),
                format!(
                    "`mesoform app logs {app} --command` shows its output; if it hangs, {stop} kills it"
                ),
            ),
        };
        Some(AppProblem {
            app: app.to_string(),
            kind: ProblemKind::Migration,
            cause,
            remedy: Some(remedy),
            ..AppProblem::default()
        })
    }

    /// What the command is doing for which the new version of `app` waits.
    pub fn command_state(&self, app: &AppId, now: Timestamp) -> Option<String> {
        let lock = self
            .state
            .locks(app)
            .find(|lock| lock.waits_for_command() && !lock.waits_for_dependencies())?;
        let command = lock
            .deployment
            .progress
            .commands()
            .iter()
            .min_by_key(|it| (it.step, it.app != *app))?;
        let state =
            match (self.state.instances_of(&command.run).next(), self.queue_item(&command.run)) {
                (Some(instance), _) if instance.state == TaskState::Unreachable => {
                    format!("may still run on {}, which does not answer", instance.host)
                }
                (Some(instance), _) => format!("runs on {}", instance.host),
                (None, Some(item)) => format!("waits: {}", self.reason(&item, now)),
                (None, None) if self.state.lends_volumes(&command.app) => {
                    "waits for the volumes".to_owned()
                }
                (None, None) => "waits for another migration".to_owned(),
            };
        Some(format!("the migration of {} {state}", command.app))
    }
}

impl Refusal {
    pub(in crate::core) fn waits_for_command(app: &AppId) -> Self {
        Self::Conflict(format!(
            "{app} waits for a migration; nothing was changed. Wait for it; `mesoform app logs {app} --command` shows its output"
        ))
    }
}

pub(super) fn risk_of_killing(app: &AppId, migration: &Instance) -> Risk {
    Risk::new(
        RiskKind::KillMigration,
        format!(
            "this would kill the migration of {app} on {}, which may leave its data half changed, and does not cancel a statement that the database already has",
            migration.host
        ),
        "Wait for its end, as `mesoform app deploy` does without --force",
    )
}
