//! What a release has beside the definitions of its apps, which name their images and files by digest.

use super::job::{Counters, JobDefinition};
use super::{AppDefinition, AppId, Timestamp};
use mesoform_api::projects::Project;
use mesoform_api::releases::ReleaseSource;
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
    /// The scheduler undoes it if it fails, and its old versions stay in charge until the new ones are ready.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_all_or_nothing: bool,
    /// `None` for a change through Marathon's routes, and for a release that version 0.5 has accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Before>,
    #[serde(flatten)]
    pub source: ReleaseSource,
}

/// What is needed to undo a release.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Before {
    /// The earlier version of each app that it has changed; `None`: it has created the app. Set when it ends.
    pub apps: BTreeMap<AppId, Option<Timestamp>>,
    /// The apps that it has removed. They have no history any more.
    pub removed: Vec<Arc<AppDefinition>>,
    /// The record of its Compose project, if it has changed that.
    pub project: Option<Arc<Project>>,
    /// The secrets whose values came with its request, each with the revision of that value.
    pub secrets: BTreeMap<String, Timestamp>,
    /// The release is itself a rollback.
    pub is_return: bool,
}

impl Release {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether anything is left to do when the apps are ready.
    pub fn has_last_step(&self) -> bool {
        !self.jobs.is_empty() || !self.removals.is_empty()
    }

    pub fn has_jobs_or_secrets(&self) -> bool {
        !self.jobs.is_empty() || !self.secrets.is_empty()
    }

    /// The secrets whose values came with its request, each with the revision of that value.
    pub fn brought_secrets(&self) -> impl Iterator<Item = (&String, &Timestamp)> {
        self.before.iter().flat_map(|before| &before.secrets)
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
