//! A job with its runs, and the phases of a run.

use crate::core::runs::RunEnd;
use crate::model::job::{
    Attempt, JobDefinition, JobName, JobRun, JobState, Outcome, Overlap, Phase, Schedule,
};
use crate::model::{AppId, Goal, Instance, Timestamp};
use mesoform_mesos::TaskState;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq)]
pub struct Job {
    pub definition: Arc<JobDefinition>,
    pub state: JobState,
    /// The latest runs that have ended, by number.
    pub history: Arc<BTreeMap<u64, Arc<JobRun>>>,
}

impl Job {
    pub(super) fn new(definition: Arc<JobDefinition>) -> Self {
        Self { definition, state: JobState::default(), history: Arc::default() }
    }

    pub fn name(&self) -> &JobName {
        &self.definition.name
    }

    /// Whether the runs for all times of the schedule have ended.
    pub fn is_finished(&self) -> bool {
        let JobState { next_due, last_due, runs, .. } = &self.state;
        let has_times = || self.definition.schedule.as_ref().and_then(Schedule::first).is_some();
        next_due.is_none() && last_due.is_some() && runs.is_empty() && has_times()
    }

    /// A run that has not ended.
    pub fn run(&self, number: u64) -> Option<&JobRun> {
        self.state.runs.iter().find(|run| run.number == number)
    }

    /// The runs that have not ended and the history, newest first.
    pub fn all_runs(&self) -> Vec<&JobRun> {
        let ended = self.history.values().map(Arc::as_ref);
        let by_number: BTreeMap<_, _> =
            ended.chain(&self.state.runs).map(|run| (run.number, run)).collect();
        by_number.into_values().rev().collect()
    }

    pub(super) fn run_with_attempt(&self, id: &AppId) -> Option<&JobRun> {
        self.state.runs.iter().find(|run| run.specification_id() == Some(id))
    }

    fn run_mut(&mut self, number: u64) -> Option<&mut JobRun> {
        self.state.runs.iter_mut().find(|run| run.number == number)
    }

    /// Gives an attempt to each waiting run that may start.
    pub(super) fn start_waiting_runs(&mut self, mut new_id: impl FnMut() -> AppId) {
        let allowed = if self.definition.overlap == Overlap::Allow { usize::MAX } else { 1 };
        for run in self.state.runs.iter_mut().take(allowed) {
            if run.phase == Phase::Waiting && run.stopping_as.is_none() {
                run.phase = Phase::Started(new_id());
            }
        }
    }

    /// Requests the end of the runs that `is_selected` accepts, and returns their numbers.
    pub(super) fn kill_runs(&mut self, is_selected: impl Fn(u64) -> bool) -> Vec<u64> {
        let selected = self.state.runs.iter_mut().filter(|run| is_selected(run.number));
        let kill = |run: &mut JobRun| {
            run.stopping_as.get_or_insert(Outcome::Killed);
            run.number
        };
        selected.map(kill).collect()
    }

    /// Ends the runs that are being stopped and have no specification to wait for.
    pub(super) fn end_stopped_runs(&mut self, exists: impl Fn(&AppId) -> bool, now: Timestamp) {
        let idle =
            self.state.runs.iter().filter(|run| !run.specification_id().is_some_and(&exists));
        let stopped = idle.filter_map(|run| Some((run.number, run.stopping_as?)));
        for (number, outcome) in stopped.collect::<Vec<_>>() {
            self.end_run(number, outcome, now);
        }
    }

    /// The retry delay or the time limit of a run is over.
    pub(super) fn expire_timer(&mut self, number: u64) {
        match self.run_mut(number) {
            Some(run) if run.phase == Phase::Retrying => run.phase = Phase::Waiting,
            Some(run) => drop(run.stopping_as.get_or_insert(Outcome::TimedOut)),
            None => {}
        }
    }

    pub(super) fn end_attempt(&mut self, end: &RunEnd, now: Timestamp) {
        let is_async = self.definition.is_async;
        let number = self.run_with_attempt(&end.run.id).map(|run| run.number);
        let Some(run) = number.and_then(|number| self.run_mut(number)) else { return };
        if let Some(instance) = &end.instance {
            let message = match end.state {
                TaskState::Unreachable => "its agent was unreachable for too long".to_owned(),
                _ => end.message.clone(),
            };
            let exit_code = end.exit_code();
            let attempt = run.current_attempt(instance);
            run.add_attempt(Attempt { ended_at: Some(now), exit_code, message, ..attempt });
        }
        let was_killed = end.instance.as_ref().is_none_or(|it| it.goal != Goal::Running);
        let number = run.number;
        let outcome = match (end.state, run.stopping_as) {
            (TaskState::Finished, _) if is_async => {
                run.phase = Phase::Detached;
                return self.apply_report(number, now);
            }
            (TaskState::Finished, _) => Outcome::Succeeded,
            (_, Some(outcome)) => outcome,
            _ if was_killed => Outcome::Killed,
            (TaskState::Failed | TaskState::Error | TaskState::Killed, None) => Outcome::Failed,
            (_, None) => Outcome::Lost,
        };
        self.retry_or_end(number, outcome, now);
    }

    /// Records the result of an asynchronous run. It counts once the task has ended, too.
    pub(super) fn report(&mut self, number: u64, code: i32, now: Timestamp) {
        let Some(run) = self.run_mut(number) else { return };
        run.reported_code = Some(code);
        self.apply_report(number, now);
    }

    fn apply_report(&mut self, number: u64, now: Timestamp) {
        let Some(run) = self.run_mut(number).filter(|run| run.phase == Phase::Detached) else {
            return;
        };
        let Some((code, attempt)) = run.reported_code.zip(run.attempts.last_mut()) else { return };
        (attempt.ended_at, attempt.exit_code) = (Some(now), Some(code));
        attempt.message = format!("reported the status {code}");
        self.retry_or_end(
            number,
            if code == 0 { Outcome::Succeeded } else { Outcome::Failed },
            now,
        );
    }

    fn retry_or_end(&mut self, number: u64, outcome: Outcome, now: Timestamp) {
        let retries = self.definition.retries;
        let Some(run) = self.run_mut(number) else { return };
        if matches!(outcome, Outcome::Failed | Outcome::Lost) && run.attempt < retries {
            (run.phase, run.reported_code) = (Phase::Retrying, None);
            run.attempt += 1;
        } else {
            self.end_run(number, outcome, now);
        }
    }

    /// Moves a run to the history.
    fn end_run(&mut self, number: u64, outcome: Outcome, now: Timestamp) {
        let Some(index) = self.state.runs.iter().position(|run| run.number == number) else {
            return;
        };
        let run = self.state.runs.remove(index);
        if outcome == Outcome::Succeeded {
            self.state.counters.add_success(now);
        } else if outcome.is_error() {
            tracing::warn!(job = %self.name(), run = number, ?outcome, "a run has failed");
            self.state.counters.add_error(now);
        }
        if outcome == Outcome::Succeeded || outcome.is_error() && self.definition.soft_error {
            self.state.completions += 1;
        }
        let ended = JobRun { phase: Phase::Ended { outcome, at: now }, stopping_as: None, ..run };
        let history = Arc::make_mut(&mut self.history);
        // A leader that failed in the middle of a commit may have stored this run already.
        history.remove(&number);
        // The new entry always stays, since a client may wait for its result.
        while history.len() >= self.definition.kept_runs() {
            history.pop_first();
        }
        history.insert(number, Arc::new(ended));
    }
}

impl JobRun {
    /// The attempt whose task has not ended.
    pub fn current_attempt(&self, instance: &Instance) -> Attempt {
        Attempt {
            number: self.attempt + 1,
            task_id: instance.task_id(),
            agent_id: instance.agent_id.clone(),
            host: instance.host.clone(),
            launched_at: instance.staged_at,
            ended_at: None,
            exit_code: None,
            message: String::new(),
        }
    }
}
