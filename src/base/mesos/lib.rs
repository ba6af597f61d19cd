//! The Mesos v1 API for master and scheduler: messages as JSON, RecordIO, a client of the scheduler
//! API, and mesoform's protocol between master and agent, which uses the same messages.
//!
//! Messages follow apache/mesos `include/mesos/v1/*.proto` in Mesos' JSON form: snake_case fields,
//! enums as their names, `bytes` as base64. Empty lists and unset fields are omitted. Unknown fields
//! are accepted everywhere, and kept in messages that are forwarded (frameworks, tasks, commands,
//! containers).
//!
//! The crate also has two helpers that several services share: host metrics, and the version check of stored data.

mod additions;
mod agent;
pub mod agent_protocol;
mod binary;
pub mod client;
mod command;
mod container;
mod conversion;
mod discovery;
mod executor;
mod framework;
mod health;
mod ids;
mod image;
mod keeping;
mod labels;
mod master;
mod metrics;
mod names;
mod offer;
mod operation;
pub mod recordio;
mod reservations;
mod resource;
mod resources;
pub mod scheduler;
mod secret;
mod status;
mod stored;
mod task;
mod time;
mod value;

pub use additions::{Additions, CONTAINERIZERS, Fill, GroupNames};
pub use agent::{AgentInfo, agent_capability, obstacle};
pub use binary::Binary;
pub use client::{ClientError, ClientEvent, ClientOptions, SchedulerClient};
pub use command::{CommandInfo, CommandUri, Environment, EnvironmentVariable};
pub use container::{
    ContainerInfo, ContainerType, DockerInfo, DockerNetwork, DockerVolume, NetworkInfo, Parameter,
    Parameters, PortMapping, Volume, VolumeMode, VolumeSource,
};
pub use conversion::Conversion;
pub use discovery::{DiscoveryInfo, Port, Ports, Visibility};
pub use executor::ExecutorInfo;
pub use framework::{Capability, FrameworkInfo, capability};
pub use health::{HealthCheck, HealthCheckType, HttpCheck, TcpCheck};
pub use ids::{AgentId, ContainerId, ExecutorId, FrameworkId, OfferId, OperationId, TaskId};
pub use image::{DockerImage, Image, ImageType, MesosInfo};
pub use keeping::Keeping;
pub use labels::{Label, Labels};
pub use master::{Address, MasterInfo};
pub use metrics::{online_cores, system_metrics};
pub use names::{id_defect, is_valid_role};
pub use offer::{Filters, Offer, Url};
pub use operation::{
    GrowVolume, Launch, LaunchGroup, Operation, OperationStatus, Reserve, ShrinkVolume,
    TaskGroupInfo, Unreserve, Volumes, operation_kind, operation_state,
};
pub use reservations::{AgentReservations, ReservationList, VolumeUsage};
pub use resource::{
    AllocationInfo, DiskInfo, Persistence, ReservationInfo, ReservationKind, Resource,
};
pub use resources::{
    OperationError, PersistentVolume, RangeSet, Reservation, ResourceError, Resources,
};
pub use secret::{Secret, SecretType, SecretValue};
pub use status::{
    ContainerStatus, IpAddress, StatusNetworkInfo, TaskState, TaskStatus, reason, source,
};
pub use stored::{StoredError, parse_stored};
pub use task::{KillPolicy, TaskInfo};
pub use time::{DurationInfo, TimeInfo};
pub use value::{Attribute, Limit, Range, Ranges, Scalar, Set, Text, ValueType, attributes_json};

/// Unknown fields, kept so that they can be forwarded.
pub type Extra = serde_json::Map<String, serde_json::Value>;

#[cfg(test)]
mod tests;
