//! Releases, and the commands that run with the definition of an app.

use crate::Timestamp;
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
    /// They are set when the release is accepted, and keep their values after a rollback.
    pub secrets: BTreeMap<String, SecretValue>,
    /// The ids of apps that must end before the others change.
    pub remove_first: Vec<String>,
    /// The ids of apps that are removed when the others are ready.
    pub remove_last: Vec<String>,
    /// It is stored when the release is accepted.
    pub project: Option<crate::projects::Project>,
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
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StartedCommand {
    pub id: String,
    /// The paths of the app's volumes that the command lacks.
    pub omitted_volumes: Vec<String>,
}
