//! What a release has beside the definitions of its apps, which name their images and files by digest.

use super::job::{Counters, JobDefinition};
use super::{AppId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// It is part of its deployment. After a success, it is kept for rollbacks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Release {
    /// The apps whose rollback also undoes `jobs`.
    pub apps: BTreeSet<AppId>,
    pub jobs: Vec<JobUpdate>,
    /// The apps to remove at the end, if they still have this version of their configuration.
    pub removals: BTreeMap<AppId, Timestamp>,
    /// The secrets whose new values arrive with it. The time at which a value was set is its revision.
    pub secrets: BTreeMap<String, Timestamp>,
}

impl Release {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether anything is left to do when the apps are ready.
    pub fn has_last_step(&self) -> bool {
        !self.jobs.is_empty() || !self.removals.is_empty()
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobUpdate {
    /// `None`: the release creates the job.
    pub before: Option<Arc<JobDefinition>>,
    pub after: Arc<JobDefinition>,
    /// For a new job.
    pub counters: Counters,
    /// Then it starts no run.
    pub is_rollback: bool,
}
