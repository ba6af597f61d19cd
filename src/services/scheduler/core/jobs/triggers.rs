//! Decides when a job gets a new run: the rules for missed times, for overlap, and for restores.

use super::{Job, Jobs};
use crate::model::job::{JobRun, Outcome, Overlap, Phase, Schedule, Skip, Trigger};
use crate::model::{AppId, Timestamp};
use std::time::Duration;

/// Maximum number of runs of a job that have not ended.
pub const MAX_RUNS: usize = 100;
/// A new leader runs each time that was missed for at most this long, unless `epsilon` is set.
const CATCH_UP_PERIOD: Duration = Duration::from_secs(60);
/// A run that is this late still counts as punctual, whatever `epsilon` is.
const MIN_LATENESS: Duration = Duration::from_secs(1);

impl Job {
    /// When the schedule must be checked again; `None` if the end of a run causes that check.
    pub(super) fn next_check(&self) -> Option<Timestamp> {
        self.state.next_due.filter(|_| self.may_get_run())
    }

    /// Adds at most one run.
    pub(super) fn add_due_run(&mut self, jobs: &Jobs, leading_since: Timestamp, now: Timestamp) {
        if !self.may_get_run() {
            return;
        }
        let definition = self.definition.clone();
        if let Some(schedule) = &definition.schedule {
            if let Some(due) = self.take_due_time(schedule, leading_since, now) {
                self.add_run_unless_overlapping(Trigger::Schedule, due);
            }
        } else if self.take_successes_of_parents(jobs) {
            self.add_run_unless_overlapping(Trigger::Parents, now);
        }
    }

    /// After a restore, the times since the backup may have run. Only the latest runs again.
    pub(super) fn skip_times_since_backup(&mut self, quorum_id: u64, now: Timestamp) {
        let is_restored = self.state.quorum_id.replace(quorum_id).is_some_and(|id| id != quorum_id);
        let Some(schedule) = self.definition.schedule.as_ref().filter(|_| is_restored) else {
            return;
        };
        let first = self.state.next_due.filter(|next| *next <= now);
        let latest = first.map(|first| schedule.latest(first, now));
        self.state.superseded_by = latest.or(self.state.last_due);
        if let Some(first) = first.filter(|first| Some(*first) < latest) {
            self.state.next_due = latest;
            self.skip(first, "a backup was restored");
        }
    }

    /// The runs that were open in a backup may have ended since. Their tasks continue, but they get no new ones.
    pub(super) fn kill_superseded_runs(&mut self, has_task: impl Fn(&AppId) -> bool) {
        let Some(latest) = self.state.superseded_by.take() else { return };
        let runs = self.state.runs.iter_mut();
        for run in runs.filter(|run| run.trigger == Trigger::Schedule && run.due < latest) {
            self.state.superseded_by = Some(latest);
            if run.phase != Phase::Detached && !run.specification_id().is_some_and(&has_task) {
                run.stopping_as.get_or_insert(Outcome::Killed);
            }
        }
    }

    /// Adds a run that waits for its turn, and returns its number.
    pub(super) fn add_run(
        &mut self,
        trigger: Trigger,
        due: Timestamp,
        arguments: Option<Vec<String>>,
    ) -> u64 {
        self.state.last_number += 1;
        let run = JobRun::new(self.state.last_number, trigger, due);
        self.state.runs.push(JobRun { arguments, ..run });
        self.state.last_number
    }

    fn may_get_run(&self) -> bool {
        let waits = self.definition.overlap == Overlap::Wait && !self.state.runs.is_empty();
        !self.definition.disabled && !waits
    }

    /// Advances the schedule, and returns the time to run. `next_due` only grows, so no time is
    /// returned again after the clock was set back.
    fn take_due_time(
        &mut self,
        schedule: &Schedule,
        leading_since: Timestamp,
        now: Timestamp,
    ) -> Option<Timestamp> {
        let first = self.state.next_due.filter(|next| *next <= now)?;
        let max_lateness = self.definition.max_lateness().map(|limit| limit.max(MIN_LATENESS));
        let oldest = now.plus_millis(-(max_lateness.unwrap_or(CATCH_UP_PERIOD).as_millis() as i64));
        let recent = if first >= oldest { Some(first) } else { schedule.after(oldest) };
        let missed = recent.filter(|time| match self.definition.overlap {
            Overlap::Allow => *time <= now,
            // Later times have waited for a run, and not for a leader.
            Overlap::Wait => *time <= leading_since.min(now),
            // The runs for missed times would skip or kill each other.
            Overlap::Skip | Overlap::Replace => false,
        });
        let due = missed.unwrap_or_else(|| schedule.latest(first, now));
        self.state.next_due = schedule.after(due);
        // A changed schedule may contain the time of the last run again.
        if self.state.last_due.replace(due) == Some(due) {
            return None;
        }
        if max_lateness.is_some() && due < oldest {
            self.skip(due, "it was later than epsilon allows");
            return None;
        }
        if due > first {
            self.skip(first, "a later time was due, too");
        }
        Some(due)
    }

    fn add_run_unless_overlapping(&mut self, trigger: Trigger, due: Timestamp) {
        if self.definition.overlap == Overlap::Skip && !self.state.runs.is_empty() {
            return self.skip(due, "the previous run had not ended");
        }
        if self.state.runs.len() >= MAX_RUNS {
            return self.skip(due, &format!("{MAX_RUNS} runs had not ended"));
        }
        if self.definition.overlap == Overlap::Replace {
            self.kill_runs(|_| true);
        }
        self.add_run(trigger, due, None);
    }

    fn skip(&mut self, due: Timestamp, reason: &str) {
        self.state.last_skip = Some(Skip { due, reason: reason.to_owned() });
    }
}
