use super::Problems;
use super::read::Object;
use serde::{Deserialize, Serialize};

/// The maximum resources that a task may use. They are at least as high as `cpus` and `mem` of the
/// app.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct ResourceLimits {
    /// Cores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus: Option<ResourceLimit>,
    /// MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mem: Option<ResourceLimit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ResourceLimit {
    Amount(f64),
    Unlimited(Unlimited),
}

/// The JSON string `unlimited`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Unlimited {
    Unlimited,
}

impl ResourceLimits {
    /// Reads the field `resourceLimits` of an app.
    pub(super) fn read(object: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let limits = object.object("resourceLimits", problems)?;
        let mut limit = |name| {
            if limits.get(name)?.as_str() == Some("unlimited") {
                return Some(ResourceLimit::Unlimited(Unlimited::Unlimited));
            }
            limits.number(name, problems).map(ResourceLimit::Amount)
        };
        Some(Self { cpus: limit("cpus"), mem: limit("mem") })
    }
}

impl ResourceLimit {
    /// `None`: unlimited.
    pub fn amount(self) -> Option<f64> {
        match self {
            Self::Amount(amount) => Some(amount),
            Self::Unlimited(_) => None,
        }
    }
}
