use super::{Definitions, JobCommand, TransferStep};
use crate::model::{AppDefinition, AppId, AppUpdate, GroupChange, GroupId, InstanceId};
use std::net::IpAddr;

/// A change of one app.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    pub app: AppId,
    pub update: AppUpdate,
}

/// Which tasks to kill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KillScope {
    /// All tasks of an app, or only those on one host (`*` means all hosts).
    App { app: AppId, host: Option<String> },
    /// The tasks with these ids. Unknown ids are ignored.
    Tasks(Vec<String>),
}

/// Options for changes of groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GroupOptions {
    /// The group must not exist yet.
    pub create: bool,
    /// Replace other deployments that change the same apps.
    pub force: bool,
    /// Change nothing, and only return the planned steps.
    pub dry_run: bool,
}

/// The client and path of the API request that has caused a command. Events report them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RequestSource {
    /// The address of the client, or of the scheduler that has forwarded the request.
    pub client: Option<IpAddr>,
    pub path: String,
    pub author: Option<String>,
    pub consent: super::Consent,
}

/// A request for a change.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// `POST /v2/apps`.
    Create {
        change: Box<Change>,
        force: bool,
    },
    /// `PUT`: fields that are missing keep their value if `partial`, and otherwise get their
    /// default. If `may_create` is set, missing apps are created.
    Update {
        changes: Vec<Change>,
        partial: bool,
        may_create: bool,
        force: bool,
    },
    /// `POST /v2/pods` if `is_new`, and otherwise `PUT`.
    PutPod {
        pod: Box<AppDefinition>,
        is_new: bool,
        force: bool,
    },
    Delete {
        app: AppId,
        force: bool,
    },
    /// `POST` and `PUT /v2/groups`.
    ChangeGroup {
        change: Box<GroupChange>,
        options: GroupOptions,
    },
    DeleteGroup {
        group: GroupId,
        force: bool,
    },
    /// Make apps and groups match their complete definitions, in one deployment.
    Deploy {
        definitions: Box<Definitions>,
        on_conflict: super::OnConflict,
        stage: super::Stage,
    },
    /// Record a release of these apps that has failed before it changed anything.
    RejectRelease {
        apps: std::collections::BTreeSet<AppId>,
        failure: super::Failure,
        commit: Option<String>,
    },
    /// Let the version of the app's canary replace all instances.
    Promote {
        app: AppId,
    },
    /// Deploy the same definition as a new version.
    Restart {
        app: AppId,
        force: bool,
    },
    /// Kill tasks. They are replaced, unless `scale` is set.
    Kill {
        scope: KillScope,
        scale: bool,
        force: bool,
    },
    /// Kill tasks, and delete their volumes. New instances replace them.
    Wipe {
        scope: KillScope,
    },
    /// Delete the volumes of a stopped instance. `force` gives up a deletion that waits for its agent.
    DeleteVolumes {
        instance: String,
        force: bool,
    },
    Transfer {
        instances: Vec<InstanceId>,
        step: TransferStep,
    },
    /// The writers of some volumes are about to pause for a snapshot, or have resumed.
    NotePause {
        has_ended: bool,
    },
    /// End the rehearsal after a restore.
    ConfirmRestore,
    /// Roll a deployment back, or only remove it if `force` is set.
    Cancel {
        deployment: String,
        force: bool,
    },
    Job(JobCommand),
    /// Launch at once, without the back-off delay.
    ResetDelay {
        app: AppId,
    },
    /// The demand of an app with a pushed metric.
    PushDemand {
        app: AppId,
        value: f64,
    },
    PauseAutoscaling {
        app: AppId,
        paused: bool,
    },
    TagImage(Box<mesoform_api::images::StoredImage>),
    RemoveImage {
        name: String,
    },
    ChangeSecret(Box<super::SecretChange>),
    /// With `force`, also one that a definition names.
    RemoveSecret {
        name: String,
        force: bool,
    },
    /// Replace the instances on a host, and launch no new ones there.
    Drain {
        host: String,
    },
    /// Allow instances on a host again.
    Undrain {
        host: String,
    },
    /// Run a command with the version that serves.
    RunOnce {
        app: AppId,
        request: mesoform_api::releases::CommandRequest,
    },
    /// Kill such a command or a migration, or give it up.
    StopOnce {
        app: AppId,
        id: String,
    },
    /// For the command whose record has this key.
    StoreOutput {
        key: String,
        lines: Vec<String>,
    },
    /// For the failed release with this version.
    StoreFailureOutput {
        version: crate::model::Timestamp,
        lines: Vec<String>,
    },
    /// Those that were pushed before this time.
    RemoveUnusedTags {
        before: crate::model::Timestamp,
    },
    SetSafeguards(bool),
    AdoptContainers(Vec<mesoform_endpoints::ContainerFacts>),
    /// The admission of a change whose risks only the API can see, such as those in a bucket.
    TakeRisks(Vec<mesoform_api::risks::Risk>),
}
