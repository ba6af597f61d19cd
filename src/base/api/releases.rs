//! Releases, and the commands that run with the definition of an app.

use crate::Timestamp;
use crate::risks::Risk;
use crate::secrets::SecretValue;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// All that changes together. The paths of mistakes number the apps first, and then the jobs.
#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct ReleaseRequest {
    /// Complete apps, pods and groups.
    pub apps: Vec<Value>,
    /// They change when the apps are ready.
    pub jobs: Vec<Value>,
    /// They are set when the release is accepted.
    pub secrets: BTreeMap<String, SecretValue>,
    /// The ids of apps that must end before the others change.
    pub remove_first: Vec<String>,
    /// The ids of apps that are removed when the others are ready.
    pub remove_last: Vec<String>,
    /// It is stored when the release is accepted.
    pub project: Option<crate::projects::Project>,
    /// The risks that only the client can see. The scheduler treats them like its own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub risks: Vec<Risk>,
    /// In place of all other fields: the scheduler chooses the definitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub roll_back: Option<RollbackRequest>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct RollbackRequest {
    /// Of an app or a group.
    pub id: String,
    /// The version to return to, or its start. By default, the last release is undone.
    pub version: Option<String>,
    pub keep_instances: bool,
}

/// What the scheduler has chosen for a rollback.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RollbackPlan {
    /// The version that returns. With `alreadyUndone`, the version that a further rollback would have to name.
    pub version: Option<String>,
    /// The last release has failed and was undone, so the rollback changes nothing.
    pub already_undone: bool,
    /// With `alreadyUndone`: the apps with volumes that have kept their new version, each with the version that it had before.
    pub kept: BTreeMap<String, String>,
}

names! {
    /// What the scheduler does if a release fails.
    OnFailure {
        Undo = "undo",
        KeepTrying = "keepTrying",
    }
}

/// A release that has failed in its client, such as at the build of an image.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct UnsentRelease {
    /// Of its apps or groups.
    pub ids: Vec<String>,
    /// Null: the safeguards decide.
    pub on_failure: Option<OnFailure>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ReleaseList {
    /// Newest first.
    pub releases: Vec<PastRelease>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PastRelease {
    pub version: String,
    pub is_rollback: bool,
    /// The apps and jobs that it has changed.
    pub changed: Vec<String>,
    #[serde(flatten)]
    pub source: ReleaseSource,
    /// Why it has failed; null if it has succeeded.
    pub failure: Option<String>,
}

/// Where a release is from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ReleaseSource {
    /// The short hash and the subject of the commit that its files were from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The user or token that has sent it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

/// The end of the output of the task that has made a release fail.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FailureOutput {
    /// Null if no task has run.
    pub task: Option<String>,
    /// Without the values of its secrets. Null until shortly after the failure.
    pub lines: Option<Vec<String>>,
}

/// The begin or the end of a deployment, in the history of events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReleaseEvent {
    pub state: ReleaseState,
    pub is_rollback: bool,
    /// For example `update /shop/web`.
    pub change: String,
    pub commit: Option<String>,
}

names! {
    ReleaseState {
        Begun = "begun",
        Finished = "finished",
        GivenUp = "givenUp",
    }
}

names! {
    Phase {
        /// The apps change that a migration or a canary depends on.
        Dependencies = "dependencies",
        Migration = "migration",
        Canary = "canary",
        Rolling = "rolling",
        Undoing = "undoing",
    }
}

/// Why a release cannot begin yet. Its client repeats the dry run each second, with the `ticket`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Turn {
    pub reason: String,
    pub is_migration: bool,
    /// Keeps its place among the waiting releases.
    pub ticket: Timestamp,
}

/// A migration, or a command of `mesoform app run`. Schedulers also keep it in this form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CommandRun {
    pub id: String,
    pub app: String,
    pub is_migration: bool,
    pub state: CommandState,
    pub started_at: Timestamp,
    /// Null while it may still run, unless a user has given it up.
    pub ended_at: Option<Timestamp>,
    pub host: Option<String>,
    pub task: Option<String>,
    pub exit_code: Option<i32>,
    /// Why it waits, or how it has ended.
    pub message: String,
    /// The last lines, without the values of its secrets. Null until shortly after its end.
    pub output: Option<Vec<String>>,
}

names! {
    /// It is unknown while the agent does not answer.
    CommandState {
        Waiting = "waiting",
        Running = "running",
        Succeeded = "succeeded",
        Failed = "failed",
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CommandList {
    /// Newest first.
    pub commands: Vec<CommandRun>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct CommandRequest {
    /// The program and its arguments.
    pub args: Vec<String>,
    /// Also mount the volumes that the instances write to.
    pub volumes: bool,
    /// Do not pass the command to the image's entry point.
    pub no_entrypoint: bool,
    /// Repeat the app's migration, in place of `args`.
    pub migration: bool,
    /// Run the command of the instances, in place of `args`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub own_command: bool,
    /// With `volumes`: it is the risk `run-twice` if an instance writes to one of them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub guards_volumes: bool,
    /// They replace the app's variables of the same names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub variables: BTreeMap<String, String>,
    /// The user in the container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The working folder in the container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workdir: Option<String>,
    /// The program that replaces the image's entry point; empty for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StartedCommand {
    pub id: String,
    /// The paths of the app's volumes that the command lacks.
    pub omitted_volumes: Vec<String>,
}
