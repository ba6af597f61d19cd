//! Starts the runs of jobs when they are due, and records their results. Each attempt of a run is a
//! run specification (`core/runs.rs`), which is placed and launched like an app.
//!
//! A large output is committed in several transactions, so the order of its records matters. A
//! job's state names an attempt before the specification is written, and records its end before the
//! specification is deleted. After a failover between the two, the missing specification is
//! started, and the leftover one is stopped.

mod commands;
mod deploy;
mod graph;
mod job;
mod parents;
mod problems;
mod released;
mod storage;
mod table;
mod triggers;

pub use commands::{JobCommand, JobResult};
pub use deploy::{DeployMode, JobPlan};
pub use job::Job;
pub use problems::{JobProblem, JobProblemKind};
pub use table::Jobs;

use super::deadlines::Deadlines;
use super::runs::RunEnd;
use super::{Core, Now, Output};
use crate::model::job::{JobName, JobRun, Phase};
use crate::model::{AppId, Timestamp};
use std::collections::BTreeSet;
use std::time::Duration;

/// The wall clock is read at least this often, since it may be set forward.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// If more jobs are due at the same time, the first ones are launched while the others are stored.
const MAX_DUE_PER_INPUT: usize = 200;

/// When each job needs attention. A new leader derives this from the records.
#[derive(Debug, Default)]
pub struct JobTimers {
    /// Jobs that have changed since they were last converged.
    dirty: BTreeSet<JobName>,
    /// The next time of each schedule, on the wall clock since 1970.
    due: Deadlines<JobName>,
    /// The time limit or the end of the retry delay, by job and number of the run. They are on the
    /// monotonic clock, so that setting the wall clock ends no run.
    runs: Deadlines<(JobName, u64)>,
    next_wake: Option<Duration>,
    /// The number in the id of the latest attempt.
    last_attempt: u64,
}

impl JobTimers {
    pub fn new(jobs: &Jobs, now: Now) -> Self {
        let dirty: BTreeSet<JobName> = jobs.all().map(|job| job.name().clone()).collect();
        Self { next_wake: (!dirty.is_empty()).then_some(now.monotonic), dirty, ..Self::default() }
    }

    pub fn next(&self) -> Option<Duration> {
        self.next_wake
    }

    fn plan_wake(&mut self, now: Now) {
        let until_due = self.due.next().map(|due| due.saturating_sub(since_1970(now.wall)));
        let due = until_due.map(|wait| now.monotonic + wait.min(CLOCK_CHECK_INTERVAL));
        self.next_wake = due.into_iter().chain(self.runs.next()).min();
    }

    pub fn has_changes(&self) -> bool {
        !self.dirty.is_empty()
    }
}

impl Core {
    /// Handles expired timers, and the jobs that have changed.
    pub(super) fn converge_jobs(&mut self, now: Now, output: &mut Output) {
        self.check_changed_attempts(now, output);
        let JobTimers { due, dirty, .. } = &mut self.job_timers;
        let due = std::iter::from_fn(|| due.take_due(since_1970(now.wall)));
        dirty.extend(due.take(MAX_DUE_PER_INPUT).map(|(_, name)| name));
        while let Some((_, (name, number))) = self.job_timers.runs.take_due(now.monotonic) {
            self.change_job(name.as_str(), output, |job| job.expire_timer(number));
        }
        while !self.state.is_rehearsal()
            && let Some(name) = self.job_timers.dirty.pop_first()
        {
            self.converge_job(&name, now, output);
        }
        self.job_timers.plan_wake(now);
    }

    /// Records the end of an attempt in its job.
    pub(super) fn record_run_end(&mut self, end: &RunEnd, now: Now, output: &mut Output) {
        let name = end.run.job_name().unwrap_or_default();
        self.change_job(name, output, |job| job.end_attempt(end, now.wall));
    }

    /// Marks the jobs whose attempts have changed, and stops attempts that belong to no job, deployment or user.
    fn check_changed_attempts(&mut self, now: Now, output: &mut Output) {
        let changed = self.dirty.iter().filter_map(|id| self.state.runs.get(id)).cloned();
        for specification in changed.collect::<Vec<_>>() {
            let job = specification.job_name().and_then(|name| self.state.jobs.get(name));
            match job.filter(|job| job.run_with_attempt(&specification.id).is_some()) {
                Some(job) => drop(self.job_timers.dirty.insert(job.name().clone())),
                None if self.state.deployment_of_run(&specification).is_some() => {}
                None if self.state.record_of(&specification).is_some_and(|it| it.is_open()) => {}
                None if self.state.belongs_to_transfer(&specification) => {}
                None => self.stop_run(&specification.id, now, output),
            }
        }
    }

    fn converge_job(&mut self, name: &JobName, now: Now, output: &mut Output) {
        let Some(mut job) = self.state.jobs.get(name.as_str()).map(|job| Job::clone(job)) else {
            return self.job_timers.due.set(name, None);
        };
        job.skip_times_since_backup(self.state.quorum_id, now.wall);
        job.kill_superseded_runs(|id| self.state.instances.contains_key(id));
        job.end_stopped_runs(|id| self.state.runs.contains_key(id), now.wall);
        job.add_due_run(&self.state.jobs, self.leading_since, now.wall);
        job.start_waiting_runs(|| self.new_attempt_id(name, now));
        self.job_timers.due.set(name, job.next_check().map(since_1970));
        self.store_job(job.clone(), output);
        for run in &job.state.runs {
            self.converge_run(&job, run, now, output);
        }
    }

    /// Starts or stops the attempt of `run`, and starts its timer.
    fn converge_run(&mut self, job: &Job, run: &JobRun, now: Now, output: &mut Output) {
        if let Some(id) = run.specification_id() {
            if run.stopping_as.is_some() {
                return self.stop_run(id, now, output);
            }
            if !self.state.runs.contains_key(id) {
                self.start_run(job.definition.specification(id.clone(), run), now, output);
            }
        }
        let key = (job.name().clone(), run.number);
        match self.timer_of(job, run) {
            Some(_) if self.job_timers.runs.contains(&key) => {}
            Some((start, length)) => {
                let elapsed = since_1970(now.wall).saturating_sub(since_1970(start));
                let end = now.monotonic.saturating_add(length.saturating_sub(elapsed));
                self.job_timers.runs.set(&key, Some(end));
            }
            None => self.job_timers.runs.set(&key, None),
        }
    }

    /// The start and the length of the run's time limit or retry delay.
    fn timer_of(&self, job: &Job, run: &JobRun) -> Option<(Timestamp, Duration)> {
        let definition = &job.definition;
        match &run.phase {
            Phase::Started(id) => {
                Some((self.state.instances_of(id).next()?.staged_at, definition.time_limit()?))
            }
            Phase::Detached => Some((run.attempts.last()?.launched_at, definition.time_limit()?)),
            Phase::Retrying => {
                Some((run.attempts.last()?.ended_at?, definition.delay_before_retry()))
            }
            Phase::Waiting | Phase::Ended { .. } => None,
        }
    }

    /// An id with the time in milliseconds, or with a higher number if that is taken.
    fn new_attempt_id(&mut self, job: &JobName, now: Now) -> AppId {
        let last = &mut self.job_timers.last_attempt;
        loop {
            *last = (*last + 1).max(now.wall.millis().unsigned_abs());
            let id = AppId::of_job_run(job.as_str(), *last);
            if !self.state.runs.contains_key(&id) && !self.state.instances.contains_key(&id) {
                return id;
            }
        }
    }

    /// Changes the job, if it exists.
    fn change_job(&mut self, name: &str, output: &mut Output, change: impl FnOnce(&mut Job)) {
        let Some(mut job) = self.state.jobs.get(name).map(|job| Job::clone(job)) else { return };
        change(&mut job);
        self.job_timers.dirty.insert(job.name().clone());
        self.store_job(job, output);
    }

    /// Writes the records that differ. A changed job is converged again, since a further time may
    /// be due.
    fn store_job(&mut self, job: Job, output: &mut Output) {
        let (name, old) = (job.name().clone(), self.state.jobs.get(job.name().as_str()).cloned());
        if !job.write_changes(old.as_deref(), output) {
            return;
        }
        if let Some(old) = old {
            for run in &old.state.runs {
                let phase = job.run(run.number).map(|run| &run.phase);
                if phase != Some(&run.phase) || old.definition != job.definition {
                    self.job_timers.runs.set(&(name.clone(), run.number), None);
                }
            }
            if old.state.completions != job.state.completions {
                self.job_timers.dirty.extend(self.state.jobs.children(&name).cloned());
            }
        }
        self.job_timers.dirty.insert(name);
        self.state.jobs.insert(job);
    }
}

fn since_1970(time: Timestamp) -> Duration {
    Duration::from_millis(time.millis().try_into().unwrap_or(0))
}
