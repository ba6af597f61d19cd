use crate::{
    AgentId, ExecutorInfo, Extra, OperationId, PersistentVolume, Resource, Resources, Scalar,
    TaskInfo,
};
use serde::{Deserialize, Serialize};

/// `Offer.Operation`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Operation {
    /// A string, so that an unknown operation is rejected individually instead of failing the whole call; see
    /// [`operation_kind`].
    #[serde(rename = "type")]
    pub kind: String,
    /// Set by a framework that wants an [`OperationStatus`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<OperationId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launch: Option<Launch>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launch_group: Option<LaunchGroup>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserve: Option<Reserve>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreserve: Option<Unreserve>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub create: Option<Volumes>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destroy: Option<Volumes>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grow_volume: Option<Box<GrowVolume>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrink_volume: Option<Box<ShrinkVolume>>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Offer.Operation.Type`.
pub mod operation_kind {
    pub const LAUNCH: &str = "LAUNCH";
    pub const LAUNCH_GROUP: &str = "LAUNCH_GROUP";
    pub const RESERVE: &str = "RESERVE";
    pub const UNRESERVE: &str = "UNRESERVE";
    pub const CREATE: &str = "CREATE";
    pub const DESTROY: &str = "DESTROY";
    pub const GROW_VOLUME: &str = "GROW_VOLUME";
    pub const SHRINK_VOLUME: &str = "SHRINK_VOLUME";
}

/// `Offer.Operation.Launch`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Launch {
    #[serde(default)]
    pub task_infos: Vec<TaskInfo>,
}

/// `Offer.Operation.LaunchGroup`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LaunchGroup {
    pub executor: ExecutorInfo,
    pub task_group: TaskGroupInfo,
}

/// `TaskGroupInfo`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct TaskGroupInfo {
    #[serde(default)]
    pub tasks: Vec<TaskInfo>,
}

/// `Offer.Operation.Reserve`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Reserve {
    /// With their new reservations.
    #[serde(default)]
    pub resources: Vec<Resource>,
    /// Resources whose reservations are replaced. Only Mesos' operator API has this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Vec<Resource>>,
}

/// `Offer.Operation.Unreserve`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Unreserve {
    #[serde(default)]
    pub resources: Vec<Resource>,
}

/// `Offer.Operation.Create` and `Offer.Operation.Destroy`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Volumes {
    #[serde(default)]
    pub volumes: Vec<Resource>,
}

/// `Offer.Operation.GrowVolume`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct GrowVolume {
    pub volume: Resource,
    pub addition: Resource,
}

/// `Offer.Operation.ShrinkVolume`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ShrinkVolume {
    pub volume: Resource,
    /// In MiB.
    pub subtract: Scalar,
}

/// `OperationStatus`. It has no `uuid`, so frameworks do not acknowledge it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct OperationStatus {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation_id: Option<OperationId>,
    /// See [`operation_state`].
    pub state: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub converted_resources: Vec<Resource>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_id: Option<AgentId>,
}

/// `OperationState`.
pub mod operation_state {
    pub const PENDING: &str = "OPERATION_PENDING";
    pub const FINISHED: &str = "OPERATION_FINISHED";
    pub const ERROR: &str = "OPERATION_ERROR";
    pub const UNKNOWN: &str = "OPERATION_UNKNOWN";
}

/// The operations on reservations and volumes take the resources with their reservations.
impl Operation {
    pub fn launch(task_infos: Vec<TaskInfo>) -> Self {
        Self { launch: Some(Launch { task_infos }), ..Self::of_kind(operation_kind::LAUNCH) }
    }

    pub fn launch_group(executor: ExecutorInfo, tasks: Vec<TaskInfo>) -> Self {
        let launch_group = Some(LaunchGroup { executor, task_group: TaskGroupInfo { tasks } });
        Self { launch_group, ..Self::of_kind(operation_kind::LAUNCH_GROUP) }
    }

    pub fn reserve(resources: &Resources) -> Self {
        let reserve = Some(Reserve { resources: resources.to_message(), source: None });
        Self { reserve, ..Self::of_kind(operation_kind::RESERVE) }
    }

    pub fn unreserve(resources: &Resources) -> Self {
        let unreserve = Some(Unreserve { resources: resources.to_message() });
        Self { unreserve, ..Self::of_kind(operation_kind::UNRESERVE) }
    }

    pub fn create(volumes: &Resources) -> Self {
        let create = Some(Volumes { volumes: volumes.to_message() });
        Self { create, ..Self::of_kind(operation_kind::CREATE) }
    }

    pub fn destroy(volumes: &Resources) -> Self {
        let destroy = Some(Volumes { volumes: volumes.to_message() });
        Self { destroy, ..Self::of_kind(operation_kind::DESTROY) }
    }

    /// Adds `milli` thousandths of a MiB, from disk that has the volume's reservations.
    pub fn grow_volume(volume: &PersistentVolume, milli: u64) -> Self {
        let grow = GrowVolume { volume: volume.to_message(), addition: volume.disk_message(milli) };
        Self { grow_volume: Some(Box::new(grow)), ..Self::of_kind(operation_kind::GROW_VOLUME) }
    }

    /// Subtracts `milli` thousandths of a MiB, which stay reserved.
    pub fn shrink_volume(volume: &PersistentVolume, milli: u64) -> Self {
        let subtract = volume.disk_message(milli).scalar.unwrap_or_default();
        let shrink = Box::new(ShrinkVolume { volume: volume.to_message(), subtract });
        Self { shrink_volume: Some(shrink), ..Self::of_kind(operation_kind::SHRINK_VOLUME) }
    }

    fn of_kind(kind: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id: None,
            launch: None,
            launch_group: None,
            reserve: None,
            unreserve: None,
            create: None,
            destroy: None,
            grow_volume: None,
            shrink_volume: None,
            extra: Extra::new(),
        }
    }
}
