//! Decides that a release which is all or nothing has failed. It needs no client, and each leader decides anew.

use super::deployments::End;
use super::undo::Failure;
use crate::core::{Core, Now, Output, ProblemKind, View};
use crate::model::{Action, Deployment, Goal, Target};
use std::collections::BTreeMap;
use std::time::Duration;

/// Some problems arise only by the passing of time.
const INTERVAL: Duration = Duration::from_secs(1);
/// An app may fail while its database restarts, and for this long afterwards.
const RECOVERY_TIME: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(super) struct Reviews {
    pub due: Option<Duration>,
    /// By the id of a release: the step in which an app with data has last been restarting, and when.
    restarts: BTreeMap<String, (u32, Duration)>,
}

impl Reviews {
    pub fn begin(&mut self, now: Now) {
        self.due.get_or_insert(now.monotonic + INTERVAL);
    }
}

/// Whether a problem of this kind ends `release`. A release of only new apps may wait for room.
pub fn is_fatal(kind: ProblemKind, release: &Deployment) -> bool {
    use ProblemKind::{Crashing, Stalled, Unhealthy, Unreachable, Waiting};
    match kind {
        Waiting => release.targets.iter().any(|target| target.action != Action::Start),
        kind => [Crashing, Unhealthy, Unreachable, Stalled].contains(&kind),
    }
}

impl Core {
    /// Without a master, an undo could not replace anything, so the review waits for one.
    pub(in crate::core) fn review_releases(&mut self, now: Now, output: &mut Output) {
        if !self.subscription.is_connected()
            || self.releases.reviews.due.take_if(|due| *due <= now.monotonic).is_none()
        {
            return;
        }
        self.resume_repairs(now);
        let running = self.state.deployments().clone();
        self.releases.reviews.restarts.retain(|id, _| running.contains_key(id.as_str()));
        for release in running.values().filter(|it| it.release.is_all_or_nothing) {
            self.releases.reviews.begin(now);
            self.note_restart_of_data(release, now);
            let Some(failure) = self.find_failure(release, now) else { continue };
            if release.is_undo() {
                // The apps have their earlier definitions. A lock would only keep their operator out.
                self.end_deployment(&release.id, End::Canceled, now, output);
            } else if !self.must_await_agent(release) {
                self.undo_failed(release, failure, now, output);
            }
        }
    }

    fn note_restart_of_data(&mut self, release: &Deployment, now: Now) {
        let restarting = self.unfinished_targets(release).filter(|it| self.keeps_data(it));
        if let Some(step) = restarting.map(|target| target.step_number).max() {
            self.releases.reviews.restarts.insert(release.id.clone(), (step, now.monotonic));
        }
    }

    fn find_failure(&self, release: &Deployment, now: Now) -> Option<Failure> {
        // An undo would kill a running migration, and could leave it half done.
        let is_migrating = release.progress.commands().iter().any(|command| {
            self.state.instances.contains_key(&command.run) || command.failure.is_some()
        });
        if is_migrating || self.takeover.is_restoring {
            return None;
        }
        let restart = self.releases.reviews.restarts.get(&release.id);
        let may_lack_database = |target: &Target| {
            restart.is_some_and(|(step, at)| {
                target.step_number <= *step && now.monotonic < *at + RECOVERY_TIME
            }) && !self.keeps_data(target)
        };
        let view = self.view(now);
        let mut judged = self.unfinished_targets(release).filter(|it| !may_lack_database(it));
        judged.find_map(|target| failure_of(&view, release, target, now))
    }

    /// The apps whose step has begun, and that have not reached their goal.
    fn unfinished_targets<'a>(
        &'a self,
        release: &'a Deployment,
    ) -> impl Iterator<Item = &'a Target> {
        release.targets.iter().filter(|target| {
            target.step_number <= release.progress.step()
                && self.releases.unfinished.contains_key(&target.app)
        })
    }

    fn keeps_data(&self, target: &Target) -> bool {
        self.state.apps.get(&target.app).is_some_and(|app| app.keeps_data_outside_sandbox())
    }
}

fn failure_of(view: &View, release: &Deployment, target: &Target, now: Now) -> Option<Failure> {
    let problem = view.app_problem(&target.app, now.wall)?;
    // Instances that are stopping will free their resources.
    let awaits_stops = problem.kind == ProblemKind::Waiting
        && view.state.instances_of(&target.app).any(|it| it.goal != Goal::Running);
    let has_failed = problem.deployment.as_ref() == Some(&release.id)
        && is_fatal(problem.kind, release)
        && !awaits_stops;
    let app = target.app.clone();
    has_failed.then(|| Failure { reason: format!("{app} has failed: {}", problem.cause), app })
}
