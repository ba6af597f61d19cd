use super::Problems;
use super::read::{MAX_SECONDS, Object};
use serde::{Deserialize, Serialize};

/// How a rolling restart replaces instances. Both numbers are fractions of the instance count.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeStrategy {
    pub minimum_health_capacity: f64,
    pub maximum_over_capacity: f64,
}

impl Default for UpgradeStrategy {
    fn default() -> Self {
        Self { minimum_health_capacity: 1.0, maximum_over_capacity: 1.0 }
    }
}

impl UpgradeStrategy {
    /// Reads the field `name`.
    pub(super) fn read(object: &Object<'_>, name: &str, problems: &mut Problems) -> Option<Self> {
        let strategy = object.object(name, problems)?;
        let default = Self::default();
        let mut share = |name, default| strategy.number(name, problems).unwrap_or(default);
        Some(Self {
            minimum_health_capacity: share(
                "minimumHealthCapacity",
                default.minimum_health_capacity,
            ),
            maximum_over_capacity: share("maximumOverCapacity", default.maximum_over_capacity),
        })
    }

    /// How many of `instances` must keep running while they are replaced.
    pub fn min_healthy(&self, instances: usize) -> usize {
        (instances as f64 * self.minimum_health_capacity).ceil() as usize
    }

    /// Maximum number of instances during a restart. If the strategy allows neither fewer nor more
    /// instances, one more is allowed, as in Marathon; otherwise the restart could not start.
    pub fn max_capacity(&self, instances: usize) -> usize {
        let capacity = (instances as f64 * (1.0 + self.maximum_over_capacity)).floor() as usize;
        if capacity <= self.min_healthy(instances) { capacity + 1 } else { capacity }
    }
}

/// Which instances a scale-down kills first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum KillSelection {
    #[default]
    #[serde(alias = "YoungestFirst")] // As in the text of Marathon's guide.
    YoungestFirst,
    #[serde(alias = "OldestFirst")]
    OldestFirst,
}

/// What happens to instances on unreachable agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub enum UnreachableStrategy {
    /// The instances are replaced after `inactive_after_seconds`, and removed after
    /// `expunge_after_seconds`, both measured from the loss of the agent. Instances that return
    /// later are killed.
    Replace { inactive_after_seconds: u64, expunge_after_seconds: u64 },
    /// `"disabled"`: the instances are never replaced.
    Wait(Disabled),
}

/// The JSON string `disabled`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Disabled {
    Disabled,
}

impl Default for UnreachableStrategy {
    fn default() -> Self {
        Self::Replace { inactive_after_seconds: 0, expunge_after_seconds: 0 }
    }
}

impl UnreachableStrategy {
    /// Reads the field `unreachableStrategy`.
    pub(super) fn read(object: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let value = object.get("unreachableStrategy")?;
        if value.as_str().is_some_and(|text| text.eq_ignore_ascii_case("disabled")) {
            return Some(Self::Wait(Disabled::Disabled));
        }
        let strategy = object.object("unreachableStrategy", problems)?;
        let mut seconds = |name| strategy.integer(name, MAX_SECONDS, problems).unwrap_or(0);
        let inactive_after_seconds = seconds("inactiveAfterSeconds");
        let expunge_after_seconds = seconds("expungeAfterSeconds");
        if inactive_after_seconds > expunge_after_seconds {
            let message = format!(
                "inactiveAfterSeconds ({inactive_after_seconds}) must be less or equal to \
                 expungeAfterSeconds, which is {expunge_after_seconds}"
            );
            problems.add(&strategy.path("inactiveAfterSeconds"), message);
        }
        Some(Self::Replace { inactive_after_seconds, expunge_after_seconds })
    }
}
