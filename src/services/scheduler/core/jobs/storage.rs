//! The records of a job. Its open runs are part of its state, unless they are many: the quorum keeps
//! each revision of a record for an hour.

use super::Job;
use crate::core::{Op, Output};
use crate::model::job::{JobRun, JobState};
use crate::records;
use std::sync::Arc;

/// With more open runs, each has a record of its own, and the state needs format 4.
const MAX_RUNS_IN_STATE: usize = 10;

impl Job {
    /// Adds the records that differ from those of `old`, and returns whether there are any.
    pub(in crate::core) fn write_changes(&self, old: Option<&Self>, output: &mut Output) -> bool {
        let (name, count) = (self.name(), output.ops.len());
        if old.is_none_or(|old| !Arc::ptr_eq(&old.definition, &self.definition)) {
            output.put(records::job_definition_key(name), &*self.definition);
        }
        if let Some(old) = old.filter(|old| !Arc::ptr_eq(&old.history, &self.history)) {
            for (number, run) in self.history.iter() {
                if !old.history.get(number).is_some_and(|old| Arc::ptr_eq(old, run)) {
                    output.put(records::job_run_key(name, *number), &**run);
                }
            }
            let removed = old.history.keys().filter(|number| !self.history.contains_key(number));
            output.ops.extend(removed.map(|n| Op::Delete { key: records::job_run_key(name, *n) }));
        }
        if old.is_none_or(|old| old.state != self.state) {
            self.write_state(old, output);
        }
        output.ops.len() > count
    }

    /// The record of a run exists whenever the state names it, also between two transactions.
    fn write_state(&self, old: Option<&Self>, output: &mut Output) {
        let key = |run: &JobRun| records::job_open_run_key(self.name(), run.number);
        let (before, record) =
            (old.map(Self::separate_runs).unwrap_or_default(), self.state_record());
        for run in self.separate_runs().iter().filter(|run| !before.contains(run)) {
            output.put(key(run), run);
        }
        if old.is_none_or(|old| old.state_record() != record) {
            output.put(records::job_state_key(self.name()), &record);
        }
        let removed = before.iter().filter(|run| !record.separate_runs.contains(&run.number));
        output.ops.extend(removed.map(|run| Op::Delete { key: key(run) }));
    }

    /// Takes the state from its record, after the records of open runs were added to `state.runs`.
    pub(super) fn load_state(&mut self, mut record: JobState) -> Result<(), String> {
        for number in std::mem::take(&mut record.separate_runs) {
            let missing = || format!("names the run {number}, which has no record");
            record.runs.push(self.run(number).ok_or_else(missing)?.clone());
        }
        self.state = record;
        Ok(())
    }

    fn separate_runs(&self) -> &[JobRun] {
        if self.state.runs.len() > MAX_RUNS_IN_STATE { &self.state.runs } else { &[] }
    }

    fn state_record(&self) -> JobState {
        let mut record = self.state.clone();
        if !self.separate_runs().is_empty() {
            record.separate_runs = record.runs.drain(..).map(|run| run.number).collect();
        }
        record
    }
}
