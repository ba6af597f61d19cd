use super::{DeployResult, JobResult};
use crate::model::{AppDefinition, AppId, Deployment, GroupId, Instance, Problems, Timestamp};
use std::sync::Arc;
use thiserror::Error;

/// The result of a command.
#[derive(Debug, Clone, PartialEq)]
pub enum CommandResult {
    Created {
        app: Arc<AppDefinition>,
        deployment: String,
    },
    /// A deployment was started.
    Deploying {
        deployment: String,
        version: Timestamp,
        /// For a request with apps: whether all of them are new. For a group: whether the group is new.
        created: bool,
    },
    /// What [`super::Command::Deploy`] has changed, or would change.
    Deployed(Box<DeployResult>),
    Started(mesoform_api::releases::StartedCommand),
    RemovedTags(Vec<mesoform_api::images::StoredImage>),
    /// The steps of a dry run.
    Plan(Box<Deployment>),
    /// The instances that are being killed.
    Killing(Vec<Arc<Instance>>),
    Job(JobResult),
    /// Success without further data.
    Done,
}

/// The reason why a command was rejected. The state has not changed.
#[derive(Debug, Clone, PartialEq, Error)]
pub enum Refusal {
    #[error("App '{0}' does not exist")]
    NoSuchApp(AppId),
    #[error("App '{0}' does not exist in version {1}")]
    NoSuchVersion(AppId, Timestamp),
    #[error("Group '{0}' does not exist")]
    NoSuchGroup(GroupId),
    #[error("Group {0} not available in version {1}")]
    NoSuchGroupVersion(GroupId, Timestamp),
    #[error("Group {0} is already created. Use PUT to change this group.")]
    GroupExists(GroupId),
    #[error("An app with the path {0} already exists.")]
    AppAtPath(AppId),
    #[error("there is no job '{0}'")]
    NoSuchJob(String),
    /// The state of a job does not allow the command.
    #[error("{0}")]
    JobConflict(String),
    /// The app cannot have a canary, or its canary does not allow the command.
    #[error("{0}")]
    Canary(String),
    #[error("{0}")]
    Conflict(String),
    #[error("{0}")]
    NotFound(String),
    #[error("DeploymentPlan {0} does not exist")]
    NoSuchDeployment(String),
    #[error("Application {0} not found in tasks queue.")]
    NotQueued(AppId),
    #[error("{0} is not autoscaled; give it the label MESOFORM_SCALE_METRIC")]
    NotAutoscaled(AppId),
    #[error("{0} takes no pushed numbers; give it the label MESOFORM_SCALE_METRIC=pushed")]
    NotPushed(AppId),
    #[error("there is no instance '{0}' with volumes")]
    NoSuchVolumes(String),
    #[error("the task {1} uses these volumes; scale {0} down, or kill the task with '?wipe=true'")]
    VolumesInUse(AppId, String),
    #[error("An app with id [{0}] already exists.")]
    Exists(AppId),
    #[error("A pod with id [{0}] already exists.")]
    PodExists(AppId),
    #[error(
        "App is locked by one or more deployments. Override with the option '?force=true'. View \
         details at '/v2/deployments/<DEPLOYMENT_ID>'."
    )]
    Locked(Vec<String>),
    #[error("Object is not valid")]
    Invalid(Problems),
    #[error("a change may include at most {max} apps, this one has {count}; split it")]
    TooMany { count: usize, max: usize },
    #[error(
        "the project has changed since its files were translated; nothing was changed. Try again"
    )]
    Outdated,
    #[error("{0}")]
    Risky(mesoform_api::risks::OpenRisks),
}

impl Refusal {
    pub(super) fn exists(existing: &AppDefinition) -> Self {
        let id = existing.id.clone();
        if existing.is_app() { Self::Exists(id) } else { Self::PodExists(id) }
    }
}
