//! The ids of instances and tasks, in the format of Marathon 1.10.

use super::AppId;
use mesoform_api::volumes::lineage;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use uuid::Uuid;

/// Takes the place of a container's name in the task of an app.
pub const APP_CONTAINER: &str = "_app";

/// An instance of an app, such as `shop_web.instance-<uuid>`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct InstanceId(Arc<str>);

/// The parts of a task's id: `<instance>.<container>.<incarnation>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskId<'a> {
    pub instance: InstanceId,
    pub app: AppId,
    pub container: &'a str,
    pub incarnation: u32,
}

impl InstanceId {
    pub fn new(app: &AppId, uuid: Uuid) -> Self {
        Self(format!("{}.instance-{uuid}", app.safe_path()).into())
    }

    /// The instance with this id, and its app; `None` for ids in another format.
    pub fn parse(id: &str) -> Option<(Self, AppId)> {
        let (app, uuid) = id.rsplit_once(".instance-")?;
        Uuid::parse_str(uuid).ok()?;
        Some((Self(id.into()), AppId::from_safe_path(app)?))
    }

    /// The instance and the app of `task_id`, which may also be the id of an instance; `None` for ids in
    /// another format.
    pub fn of_task(task_id: &str) -> Option<(Self, AppId)> {
        let task = TaskId::parse(task_id);
        task.map(|task| (task.instance, task.app)).or_else(|| Self::parse(task_id))
    }

    /// The id for a copy of this instance's volumes.
    pub fn of_copy(&self, random: Uuid) -> Self {
        let (app, random) =
            (self.0.strip_suffix(self.uuid()).unwrap_or_default(), random.to_string());
        Self(
            format!(
                "{app}{}{}",
                random.strip_suffix(lineage(&random)).unwrap_or_default(),
                self.lineage()
            )
            .into(),
        )
    }

    pub fn lineage(&self) -> &str {
        lineage(&self.0)
    }

    pub fn uuid(&self) -> &str {
        self.0.rsplit_once(".instance-").map_or(self.as_str(), |(_, uuid)| uuid)
    }

    /// The name of the instance in the command line and the web UI.
    pub fn short_name(&self) -> &str {
        self.uuid().get(..8).unwrap_or(self.uuid())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<'a> TaskId<'a> {
    /// `None` for ids in another format.
    pub fn parse(id: &'a str) -> Option<Self> {
        let (rest, incarnation) = id.rsplit_once('.')?;
        let (instance, container) = rest.rsplit_once('.')?;
        let incarnation = incarnation.parse().ok()?;
        let (instance, app) = InstanceId::parse(instance)?;
        Some(Self { instance, app, container, incarnation })
    }

    pub fn is_of_pod(&self) -> bool {
        self.container != APP_CONTAINER
    }
}

impl fmt::Display for InstanceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
