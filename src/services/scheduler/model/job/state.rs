use super::{JobName, JobRun};
use crate::model::Timestamp;
pub use mesoform_api::jobs::{Counters, Skip};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The part of a job that changes while it runs. It is one record, so that a due time is consumed
/// in the same write that creates its run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobState {
    /// The first time of the schedule that was neither run nor skipped.
    pub next_due: Option<Timestamp>,
    /// The latest time of the schedule that was run or skipped.
    pub last_due: Option<Timestamp>,
    /// The number of the latest run.
    pub last_number: u64,
    /// The runs that have not ended, oldest first.
    pub runs: Vec<JobRun>,
    /// The number of runs whose end counts for the children.
    pub completions: u64,
    /// The `completions` of each parent when the latest run was started.
    pub parent_completions: BTreeMap<JobName, u64>,
    pub counters: Counters,
    pub last_skip: Option<Skip>,
    /// Whether successes of parents were discarded since the latest run was started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_discarded_round: bool,
    /// The quorum in which the state was written. A different one shows that it is from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum_id: Option<u64>,
    /// After a restore, the runs for earlier times than this get no further attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded_by: Option<Timestamp>,
    /// Only in the record, in place of `runs`: their numbers, if each has a record of its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub separate_runs: Vec<u64>,
}
