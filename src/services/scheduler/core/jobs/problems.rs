//! Finds the jobs that need their operator. `mesoform status`, the web UI, the metrics and the events
//! all show this list. To add a problem, write a method of [`Check`], and list it in `job_problem`.

use super::Job;
use super::triggers::MAX_RUNS;
use crate::core::View;
use crate::model::job::{JobRun, Outcome, Overlap, Phase};
use crate::model::{Instance, Timestamp};
pub use mesoform_api::jobs::{JobProblem, JobProblemKind};

/// How long a run may wait for resources or for its agent.
const MAX_WAIT_SECONDS: f64 = 30.0;
/// The same if the job is already due again.
const MAX_WAIT_SECONDS_IF_DUE: f64 = 10.0;
/// How long a job may be due while an earlier run continues.
const MAX_DELAY_SECONDS: f64 = 60.0;
/// This many failed attempts are a problem, even if the run has further retries.
const MAX_FAILED_ATTEMPTS: u32 = 3;

impl View {
    /// At most one problem for each job.
    pub fn job_problems(&self, now: Timestamp) -> impl Iterator<Item = JobProblem> {
        self.state.jobs.all().filter_map(move |job| self.job_problem(job, now))
    }

    /// A disabled job has no problem.
    pub fn job_problem(&self, job: &Job, now: Timestamp) -> Option<JobProblem> {
        let check = (!job.definition.disabled).then_some(Check { view: self, job, now })?;
        let mut open = job.state.runs.iter();
        open.find_map(|run| check.unreachable(run).or_else(|| check.long_wait(run)))
            .or_else(|| check.long_run())
            .or_else(|| check.failure())
            .or_else(|| check.missed_time())
    }
}

/// The check of one job at one time.
struct Check<'a> {
    view: &'a View,
    job: &'a Job,
    now: Timestamp,
}

impl Check<'_> {
    fn unreachable(&self, run: &JobRun) -> Option<JobProblem> {
        let Instance { host, unreachable_since, .. } = self.instance(run)?;
        let seconds = self.excessive_wait((*unreachable_since)?)?;
        let cause = format!("is on {host}, which has been unreachable for {seconds:.0} s");
        let remedy = format!("repair that host, or give the run up with {}", self.kill(run));
        Some(self.problem(JobProblemKind::Stuck, run, &cause, remedy))
    }

    fn long_wait(&self, run: &JobRun) -> Option<JobProblem> {
        let item = self.view.queue_item(run.specification_id()?)?;
        let mut since = item.app.version;
        // With `replace`, a run continues the wait of the one that it has replaced.
        for earlier in self.job.history.values().rev().take_while(|it| it.attempts.is_empty()) {
            if end_of(earlier).is_some_and(|(_, at)| at.seconds_until(since) < 1.0) {
                since = earlier.due;
            }
        }
        let seconds = self.excessive_wait(since)?;
        let reason = self.view.reason(&item, self.now);
        let cause = format!("could not be launched for {seconds:.0} s: {reason}");
        let remedy = "add or repair agents, or change what the job needs and deploy it again";
        Some(self.problem(JobProblemKind::Waiting, run, &cause, remedy.to_owned()))
    }

    /// A run blocks the next one, and takes twice as long as each success in the history.
    fn long_run(&self) -> Option<JobProblem> {
        let runs = &self.job.state.runs;
        let blocks = self.job.definition.overlap != Overlap::Allow || runs.len() >= MAX_RUNS;
        let run = runs.first().filter(|_| blocks)?;
        let start = match run.phase {
            Phase::Detached => run.attempts.last()?.launched_at,
            _ => self.instance(run)?.staged_at,
        };
        let successes = self.job.history.values().filter_map(|it| match end_of(it)? {
            (Outcome::Succeeded, at) => Some(it.attempts.last()?.launched_at.seconds_until(at)),
            _ => None,
        });
        let (due, seconds) = (self.due_again(start)?, start.seconds_until(self.now));
        let is_late = due.seconds_until(self.now) > MAX_DELAY_SECONDS;
        (is_late && seconds > 2.0 * successes.fold(0.0, f64::max)).then(|| {
            let cause =
                format!("has not ended after {seconds:.0} s, and the next was due at {due}");
            let kill = self.kill(run);
            let remedy =
                format!("wait, or stop it with {kill}; `maxCompletionTime` limits each run");
            self.problem(JobProblemKind::Overdue, run, &cause, remedy)
        })
    }

    /// The latest run that has failed since the last success.
    fn failure(&self) -> Option<JobProblem> {
        let ended = self.job.history.values().map(|run| &**run);
        let failures =
            ended.chain(&self.job.state.runs).filter_map(|run| Some((run, self.failed_at(run)?)));
        let (run, at) = failures.max_by_key(|(_, at)| *at)?;
        // The counter also has successes without a run, but clients of Chronos can reset it.
        if successes_of(self.job)
            .chain(self.job.state.counters.last_success)
            .any(|success| success >= at)
        {
            return None;
        }
        let attempt = run.attempts.last()?;
        let message = match end_of(run) {
            Some((Outcome::TimedOut, _)) => "exceeded maxCompletionTime",
            _ => &attempt.message,
        };
        let cause = format!("failed on {}: {message}", attempt.host);
        let logs = self.command("logs", &format!(" --run {}", run.number));
        let run_again = self.command("run", "");
        let remedy =
            format!("see {logs}, correct the job, and then {run_again}; or disable or remove it");
        Some(self.problem(JobProblemKind::Failing, run, &cause, remedy))
    }

    fn failed_at(&self, run: &JobRun) -> Option<Timestamp> {
        let retried = run.attempts.iter().find(|attempt| attempt.number == run.attempt);
        let counts = match end_of(run) {
            Some((outcome, at)) if outcome.is_error() => return Some(at),
            // The next run may replace each run before its last retry.
            Some((outcome, _)) => {
                outcome == Outcome::Killed && self.job.definition.overlap == Overlap::Replace
            }
            None => {
                run.attempt >= MAX_FAILED_ATTEMPTS || self.due_again(retried?.launched_at).is_some()
            }
        };
        retried?.ended_at.filter(|_| counts)
    }

    /// The latest time was skipped although no run was open, since no scheduler led then.
    fn missed_time(&self) -> Option<JobProblem> {
        let (state, schedule) = (&self.job.state, self.job.definition.schedule.as_ref()?);
        let (skip, last) = (state.last_skip.as_ref()?, self.job.history.values().next_back()?);
        let is_missed = skip.due > end_of(last)?.1.max(schedule.defined_at());
        (is_missed && state.runs.is_empty()).then(|| {
            let cause = format!("is its last one; {} was skipped, since {}", skip.due, skip.reason);
            let remedy = format!("{} makes up for it", self.command("run", ""));
            self.problem(JobProblemKind::Overdue, last, &cause, remedy)
        })
    }

    /// The length of a wait in seconds, if it is too long.
    fn excessive_wait(&self, since: Timestamp) -> Option<f64> {
        let limit = self.due_again(since).map_or(MAX_WAIT_SECONDS, |_| MAX_WAIT_SECONDS_IF_DUE);
        Some(since.seconds_until(self.now)).filter(|seconds| *seconds > limit)
    }

    /// When the job has become due after `time`.
    fn due_again(&self, time: Timestamp) -> Option<Timestamp> {
        if let Some(schedule) = &self.job.definition.schedule {
            return schedule.after(time).filter(|due| *due <= self.now);
        }
        let first_success = |parent: &Job| {
            successes_of(parent).chain(parent.completed_at()).filter(|at| *at > time).min()
        };
        let mut parents = self.job.parents(&self.view.state.jobs);
        parents.try_fold(time, |due, parent| Some(due.max(first_success(parent)?)))
    }

    fn instance(&self, run: &JobRun) -> Option<&Instance> {
        self.view.state.instances.get(run.specification_id()?)?.values().next().map(|it| &**it)
    }

    fn kill(&self, run: &JobRun) -> String {
        self.command("kill", &format!(" --run {}", run.number))
    }

    fn command(&self, action: &str, options: &str) -> String {
        let name = shlex::try_quote(self.job.name().as_str()).unwrap_or_default();
        format!("`mesoform job {action} {name}{options}`")
    }

    fn problem(
        &self,
        kind: JobProblemKind,
        run: &JobRun,
        cause: &str,
        remedy: String,
    ) -> JobProblem {
        let (job, run) = (self.job.name().clone(), run.number);
        JobProblem { job: job.to_string(), kind, run, cause: format!("run {run} {cause}"), remedy }
    }
}

fn end_of(run: &JobRun) -> Option<(Outcome, Timestamp)> {
    match run.phase {
        Phase::Ended { outcome, at } => Some((outcome, at)),
        _ => None,
    }
}

/// When the successful runs in the history have ended.
fn successes_of(job: &Job) -> impl Iterator<Item = Timestamp> {
    let ends = job.history.values().filter_map(|run| end_of(run));
    ends.filter(|(outcome, _)| *outcome == Outcome::Succeeded).map(|(_, at)| at)
}
