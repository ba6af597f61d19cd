//! Finds the apps that need their operator, for `mesoform status`. An app that is merely starting
//! has no problem. To add a kind of problem, write a method of [`Check`], and list it in `problem`.

use super::failure_streaks::LONG_RUN_SECONDS;
use super::{Canary, CheckResult, View};
use crate::model::{
    Action, AppDefinition, AppId, Deployment, FailureStreak, Goal, Instance, TaskFailure, Timestamp,
};
pub use mesoform_api::apps::{AppProblem, ProblemKind as Kind};
use mesoform_mesos::TaskState;

/// How long instances may be missing or unreachable, and a new leader may lack health results.
const MAX_WAIT_SECONDS: f64 = 30.0;
/// Before this time, a failed check only means that the task is starting.
const MIN_START_SECONDS: f64 = 5.0;
/// How long a task may fetch its files and its image.
const MAX_STAGING_SECONDS: f64 = 120.0;
/// How long a deployment may launch nothing, beyond the time that its tasks need to start and stop.
const MAX_IDLE_SECONDS: f64 = 300.0;
/// How long a port may stay closed after the task has passed its health checks, or while it listens elsewhere.
const MAX_CLOSED_SECONDS: f64 = 60.0;
/// This many failures in a row are a crash loop.
const CRASH_LOOP_FAILURES: u32 = 3;
/// A crash loop is over when a task has run half as long again as the last failed one, plus this.
const CRASH_MARGIN_SECONDS: f64 = 10.0;

impl View {
    /// At most one problem for each app.
    pub fn app_problems(&self, now: Timestamp) -> impl Iterator<Item = AppProblem> {
        self.state.apps.keys().filter_map(move |id| self.app_problem(id, now))
    }

    /// Whether clients can expect an answer: nobody has suspended the app, or is changing it.
    pub fn should_serve(&self, app: &AppDefinition) -> bool {
        let state = &self.state;
        state.expected_instances(app) > state.ended_instances(app)
            && state.locks(&app.id).next().is_none()
            && !state.waits_for_transfer(app)
    }

    pub fn app_problem(&self, id: &AppId, now: Timestamp) -> Option<AppProblem> {
        let problem = self
            .command_problem(id, MAX_WAIT_SECONDS, now)
            .or_else(|| self.instance_problem(id, now));
        let problem = problem.or_else(|| self.migration_problem(id, now));
        let is_failing =
            problem.as_ref().is_some_and(|it| matches!(it.kind, Kind::Crashing | Kind::Unhealthy));
        let Some(secret) = self.state.doubtful_secret(id, is_failing) else { return problem };
        let Some(problem) = problem else { return Some(secret) };
        let advice = problem.remedy.into_iter().chain([secret.cause]).chain(secret.remedy);
        Some(AppProblem { remedy: Some(Vec::from_iter(advice).join("; ")), ..problem })
    }

    /// The last answer of a check that a new instance has not passed yet.
    pub fn pending_check(&self, id: &AppId, now: Timestamp) -> Option<String> {
        let check = Check { view: self, app: self.state.apps.get(id)?, canary: None, now };
        check.early_failure(MIN_START_SECONDS).or_else(|| check.not_ready(MAX_WAIT_SECONDS))
    }

    fn instance_problem(&self, id: &AppId, now: Timestamp) -> Option<AppProblem> {
        let (app, canary) = (self.state.versions_of(id).serving()?, self.state.canary(id));
        let check =
            |app: &AppDefinition| Check { view: self, app, canary: canary.as_ref(), now }.problem();
        check(&app).or_else(|| {
            let problem = check(&canary.as_ref()?.candidate)?;
            Some(AppProblem { cause: format!("the canary: {}", problem.cause), ..problem })
        })
    }

    /// Why the deployment of an app has not finished, even if that is no problem yet.
    pub(super) fn why_unfinished(&self, id: &AppId, now: Timestamp) -> String {
        if self.state.locks(id).any(|lock| lock.waits_for_dependencies()) {
            return "it waits for its dependencies".to_owned();
        }
        if let Some(state) = self.command_state(id, now) {
            return state;
        }
        let app = self.state.apps.get(id);
        app.map(|app| Check { view: self, app, canary: None, now }.obstacle()).unwrap_or_default()
    }

    /// The last task that has ended unexpectedly. In a crash loop, this may be a successful one.
    pub fn last_end(&self, id: &AppId) -> Option<&TaskFailure> {
        let in_loop = self.state.failure_streaks.get(id).map(|streak| &streak.last);
        in_loop
            .into_iter()
            .chain(self.state.failures.get(id))
            .map(|it| &**it)
            .max_by_key(|it| it.timestamp)
    }
}

/// The check of one app at one time.
struct Check<'a> {
    view: &'a View,
    app: &'a AppDefinition,
    /// If it is set, `app` is one of its two versions, and only the instances of that one count.
    canary: Option<&'a Canary>,
    now: Timestamp,
}

impl Check<'_> {
    fn problem(&self) -> Option<AppProblem> {
        let as_kind = |kind, cause: Option<String>| Some((kind, cause?));
        let min_run = self.app.min_run().as_secs_f64();
        let max_start =
            if self.app.has_only_inner_checks() { MAX_CLOSED_SECONDS } else { MAX_IDLE_SECONDS };
        let is_delayed =
            || self.view.queue_item(&self.app.id).is_some_and(|it| it.delayed_until.is_some());
        let blocking = as_kind(Kind::Crashing, self.final_failure().or_else(|| self.crash_loop()))
            .or_else(|| as_kind(Kind::Unhealthy, self.failing_checks(self.current())))
            .or_else(|| as_kind(Kind::Unhealthy, self.killed_as_unhealthy()))
            .or_else(|| {
                as_kind(Kind::Waiting, self.view.misfit(&self.app.id, MAX_WAIT_SECONDS, self.now))
            })
            .or_else(|| {
                as_kind(if is_delayed() { Kind::Crashing } else { Kind::Waiting }, self.long_wait())
            })
            .or_else(|| as_kind(Kind::Waiting, self.blocked_handover()))
            .or_else(|| as_kind(Kind::Staging, self.long_staging()))
            .or_else(|| as_kind(Kind::Unreachable, self.unreachable()))
            .or_else(|| as_kind(Kind::Stalled, self.not_ready(max_start + min_run)))
            .or_else(|| as_kind(Kind::Stalled, self.stalled_deployment()));
        let deployment = self.deployment().filter(|_| blocking.is_some());
        // Unhealthy instances of an older configuration do not block the update that replaces them.
        let (kind, cause) =
            blocking.or_else(|| as_kind(Kind::Unhealthy, self.failing_checks(self.instances())))?;
        Some(AppProblem {
            app: self.app.id.to_string(),
            kind,
            cause,
            deployment: deployment.map(|(deployment, _)| deployment.id.clone()),
            is_update: deployment.is_some_and(|(_, action)| action == Action::Restart),
            canary_percent: deployment.and_then(|(deployment, _)| {
                deployment.progress.canary_percent().filter(|_| self.canary.is_some())
            }),
            remedy: self
                .view
                .volume_remedy(self.app, kind)
                .or_else(|| self.remedy_for_ends(kind))
                .or_else(|| self.stopped_dependency(kind)),
        })
    }

    fn remedy_for_ends(&self, kind: Kind) -> Option<String> {
        let keeps_ending = kind == Kind::Crashing
            && self.app.is_plain()
            && self.streak()?.last.state == TaskState::Finished;
        keeps_ending.then(|| r#"it repeats its work after each end; to let it stay ended, give its service `restart: "no"`"#.to_owned())
    }

    fn obstacle(&self) -> String {
        let failed = || {
            let last =
                self.view.last_end(&self.app.id).filter(|it| it.version == self.app.version)?;
            Some(format!(
                "a task on {} ended as {}: {}",
                last.host,
                last.state.as_str(),
                last.message
            ))
        };
        let waiting = || Some(self.view.waiting_in_queue(&self.app.id, self.now)?.reason);
        let starting = || {
            let is_pending =
                |it: &Instance| self.results(it).iter().any(|check| check.alive.is_none());
            self.current().find_map(|it| match it.is_running() {
                true => is_pending(it)
                    .then(|| format!("the health check has not passed on {}", it.host)),
                false => {
                    Some(format!("the task on {} is in the state {}", it.host, it.state.as_str()))
                }
            })
        };
        let cause =
            self.failing_checks(self.current()).or_else(failed).or_else(|| self.not_ready(0.0));
        let cause = cause.or_else(|| self.view.misfit(&self.app.id, 0.0, self.now));
        let cause = cause.or_else(waiting).or_else(|| self.early_failure(0.0)).or_else(starting);
        cause.unwrap_or_else(|| "old instances have not stopped yet".to_owned())
    }

    /// Instances that have failed their readiness check for this many seconds.
    fn not_ready(&self, seconds: f64) -> Option<String> {
        // A task need not listen before its health checks pass.
        let since = |it: &Instance| match self.app.has_only_inner_checks() {
            true => self.healthy_since(it),
            false => it.started_at,
        };
        // A new leader begins the checks again, and the task may have waited for it.
        let learning_seconds = MAX_WAIT_SECONDS + self.app.min_run().as_secs_f64();
        if self.age(self.view.leading_since) < seconds.min(learning_seconds) {
            return None;
        }
        let results = self.current().filter_map(|it| Some((it, self.view.readiness.get(&it.id)?)));
        let mut failing = results.filter(|(instance, result)| {
            let limit =
                if result.listens_elsewhere { seconds.min(MAX_CLOSED_SECONDS) } else { seconds };
            !result.ready && since(instance).is_some_and(|at| self.age(at) >= limit)
        });
        let (Instance { host, .. }, result) = failing.next()?;
        let share = self.share(1 + failing.count());
        let kind = if result.is_start_check { "start" } else { "readiness" };
        Some(format!("the {kind} check fails for {share} (on {host}: {})", result.cause))
    }

    fn healthy_since(&self, instance: &Instance) -> Option<Timestamp> {
        let all = self.results(instance).iter().map(|check| check.first_success);
        all.collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// A health check that fails in the grace period of an instance that has run for `seconds`.
    fn early_failure(&self, seconds: f64) -> Option<String> {
        let mut started =
            self.current().filter(|it| it.started_at.is_some_and(|at| self.age(at) >= seconds));
        started.find_map(|instance| {
            let mut pending = self.results(instance).iter().filter(|it| it.alive.is_none());
            let cause = pending.find_map(|it| it.early_failure.as_ref())?;
            let has_path = self.app.health_checks.iter().any(|check| check.path.is_some());
            let hint = match has_path && self.app.check_host().is_none() {
                true => " (if the app checks the header Host, set the label MESOFORM_CHECK_HOST)",
                false => "",
            };
            Some(format!("the health check has not passed on {}: {cause}{hint}", instance.host))
        })
    }

    fn stopped_dependency(&self, kind: Kind) -> Option<String> {
        let state = &self.view.state;
        let mut needed = self.app.dependencies.iter().filter_map(|id| state.apps.get(id));
        let stopped = needed.find(|it| {
            let is_done = state.ended_instances(it) > 0
                || it.instances == 0 && it.pre_deploy_command().is_some();
            !is_done && !state.instances_of(&it.id).any(|it| it.is_running() && !it.is_stopped())
        })?;
        let id = &stopped.id;
        matches!(kind, Kind::Crashing | Kind::Unhealthy).then(|| {
            format!("it depends on {id}, which does not run; `mesoform app show {id}` says why")
        })
    }

    fn final_failure(&self) -> Option<String> {
        let state = &self.view.state;
        let last =
            state.failures.get(&self.app.id).filter(|_| state.has_failed_for_good(self.app))?;
        Some(format!(
            r#"its task has failed on {}, and is not restarted, since its service has `restart: "no"`: {}"#,
            last.host, last.message
        ))
    }

    fn crash_loop(&self) -> Option<String> {
        let streak = self.streak().filter(|streak| streak.count >= CRASH_LOOP_FAILURES)?;
        let min_run = streak.run_seconds * 1.5 + CRASH_MARGIN_SECONDS;
        let last = &streak.last;
        let message = if last.message.is_empty() { last.state.as_str() } else { &last.message };
        (!self.has_recovered(streak, min_run)).then(|| {
            format!(
                "its tasks failed {} times in a row, last on {}: {message}",
                streak.count, last.host
            )
        })
    }

    /// A replacement has a new grace period, which must not hide that the app is not healthy.
    fn killed_as_unhealthy(&self) -> Option<String> {
        let streak = self.streak().filter(|streak| streak.last.state == TaskState::Killed)?;
        let last = &streak.last;
        (!self.has_recovered(streak, 0.0)).then(|| {
            format!(
                "the replacement of a task on {} is not healthy yet: {}",
                last.host, last.message
            )
        })
    }

    fn failing_checks<'i>(&self, instances: impl Iterator<Item = &'i Instance>) -> Option<String> {
        let running = instances.filter(|i| self.view.state_of(i) == TaskState::Running);
        let mut failing = running.filter_map(|i| Some((&i.host, self.check_failure(i)?)));
        let (host, cause) = failing.next()?;
        let share = self.share(1 + failing.count());
        Some(format!("the health check fails for {share} (on {host}: {cause})"))
    }

    fn check_failure(&self, instance: &Instance) -> Option<String> {
        let results = self.results(instance);
        if let Some(failed) = results.iter().find(|result| result.alive == Some(false)) {
            let cause = failed.last_failure_cause.clone().filter(|cause| !cause.is_empty());
            return Some(cause.unwrap_or_else(|| "no cause was reported".to_owned()));
        }
        // A new leader begins a new grace period, in which it records no failures.
        let age = self.age(instance.started_at?);
        let is_overdue = results.iter().any(|result| result.alive.is_none())
            && age > self.start_seconds()
            && self.age(self.view.leading_since) > MAX_WAIT_SECONDS;
        is_overdue.then(|| format!("no success, {age:.0} s after its start"))
    }

    fn long_wait(&self) -> Option<String> {
        let item = self.view.queue_item(&self.app.id);
        let item = item.filter(|item| item.app.config_version() == self.app.config_version())?;
        // Without room, such an app is updated in steps, and each waits for the one before.
        let is_updating = self.view.state.required_instances(self.app).is_some()
            && (1..self.instances().count()).contains(&self.current().count());
        if is_updating
            || self.view.state.waits_for_transfer(self.app)
            || self.view.state.lacks_only_optional_instances(self.app)
        {
            return None;
        }
        let since = item.since.max(self.app.version);
        let waited = self.age(item.offers.last_used_at.map_or(since, |at| at.max(since)));
        // Waiting brings no volume back. In a deployment, the master's list may be older than a new volume.
        let is_lost = |it: &Instance| it.is_active() && self.view.lacks_volumes(it);
        let is_hopeless = self.deployment().is_none()
            && self.view.state.stopped_of(&self.app.id).any(|it| is_lost(it));
        (waited > MAX_WAIT_SECONDS || is_hopeless).then(|| {
            let (share, reason) = (self.share(item.count), self.view.reason(&item, self.now));
            format!("{share} could not be launched for {waited:.0} s: {reason}")
        })
    }

    fn blocked_handover(&self) -> Option<String> {
        let blocked = self.view.waiting_for_handover(&self.app.id)?;
        let (share, waited) = (self.share(blocked.instances), self.age(blocked.since));
        (waited > MAX_WAIT_SECONDS)
            .then(|| format!("{share} could not be replaced for {waited:.0} s: {}", blocked.reason))
    }

    fn long_staging(&self) -> Option<String> {
        let is_late = |instance: &&Instance| {
            matches!(instance.state, TaskState::Staging | TaskState::Starting)
                && self.age(instance.staged_at) > MAX_STAGING_SECONDS
        };
        let late = || self.current().filter(is_late);
        let first = late().min_by_key(|instance| instance.staged_at)?;
        let (share, age) = (self.share(late().count()), self.age(first.staged_at));
        let (host, state) = (&first.host, first.state.as_str());
        Some(format!("{share} did not start (on {host}: {state} after {age:.0} s)"))
    }

    /// The app's `unreachableStrategy` may delay the replacement, or forbid it.
    fn unreachable(&self) -> Option<String> {
        let is_lost = |instance: &&Instance| {
            instance.unreachable_since.is_some_and(|at| self.age(at) > MAX_WAIT_SECONDS)
        };
        let all = self.view.state.instances_of(&self.app.id);
        let host = &all.map(|it| &**it).find(is_lost)?.host;
        let reachable = self.instances().filter(|i| i.unreachable_since.is_none()).count();
        let missing = self.wanted().saturating_sub(reachable);
        (missing > 0).then(|| {
            format!("{} cannot be reached (on {host}), without a replacement", self.share(missing))
        })
    }

    fn stalled_deployment(&self) -> Option<String> {
        let (deployment, _) = self.deployment().filter(|_| self.canary.is_none())?;
        let promoted = deployment.targets.first().and_then(|target| target.since);
        let launches = self.instances().map(|instance| instance.staged_at).chain(promoted);
        let idle = self.age(launches.chain([deployment.version, self.view.leading_since]).max()?);
        let stop_seconds = self.app.task_kill_grace_period_seconds.unwrap_or(0) as f64;
        (idle > MAX_IDLE_SECONDS + self.start_seconds() + stop_seconds).then(|| {
            self.not_ready(0.0).unwrap_or(format!("no instance was launched for {idle:.0} s"))
        })
    }

    /// The deployment that waits for this app.
    fn deployment(&self) -> Option<(&Deployment, Action)> {
        let mut locks = self.view.state.locks(&self.app.id);
        let lock =
            locks.find(|lock| !lock.waits_for_dependencies() && !lock.waits_for_command())?;
        if lock.waits_for_promotion() && self.canary.is_none() {
            return None;
        }
        let is_unfinished = self.view.unfinished.contains_key(&self.app.id)
            && (self.canary.is_none() || self.is_candidate());
        is_unfinished.then_some((&**lock.deployment, lock.target.action))
    }

    /// The failures of the current configuration, unless a replacement has long had its chance.
    fn streak(&self) -> Option<&FailureStreak> {
        let delay = self.app.max_launch_delay_seconds as f64;
        let max_age = delay + self.start_seconds() + 2.0 * LONG_RUN_SECONDS;
        self.view.state.failure_streaks.get(&self.app.id).filter(|streak| {
            streak.config_version == self.app.config_version()
                && self.age(streak.last.timestamp) < max_age
        })
    }

    /// Whether a replacement, or every instance, is healthy and has run for `min_run` seconds.
    fn has_recovered(&self, streak: &FailureStreak, min_run: f64) -> bool {
        let is_stable = |instance: &&Instance| {
            instance.is_running()
                && instance.started_at.is_some_and(|at| self.age(at) >= min_run)
                && self.results(instance).iter().all(|result| result.alive == Some(true))
        };
        let stable = || self.current().filter(is_stable);
        stable().any(|instance| instance.staged_at > streak.last.timestamp)
            || stable().count() >= self.wanted()
    }

    /// The time after which each health check of a running task must have a result.
    fn start_seconds(&self) -> f64 {
        let limits = self.app.health_checks.iter().map(|check| {
            let first = [check.delay_seconds, check.grace_period_seconds];
            first.into_iter().chain([check.interval_seconds, check.timeout_seconds]).map(f64::from)
        });
        let min_run = self.app.labelled_min_run().unwrap_or_default().as_secs_f64();
        limits.map(|seconds| seconds.sum::<f64>()).fold(min_run, f64::max)
    }

    /// The instances that are not being killed.
    fn instances(&self) -> impl Iterator<Item = &Instance> {
        let all = self.view.state.instances_of(&self.app.id).map(|instance| &**instance);
        let is_own =
            |it: &Instance| self.canary.is_none_or(|canary| canary.has(it) == self.is_candidate());
        all.filter(move |instance| instance.goal == Goal::Running && is_own(instance))
    }

    fn is_candidate(&self) -> bool {
        self.canary.is_some_and(|canary| canary.candidate.version == self.app.version)
    }

    /// Those of [`Self::instances`] with the current configuration.
    fn current(&self) -> impl Iterator<Item = &Instance> {
        self.instances().filter(|instance| instance.config_version == self.app.config_version())
    }

    fn results(&self, instance: &Instance) -> &[CheckResult] {
        let results = self.view.health.get(&instance.app).and_then(|all| all.get(&instance.id));
        results.map(|results| results.as_slice()).unwrap_or_default()
    }

    /// `2 of 3 instances`.
    fn share(&self, count: usize) -> String {
        match count.max(self.wanted()) {
            1 => "its instance".to_owned(),
            all => format!("{count} of {all} instances"),
        }
    }

    fn wanted(&self) -> usize {
        let of_canary = self.canary.filter(|_| self.is_candidate()).map(|canary| canary.wanted);
        of_canary.unwrap_or_else(|| self.view.state.wanted_instances(self.app))
    }

    fn age(&self, time: Timestamp) -> f64 {
        time.seconds_until(self.now)
    }
}
