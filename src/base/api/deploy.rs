//! What a deployment changes.

use crate::releases::{OnFailure, RollbackPlan, Turn};
use crate::risks::Risk;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DeployPlan {
    /// Null in a dry run, and if nothing changes.
    pub deployment_id: Option<String>,
    pub apps: Vec<AppPlan>,
    pub changed_groups: BTreeMap<String, Action>,
    /// The running deployments that only `force` replaces.
    pub locked_by: Vec<String>,
    /// The failing apps that are launched again, even if nothing changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retried: Vec<String>,
    /// The app that gets a canary, or whose canary gets another share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub canary: Option<String>,
    pub warnings: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<JobPlan>,
    /// The apps that are removed when the others are ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_last: Vec<String>,
    /// The running deployment that already has these definitions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attached_to: Option<String>,
    /// If it is set, the plan is incomplete, and may still change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits: Option<Turn>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub risks: Vec<Risk>,
    /// Whether the cluster refuses the risks that a request does not allow.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub safeguards: bool,
    /// The images that the defined apps and jobs now get from a registry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub registry_images: Vec<String>,
    /// Version 0.5 omits it, and keeps trying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_failure: Option<OnFailure>,
    /// Why the release could only fail. The scheduler refuses it with status 409.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<String>,
    /// The project has changed since the revision in `base`, so the client must translate its files again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_outdated: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackPlan>,
}

impl DeployPlan {
    pub fn changes(&self) -> usize {
        self.apps.iter().filter(|app| app.action != Action::None).count()
            + self.changed_groups.len()
    }

    pub fn unused_volumes(&self) -> impl Iterator<Item = &String> {
        self.apps.iter().flat_map(|app| &app.unused_volumes)
    }

    /// An app that needs instances, and could start none.
    pub fn without_secrets(&self) -> Option<&str> {
        self.apps
            .iter()
            .find(|app| app.instances > 0 && !app.missing_secrets.is_empty())
            .map(|app| app.id.as_str())
    }

    pub fn fits(&self) -> bool {
        self.apps.iter().filter_map(|app| app.fit.as_ref()).all(|fit| fit.fits)
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct AppPlan {
    pub id: String,
    pub action: Action,
    pub instances: usize,
    /// Null if the app is removed.
    pub version: Option<String>,
    pub differences: Vec<Difference>,
    /// Only in a dry run.
    pub fit: Option<Fit>,
    /// Those of the warnings that name a volume which this change leaves without an app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused_volumes: Vec<String>,
    /// The secrets of which its instances have earlier values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub old_secrets: Vec<String>,
    /// Why its tasks could not get their secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_secrets: Vec<String>,
    /// If a migration runs: the start of the id of its task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pre_deploy_task: Option<String>,
    /// It changes only after the canary of another app is promoted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_promotion: bool,
}

names! {
    Action {
        Create = "create",
        Update = "update",
        Scale = "scale",
        Remove = "remove",
        None = "none",
    }
}

/// Stands for a value that may be a secret.
pub const HIDDEN: &str = "(hidden)";

/// A changed field. A missing value is null, and one that may be a secret is `(hidden)`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Difference {
    /// For example `healthChecks[0].path`.
    pub field: String,
    pub before: Option<Value>,
    pub after: Option<Value>,
}

/// Whether the instances that an app lacks can be launched.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Fit {
    pub fits: bool,
    pub needed: usize,
    pub placed: usize,
    /// Why the others cannot be placed.
    pub reason: Option<String>,
}

/// Marathon's answer to a change.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Started {
    pub version: String,
    pub deployment_id: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobPlan {
    /// Why its runs could not get their secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_secrets: Vec<String>,
    pub name: String,
    pub change: Action,
    /// Whether the change causes a run that waits for neither a time nor a parent. Release 0.3.0 omits it.
    pub runs_at_once: Option<bool>,
    /// Describes the run that the change starts.
    pub announcement: Option<String>,
    #[serde(default)]
    pub differences: Vec<Difference>,
}
