use crate::{Extra, Labels, Range, Ranges, Scalar, Set, ValueType, Volume};
use serde::{Deserialize, Serialize};

/// `Resource` in a message. Use [`crate::Resources`] for arithmetic.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    pub name: String,
    #[serde(rename = "type")]
    pub kind: ValueType,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scalar: Option<Scalar>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranges: Option<Ranges>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<Set>,
    /// The role that the resource is reserved for, in the old format without hierarchical
    /// reservations; `*` if it is unreserved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allocation_info: Option<AllocationInfo>,
    /// In the old format: present if the reservation for `role` is dynamic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reservation: Option<Box<ReservationInfo>>,
    /// The stack of reservations, the topmost one last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reservations: Option<Vec<ReservationInfo>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<Box<DiskInfo>>,
    /// Includes `revocable` and `shared`.
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Resource.ReservationInfo`. The old format has neither `kind` nor `role`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ReservationInfo {
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<ReservationKind>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub principal: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<Labels>,
}

/// `Resource.ReservationInfo.Type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ReservationKind {
    /// From the settings of the agent.
    Static,
    /// Made by an operation.
    Dynamic,
}

/// `Resource.DiskInfo`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DiskInfo {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistence: Option<Persistence>,
    /// How a task mounts the persistent volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<Volume>,
    /// Includes `source`.
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Resource.DiskInfo.Persistence`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Persistence {
    pub id: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub principal: Option<String>,
}

/// `Resource.AllocationInfo`: the role that resources are offered to.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AllocationInfo {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

impl Resource {
    /// An unreserved amount: `cpus` in cores; `mem`, `disk` in MiB.
    pub fn scalar(name: impl Into<String>, value: f64) -> Self {
        let mut resource = Self::empty(name.into(), ValueType::Scalar);
        resource.scalar = Some(Scalar { value });
        resource
    }

    /// Unreserved inclusive ranges, such as `ports`.
    pub fn ranges(name: impl Into<String>, ranges: impl IntoIterator<Item = (u64, u64)>) -> Self {
        let mut resource = Self::empty(name.into(), ValueType::Ranges);
        let range = ranges.into_iter().map(|(begin, end)| Range { begin, end }).collect();
        resource.ranges = Some(Ranges { range });
        resource
    }

    /// An unreserved set of names.
    pub fn set<S: Into<String>>(
        name: impl Into<String>,
        items: impl IntoIterator<Item = S>,
    ) -> Self {
        let mut resource = Self::empty(name.into(), ValueType::Set);
        resource.set = Some(Set { item: items.into_iter().map(Into::into).collect() });
        resource
    }

    fn empty(name: String, kind: ValueType) -> Self {
        Self {
            name,
            kind,
            scalar: None,
            ranges: None,
            set: None,
            role: Some("*".to_owned()),
            allocation_info: None,
            reservation: None,
            reservations: None,
            disk: None,
            extra: Extra::new(),
        }
    }
}
