//! Decides that a release which is all or nothing has failed. It needs no client, and each leader decides anew.

use super::deployments::End;
use super::undo::Failure;
use crate::core::{Core, Now, Output, ProblemKind, View};
use crate::model::{Action, AppDefinition, AppId, Deployment, Goal, Target};
use mesoform_api::apps::AppProblem;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Some problems arise only by the passing of time.
const INTERVAL: Duration = Duration::from_secs(1);
/// An app may fail while its database restarts, and for this long afterwards.
const RECOVERY_TIME: Duration = Duration::from_secs(20);
/// A release ends only after its instances have run for this long. A task may pass a simple check, and then crash.
const MIN_RUN_SECONDS: f64 = 3.0;
/// The limit for that time after a crash during the release.
const MAX_RUN_SECONDS: f64 = 30.0;

#[derive(Debug, Default)]
pub(super) struct Reviews {
    pub due: Option<Duration>,
    /// By the id of a release: the step in which an app with data has last been restarting, and when.
    restarts: BTreeMap<String, (u32, Duration)>,
    /// Since when an app whose new version has been ready is unhealthy.
    relapses: BTreeMap<AppId, Duration>,
}

impl Reviews {
    pub fn begin(&mut self, now: Now) {
        self.begin_within(INTERVAL, now);
    }

    pub fn begin_within(&mut self, time: Duration, now: Now) {
        self.due = self.due.into_iter().chain([now.monotonic + time]).min();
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
    /// For a step that must not be taken for a release that has failed since the last review.
    pub(in crate::core) fn review_releases_at_once(&mut self, now: Now, output: &mut Output) {
        self.releases.review_now(now);
        self.review_releases(now, output);
    }

    /// Without a master, an undo could not replace anything, so the review waits for one.
    pub(in crate::core) fn review_releases(&mut self, now: Now, output: &mut Output) {
        if !self.subscription.is_connected()
            || self.releases.reviews.due.take_if(|due| *due <= now.monotonic).is_none()
        {
            return;
        }
        self.resume_repairs(now);
        self.review_kept_versions(now, output);
        let running = self.state.deployments().clone();
        self.releases.reviews.restarts.retain(|id, _| running.contains_key(id.as_str()));
        let relapses = std::mem::take(&mut self.releases.reviews.relapses);
        for release in running.values().filter(|it| it.release.is_all_or_nothing) {
            self.releases.reviews.begin(now);
            if self.unfinished_targets(release).next().is_none() {
                self.dirty.extend(release.targets.first().map(|target| target.app.clone()));
            }
            self.note_restart_of_data(release, now);
            let Some(failure) = self.find_failure(release, &relapses, now) else { continue };
            if release.is_undo() {
                // The apps have their earlier definitions. A lock would only keep their operator out.
                self.end_deployment(&release.id, End::Canceled, now, output);
            } else if !self.must_await_agent(release) {
                self.undo_failed(release, failure, now, output);
            }
        }
    }

    /// Whether a release whose apps are all ready may end. Otherwise the review asks again.
    pub(super) fn has_settled(&mut self, release: &Deployment, now: Now) -> bool {
        let launched = release.targets.iter().filter(|it| it.action != Action::Scale);
        // A task may have crashed while this scheduler was not subscribed. The master needs a moment to report that.
        let left_to_listen = MIN_RUN_SECONDS - self.subscription.age(now).as_secs_f64();
        let seconds_left = |app: &Arc<AppDefinition>| {
            let crash = self.failure_streak(app).filter(|it| it.last.timestamp >= release.version);
            let needed = crash.map_or(MIN_RUN_SECONDS, |it| {
                (2.0 * (it.run_seconds + MIN_RUN_SECONDS)).min(MAX_RUN_SECONDS)
            });
            let latest = self.state.instances_of(&app.id).filter_map(|it| it.started_at).max()?;
            Some((needed - latest.seconds_until(now.wall).max(0.0)).max(left_to_listen))
        };
        let apps = launched.filter_map(|target| self.state.apps.get(&target.app));
        let left = apps.filter_map(seconds_left).fold(0.0, f64::max);
        if left <= 0.0 || !release.is_undoable() {
            return true;
        }
        self.releases.reviews.begin_within(Duration::from_secs_f64(left + 0.001), now);
        false
    }

    fn note_restart_of_data(&mut self, release: &Deployment, now: Now) {
        let restarting = self.unfinished_targets(release).filter(|it| self.keeps_data(it));
        if let Some(step) = restarting.map(|target| target.step_number).max() {
            self.releases.reviews.restarts.insert(release.id.clone(), (step, now.monotonic));
        }
    }

    fn find_failure(
        &mut self,
        release: &Deployment,
        relapses: &BTreeMap<AppId, Duration>,
        now: Now,
    ) -> Option<Failure> {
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
        let judged = self.unfinished_targets(release).filter(|it| !may_lack_database(it));
        let problems = Vec::from_iter(
            judged.filter_map(|it| Some((it.app.clone(), fatal_problem(&view, release, it, now)?))),
        );
        problems.into_iter().find_map(|(app, problem)| {
            let since = relapses.get(&app).copied().unwrap_or(now.monotonic);
            if problem.kind == ProblemKind::Unhealthy && now.monotonic < since + self.patience(&app)
            {
                self.releases.reviews.relapses.insert(app, since);
                return None;
            }
            Some(Failure { reason: format!("{app} has failed: {}", problem.cause), app })
        })
    }

    /// How long an app may be unhealthy. If its new version has been ready, one failed check is no failure.
    fn patience(&self, id: &AppId) -> Duration {
        let app = self.state.apps.get(id).filter(|app| self.state.is_proven(app));
        let checks = app.into_iter().flat_map(|app| &app.health_checks);
        let seconds =
            checks.map(|it| 2 * u64::from(it.interval_seconds) + u64::from(it.timeout_seconds));
        Duration::from_secs(seconds.max().unwrap_or(0))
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

fn fatal_problem(
    view: &View,
    release: &Deployment,
    target: &Target,
    now: Now,
) -> Option<AppProblem> {
    let problem = view.app_problem(&target.app, now.wall)?;
    // Instances that are stopping will free their resources.
    let awaits_stops = problem.kind == ProblemKind::Waiting
        && view.state.instances_of(&target.app).any(|it| it.goal != Goal::Running);
    let has_failed = problem.deployment.as_ref() == Some(&release.id)
        && is_fatal(problem.kind, release)
        && !awaits_stops;
    has_failed.then_some(problem)
}
