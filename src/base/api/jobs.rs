//! Jobs and their runs.

use crate::Timestamp;
pub use crate::deploy::JobPlan;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobRow {
    pub name: String,
    pub state: JobState,
    pub schedule: Option<String>,
    pub time_zone: Option<String>,
    pub parents: Vec<String>,
    pub next_run: Option<Timestamp>,
    /// Newest first.
    pub runs: Vec<Run>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobDetails {
    #[serde(flatten)]
    pub row: JobRow,
    pub next_runs: Vec<NextRun>,
    /// The parents that must succeed before the next run.
    pub awaited_parents: Vec<String>,
    pub children: Vec<String>,
    /// This job and those that are connected with it, nearest first.
    pub related: Vec<RelatedJob>,
    #[serde(flatten)]
    pub counters: Counters,
    pub last_skip: Option<Skip>,
    /// The definition.
    pub job: Value,
}

names! {
    /// The state of a run. A job has that of its oldest run that has not ended, or else of its latest run.
    JobState {
        /// Only of a job.
        New = "new",
        /// Only of a job.
        Disabled = "disabled",
        /// An earlier run has not ended.
        Waiting = "waiting",
        /// It waits for an agent.
        Queued = "queued",
        Starting = "starting",
        Running = "running",
        Unreachable = "unreachable",
        Retrying = "retrying",
        Stopping = "stopping",
        Succeeded = "succeeded",
        Failed = "failed",
        TimedOut = "timed-out",
        Lost = "lost",
        Killed = "killed",
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct NextRun {
    pub time: Timestamp,
    /// In the zone of the schedule.
    pub local: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RelatedJob {
    pub name: String,
    pub state: JobState,
    pub parents: Vec<String>,
}

/// The counters of Chronos. Clients can set them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Counters {
    pub success_count: u64,
    pub error_count: u64,
    pub errors_since_last_success: u64,
    pub last_success: Option<Timestamp>,
    pub last_error: Option<Timestamp>,
}

impl Counters {
    pub fn add_success(&mut self, now: Timestamp) {
        self.success_count += 1;
        self.errors_since_last_success = 0;
        self.last_success = Some(now);
    }

    pub fn add_error(&mut self, now: Timestamp) {
        self.error_count += 1;
        self.errors_since_last_success += 1;
        self.last_error = Some(now);
    }
}

/// A due time without a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Skip {
    pub due: Timestamp,
    pub reason: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Run {
    pub number: u64,
    pub state: JobState,
    pub trigger: Trigger,
    pub due: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub exit_code: Option<i32>,
    /// Why the run waits or has failed.
    pub message: String,
    /// Oldest first, with the current one. Lists of jobs leave them out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attempts: Vec<Attempt>,
}

impl Run {
    pub fn has_failed(&self) -> bool {
        matches!(self.state, JobState::Failed | JobState::TimedOut | JobState::Lost)
    }
}

names! {
    /// Why a run was started.
    Trigger {
        Schedule = "schedule",
        Parents = "parents",
        Manual = "manual",
    }
}

/// A task of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    /// From 1.
    pub number: u32,
    pub task_id: String,
    pub agent_id: String,
    pub host: String,
    pub launched_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    /// 128 + N for the signal N, as in a shell.
    pub exit_code: Option<i32>,
    pub message: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RunRequest {
    /// Words as in a shell, which replace the job's arguments.
    #[serde(default)]
    pub arguments: String,
}

/// The runs that a request has started or killed.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RunNumbers {
    pub runs: Vec<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct JobPlanList {
    pub jobs: Vec<JobPlan>,
    pub warnings: Vec<String>,
}

/// A job that fails, or does not run in time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct JobProblem {
    pub job: String,
    pub kind: JobProblemKind,
    /// The number of the run that shows the problem.
    pub run: u64,
    pub cause: String,
    pub remedy: String,
}

names! {
    /// Completes "the job NAME is".
    JobProblemKind {
        Failing = "failing",
        Waiting = "waiting",
        Stuck = "stuck",
        Overdue = "overdue",
    }
}
