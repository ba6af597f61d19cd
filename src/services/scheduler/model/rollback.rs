use super::{AppId, Timestamp};
use mesoform_api::apps::KeptBecause;
use mesoform_api::releases::ReleaseSource;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A release that has failed, or missed its deadline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The id of the deployment.
    pub deployment: String,
    /// The version that it deployed.
    pub version: Timestamp,
    /// The app that was not ready.
    pub app: AppId,
    pub timestamp: Timestamp,
    pub reason: String,
    /// Only for a release that is all or nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<Undo>,
}

/// How the scheduler has undone a release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Undo {
    /// The id of the deployment that undoes it; `None` if the release was refused before it changed anything.
    pub deployment: Option<String>,
    /// The version of that deployment, or else of the refusal.
    pub version: Timestamp,
    /// All apps of the request, changed or not.
    pub named: BTreeSet<AppId>,
    pub restored: BTreeSet<AppId>,
    pub kept: BTreeMap<AppId, KeptBecause>,
    /// The apps that lose a protection which the release had added.
    pub unprotected: BTreeSet<AppId>,
    pub has_migrated: bool,
    pub source: ReleaseSource,
    pub task: Option<FailedTask>,
}

/// The task whose output most likely explains a failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FailedTask {
    pub id: String,
    pub agent_id: String,
    /// The names of the secrets whose values must not be in `output`.
    pub secrets: BTreeSet<String>,
    /// The last lines; `None` until the leader has read them.
    pub output: Option<Vec<String>>,
}

impl Rollback {
    /// Whether the scheduler has taken this release's version away from `app`.
    pub fn has_restored(&self, app: &AppId) -> bool {
        self.undo.as_ref().is_some_and(|undo| undo.restored.contains(app))
    }
}
