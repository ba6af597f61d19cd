//! The records in the quorum (the key-value store), below `/mesoform/scheduler/`: JSON objects with
//! the version of their format.
//!
//! Earlier versions of mesoform ignore unknown keys and fields, and drop those fields when they
//! write the record again. A record with a field that must not be ignored therefore has a newer
//! format ([`Record::format`]), which prevents schedulers of earlier versions from leading.

use crate::model::job::{JobDefinition, JobName, JobRun, JobState};
use crate::model::{
    AppDefinition, AppId, Deployment, DrainedHost, Group, GroupId, GroupVersion, Instance,
    InstanceId, Outcomes, Rollback, TaskFailure, Timestamp,
};
use mesoform_mesos::parse_stored;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The latest format of records that this version reads and writes.
pub const FORMAT: u32 = 6;

/// The prefix of all records.
pub const PREFIX: &str = "/mesoform/scheduler/";
/// The framework's id.
pub const FRAMEWORK: &str = "/mesoform/scheduler/framework";
/// Shows whether the records come from a backup. Earlier versions of mesoform ignore this record.
pub const QUORUM: &str = "/mesoform/scheduler/quorum";
/// Exists if the cluster has enforced the privacy of apps from its start. Earlier versions of mesoform ignore it.
pub const PRIVACY: &str = "/mesoform/scheduler/privacy";
/// The current versions of all apps.
pub const APPS: &str = "/mesoform/scheduler/apps/";
/// The stored versions of all apps.
pub const VERSIONS: &str = "/mesoform/scheduler/versions/";
/// Instances that have not ended.
pub const INSTANCES: &str = "/mesoform/scheduler/instances/";
/// The specifications of job runs that have not ended.
pub const RUNS: &str = "/mesoform/scheduler/runs/";
/// Current deployments.
pub const DEPLOYMENTS: &str = "/mesoform/scheduler/deployments/";

/// Groups that a request created explicitly. Earlier versions of mesoform ignore these records.
pub const GROUPS: &str = "/mesoform/scheduler/groups/";
/// Snapshots of the root group before and after each change of a group.
pub const GROUP_VERSIONS: &str = "/mesoform/scheduler/group-versions/";

/// Drained hosts. Earlier versions of mesoform ignore these records, and launch instances on
/// drained hosts.
pub const DRAINED: &str = "/mesoform/scheduler/drained/";

/// The last failed task of each app. Earlier versions of mesoform ignore these records.
pub const FAILURES: &str = "/mesoform/scheduler/failures/";
/// How often the tasks of each app have failed in a row. Earlier versions of mesoform ignore these records.
pub const FAILURE_STREAKS: &str = "/mesoform/scheduler/failure-streaks/";
/// The latest releases that have failed, or missed their deadline.
pub const ROLLBACKS: &str = "/mesoform/scheduler/rollbacks/";
/// Which versions of each app became ready. Earlier versions of mesoform ignore these records.
pub const OUTCOMES: &str = "/mesoform/scheduler/outcomes/";
/// Pauses and decisions of the autoscaler. Earlier versions of mesoform ignore these records, and
/// keep the number of instances.
pub const SCALING: &str = "/mesoform/scheduler/scaling/";
/// Below the name of each job: its definition, its runs, and its state.
pub const JOBS: &str = "/mesoform/scheduler/jobs/";

/// The tags of stored images. Earlier versions of mesoform ignore these records.
pub const IMAGES: &str = "/mesoform/scheduler/images/";
/// Encrypted secrets, and the changes of those in files. Earlier versions of mesoform ignore these records.
pub const SECRETS: &str = "/mesoform/scheduler/secrets/";

/// The releases that have succeeded. Earlier versions of mesoform ignore these records.
pub const RELEASES: &str = "/mesoform/scheduler/releases/";
/// Migrations and single commands, with their output. Earlier versions of mesoform ignore these records.
pub const COMMANDS: &str = "/mesoform/scheduler/commands";
/// The last value of `mesoform_safeguards`. Earlier versions of mesoform ignore this record.
pub const SAFEGUARDS: &str = "/mesoform/scheduler/safeguards";
/// The routes that an app asks for, and another one holds. Earlier versions of mesoform ignore these records.
pub const LOST_ROUTES: &str = "/mesoform/scheduler/lost-routes";
/// The lasting addresses and host names of apps. Earlier versions of mesoform ignore these records.
pub const SERVICES: &str = "/mesoform/scheduler/services";
/// Compose projects, by their group. Earlier versions of mesoform ignore these records.
pub const PROJECTS: &str = "/mesoform/scheduler/projects";
/// The journal, which holds a change that is too large for one transaction while the leader writes
/// that change (`engine::journal`).
pub const JOURNAL: &str = "/mesoform/scheduler/journal/";

/// Separates the app's path from the version in a key. Paths do not contain this character, so the
/// prefix of one app's versions never matches those of another app.
const SEPARATOR: char = '#';

pub fn app_key(app: &AppId) -> String {
    format!("{APPS}{}", app.as_str().trim_start_matches('/'))
}

pub fn run_key(run: &AppId) -> String {
    format!("{RUNS}{}", run.as_str().trim_start_matches('/'))
}

pub fn versions_prefix(app: &AppId) -> String {
    format!("{VERSIONS}{}{SEPARATOR}", app.as_str().trim_start_matches('/'))
}

pub fn version_key(app: &AppId, version: Timestamp) -> String {
    format!("{}{version}", versions_prefix(app))
}

pub fn group_key(id: &GroupId) -> String {
    format!("{GROUPS}{}", id.as_str().trim_start_matches('/'))
}

pub fn group_version_key(version: Timestamp) -> String {
    format!("{GROUP_VERSIONS}{version}")
}

pub fn instance_key(id: &InstanceId) -> String {
    format!("{INSTANCES}{id}")
}

pub fn failure_key(app: &AppId) -> String {
    format!("{FAILURES}{}", app.as_str().trim_start_matches('/'))
}

pub fn failure_streak_key(app: &AppId) -> String {
    format!("{FAILURE_STREAKS}{}", app.as_str().trim_start_matches('/'))
}

pub fn rollback_key(version: Timestamp) -> String {
    format!("{ROLLBACKS}{version}")
}

pub fn outcomes_key(app: &AppId) -> String {
    format!("{OUTCOMES}{}", app.as_str().trim_start_matches('/'))
}

pub fn scaling_key(app: &AppId) -> String {
    format!("{SCALING}{}", app.as_str().trim_start_matches('/'))
}

pub fn drained_key(host: &str) -> String {
    format!("{DRAINED}{host}")
}

pub fn deployment_key(id: &str) -> String {
    format!("{DEPLOYMENTS}{id}")
}

pub fn job_prefix(job: &JobName) -> String {
    format!("{JOBS}{job}/")
}

pub fn job_definition_key(job: &JobName) -> String {
    format!("{JOBS}{job}/definition")
}

pub fn job_run_key(job: &JobName, number: u64) -> String {
    format!("{JOBS}{job}/runs/{number}")
}

pub fn job_open_run_key(job: &JobName, number: u64) -> String {
    format!("{JOBS}{job}/open/{number}")
}

pub fn job_state_key(job: &JobName) -> String {
    format!("{JOBS}{job}/state")
}

/// The kinds of records below [`JOBS`].
pub enum JobRecord {
    Definition,
    OpenRun,
    Run,
    State,
}

impl JobRecord {
    /// The job's name and the kind of the record; `None` for an unknown key.
    pub fn of_key(key: &str) -> Option<(&str, Self)> {
        match key.strip_prefix(JOBS)?.split_once('/')? {
            (job, "definition") => Some((job, Self::Definition)),
            (job, "state") => Some((job, Self::State)),
            (job, rest) if rest.starts_with("open/") => Some((job, Self::OpenRun)),
            (job, rest) => rest.starts_with("runs/").then_some((job, Self::Run)),
        }
    }
}

/// A type that is stored as a record.
pub trait Record: Serialize {
    /// The oldest format that supports all fields that this record uses, so that earlier versions
    /// of mesoform can read the record if possible.
    fn format(&self) -> u32 {
        1
    }
}

impl Record for &str {}

impl Record for (&AppId, &crate::model::ServiceRecord) {}
impl Record for mesoform_api::projects::Project {}
impl Record for (&AppId, &std::collections::BTreeSet<String>) {}
impl Record for (Timestamp, &crate::model::Release) {}
impl Record for crate::model::CommandRecord {}
impl Record for crate::model::QuorumRecord {}
impl Record for mesoform_api::images::StoredImage {}
impl Record for crate::model::SecretRecord {}
impl Record for Group {}
impl Record for DrainedHost {}
impl Record for Rollback {}
impl Record for Outcomes {}
impl Record for TaskFailure {}
impl Record for crate::model::FailureStreak {}
impl Record for crate::model::ScalingRecord {}
impl Record for GroupVersion {}

/// Whether the safeguards are on. Earlier versions would silently do without them.
impl Record for bool {
    fn format(&self) -> u32 {
        if *self { 5 } else { 1 }
    }
}

impl Record for Instance {
    fn format(&self) -> u32 {
        // Earlier versions would let clients write to a copy that a later leader gives up.
        if self.trial().is_some() {
            return 5;
        }
        if self.is_set_aside() || self.is_loading() {
            return 4;
        }
        if self.needs_format_3() { 3 } else { 1 }
    }
}

impl Record for AppDefinition {
    fn format(&self) -> u32 {
        // Earlier versions would silently make no backup.
        if self.asks_for_snapshots() {
            return 6;
        }
        // Earlier versions would make no backup, or run the command without its volumes.
        if self.has_newer_backup_labels()
            || self.shares_own_volumes()
            || self.borrows_volumes()
            || self.migrates_volumes()
        {
            return 5;
        }
        // Earlier versions would mount an empty folder.
        if !self.volumes_of().is_empty() {
            return 4;
        }
        if self.needs_format_3() {
            return 3;
        }
        if self.fits_format_1() { 1 } else { 2 }
    }
}

impl Record for Deployment {
    fn format(&self) -> u32 {
        // Earlier versions of mesoform ignore `OriginalApp::version`. They would conclude that the app
        // did not exist before the deployment, and a rollback would delete the app.
        let by_version = self.originals.iter().any(|original| original.version.is_some());
        let definitions = self.originals.iter().filter_map(|original| original.definition.as_ref());
        let has_pod = self.targets.iter().any(|target| target.is_pod);
        let has_canary = self.progress.canary_percent().is_some();
        // They would also keep a failed release, drop jobs, give each app a canary or promote it, and skip a command.
        let oldest = if self.release.is_all_or_nothing {
            6
        } else if self.release.has_last_step()
            || self.removes_first()
            || has_canary && self.targets.len() > 1
        {
            5
        } else if has_canary || !self.progress.commands().is_empty() {
            4
        } else if has_pod {
            3
        } else if by_version {
            2
        } else {
            1
        };
        definitions.map(|app| app.format()).fold(oldest, u32::max)
    }
}

impl Record for JobDefinition {
    fn format(&self) -> u32 {
        3
    }
}

impl Record for JobRun {
    fn format(&self) -> u32 {
        3
    }
}

impl Record for JobState {
    fn format(&self) -> u32 {
        if self.separate_runs.is_empty() { 3 } else { 4 }
    }
}

/// The JSON of a record.
#[derive(Serialize, Deserialize)]
struct Envelope<T> {
    format: u32,
    record: T,
}

/// Serialises a record with its format.
pub fn encode<T: Record>(record: &T) -> String {
    // This cannot fail: records only contain strings, numbers, lists and maps with string keys.
    serde_json::to_string(&Envelope { format: record.format(), record }).unwrap_or_default()
}

/// Parses a record.
/// # Errors
/// The record is invalid, or has a newer format. The message is a fragment such as `is invalid: …`,
/// which the caller prefixes with the record's key.
pub fn decode<T: DeserializeOwned>(text: &[u8]) -> Result<T, String> {
    let envelope: Envelope<T> = parse_stored(text, FORMAT).map_err(|error| error.to_string())?;
    Ok(envelope.record)
}
