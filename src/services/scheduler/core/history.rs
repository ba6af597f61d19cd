//! Words the events that the history keeps: deployments, other changes, and failed tasks.

use super::{Command, CommandResult, Core, DeployMode, JobCommand, JobResult, Now, TransferStep};
use crate::model::{Action, AppId, Deployment, InstanceId, Target, TaskFailure};
use mesoform_api::monitoring::{PastEvent, excerpt};
use mesoform_api::releases::{ReleaseEvent, ReleaseState};

const MAX_APPS: usize = 50;

/// What a command does, and the app that it names.
pub(super) struct Summary(String, Option<AppId>);

impl Summary {
    /// `None` if the command's deployment says all, or if it is routine.
    pub fn of(command: &Command) -> Option<Self> {
        let of_app = |text: &str, app: &AppId| Some(Self(text.to_owned(), Some(app.clone())));
        let text = match command {
            Command::Promote { app } => return of_app("promoted the canary", app),
            Command::PauseAutoscaling { app, paused: true } => {
                return of_app("paused autoscaling", app);
            }
            Command::PauseAutoscaling { app, .. } => return of_app("resumed autoscaling", app),
            Command::DeleteVolumes { instance, .. } => {
                let (id, app) = InstanceId::of_task(instance)?;
                return of_app(&format!("wiped the instance {}", id.short_name()), &app);
            }
            Command::Transfer { instances, step: TransferStep::Switch { .. } } => {
                let (id, app) = InstanceId::parse(instances.first()?.as_str())?;
                return of_app(
                    &format!("moved or imported the volumes of the instance {}", id.short_name()),
                    &app,
                );
            }
            Command::RunOnce { app, .. } => return of_app("ran a command", app),
            Command::StopOnce { app, id } => {
                return of_app(&format!("stopped the command {id}"), app);
            }
            Command::SetSafeguards(true) => "switched the safeguards on".to_owned(),
            Command::SetSafeguards(false) => "switched the safeguards off".to_owned(),
            Command::RemoveUnusedTags { before } => {
                format!("removed the unused tags from before {before}")
            }
            Command::ConfirmRestore => "confirmed the restore".to_owned(),
            Command::Kill { scale: false, .. } => "killed the instance".to_owned(),
            Command::Wipe { .. } => "wiped the instance".to_owned(),
            Command::Job(JobCommand::Deploy { mode, .. }) if *mode != DeployMode::DryRun => {
                "deployed the job".to_owned()
            }
            Command::Job(JobCommand::Remove { names, .. }) => {
                format!("removed the job {}", Vec::from_iter(names.clone()).join(", "))
            }
            Command::Job(JobCommand::Run { name, .. }) => format!("started the job {name}"),
            Command::Job(JobCommand::Kill { name, .. }) => format!("killed the job {name}"),
            Command::RemoveImage { name } => format!("removed the image {name}"),
            Command::ChangeSecret(change) if change.has_new_value => {
                format!("set the secret {}", change.after.name)
            }
            Command::RemoveSecret { name, .. } => format!("removed the secret {name}"),
            Command::Drain { host } => format!("drained {host}"),
            Command::Undrain { host } => format!("undrained {host}"),
            _ => return None,
        };
        Some(Self(text, None))
    }
}

impl Core {
    pub(super) fn note_command(
        &mut self,
        Summary(text, app): Summary,
        result: &CommandResult,
        now: Now,
    ) {
        let (names, apps): (Vec<&str>, Vec<&AppId>) = match result {
            CommandResult::Killing(instances) => {
                instances.iter().map(|it| (it.id.short_name(), &it.app)).unzip()
            }
            CommandResult::Job(JobResult::Deployed(plans)) => {
                let changed = plans.iter().filter(|plan| plan.before.as_ref() != Some(&plan.after));
                (changed.map(|plan| plan.after.name.as_str()).collect(), Vec::new())
            }
            _ => return self.note("change", &app, &text, None, now),
        };
        if !names.is_empty() {
            self.note("change", apps, &format!("{text} {}", names.join(", ")), None, now);
        }
    }

    pub(super) fn note_deployment(&mut self, deployment: &Deployment, now: Now) {
        let describe = |Target { app, action, .. }: &Target| match action {
            Action::Start => format!("start {app}"),
            Action::Scale => {
                format!("scale {app} to {}", self.state.apps.get(app).map_or(0, |it| it.instances))
            }
            Action::Restart => format!("update {app}"),
            Action::Stop => format!("remove {app}"),
        };
        let steps =
            Vec::from_iter(deployment.targets.iter().take(MAX_APPS).map(describe)).join(", ");
        if !steps.is_empty() {
            let predicate = format!("has begun: {steps}");
            self.note_about(deployment, ReleaseState::Begun, &predicate, &steps, now);
        }
    }

    pub(super) fn note_end_of_deployment(
        &mut self,
        deployment: &Deployment,
        succeeded: bool,
        now: Now,
    ) {
        let (state, result) = if succeeded {
            (ReleaseState::Finished, "has finished")
        } else {
            (ReleaseState::GivenUp, "was given up")
        };
        let predicate =
            format!("{result} after {:.0} s", deployment.version.seconds_until(now.wall));
        self.note_about(deployment, state, &predicate, "", now);
    }

    pub(super) fn note_failure(&mut self, instance: &InstanceId, failure: &TaskFailure, now: Now) {
        let TaskFailure { app_id, host, message, .. } = failure;
        if !app_id.is_job_run() {
            self.note(
                "failure",
                [app_id],
                &format!("instance {} on {host} has failed: {message}", instance.short_name()),
                None,
                now,
            );
        }
    }

    fn note_about(
        &mut self,
        deployment: &Deployment,
        state: ReleaseState,
        predicate: &str,
        change: &str,
        now: Now,
    ) {
        let is_rollback = deployment.progress.is_rollback();
        let subject = if is_rollback { "a rollback" } else { "a deployment" };
        let apps = deployment.targets.iter().map(|target| &target.app);
        let commit = deployment.release.source.commit.clone();
        let event = PastEvent {
            deployment: Some(deployment.id.clone()),
            release: Some(ReleaseEvent { state, is_rollback, change: excerpt(change), commit }),
            ..self.past_event("deployment", apps, &format!("{subject} {predicate}"), now)
        };
        self.history.add(now, event);
    }

    pub(super) fn note<'a>(
        &mut self,
        kind: &str,
        apps: impl IntoIterator<Item = &'a AppId>,
        text: &str,
        deployment: Option<String>,
        now: Now,
    ) {
        self.history.add(now, PastEvent { deployment, ..self.past_event(kind, apps, text, now) });
    }

    fn past_event<'a>(
        &self,
        kind: &str,
        apps: impl IntoIterator<Item = &'a AppId>,
        text: &str,
        now: Now,
    ) -> PastEvent {
        let mut apps = Vec::from_iter(apps.into_iter().take(MAX_APPS).map(AppId::to_string));
        apps.dedup();
        let (kind, message, author) = (kind.to_owned(), excerpt(text), self.source.author.clone());
        PastEvent { timestamp: now.wall, kind, apps, message, author, ..PastEvent::default() }
    }
}
