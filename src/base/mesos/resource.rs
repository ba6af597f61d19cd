use crate::{Extra, Range, Ranges, Scalar, Set, ValueType};
use serde::{Deserialize, Serialize};
use serde_json::Value;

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
    /// Includes `reservations`, `disk`, `revocable` and `shared`.
    #[serde(flatten)]
    pub extra: Extra,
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

    /// Why the resource is restricted, worded to complete "the resource is …"; `None` if every task can
    /// use it.
    pub fn restriction(&self) -> Option<&'static str> {
        // An empty list and null mean the same as a missing field.
        let has = |field: &str| match self.extra.get(field) {
            None | Some(Value::Null) => false,
            Some(Value::Array(items)) => !items.is_empty(),
            Some(_) => true,
        };
        let is_reserved = self.role.as_deref().is_some_and(|role| role != "*")
            || has("reservation")
            || has("reservations");
        let restrictions = [
            (is_reserved, "reserved"),
            (has("revocable"), "revocable"),
            (has("shared"), "shared"),
            (has("disk"), "a volume"),
        ];
        restrictions.into_iter().find_map(|(applies, name)| applies.then_some(name))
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
            extra: Extra::new(),
        }
    }
}
