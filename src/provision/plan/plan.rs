use crate::{PlanError, Step, validate};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The newest plan format that this version supports.
///
/// A plan is written in the oldest format that supports all its steps, so that older binaries on
/// hosts can read it.
///
/// Format 2 added `Packages`, `EngineSettings` and `Engine`.
pub const FORMAT: u32 = 2;

/// The desired state of one host of a cluster. The steps are applied in order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    pub format: u32,
    pub cluster: String,
    pub host: String,
    pub steps: Vec<Step>,
}

impl Plan {
    pub fn new(cluster: impl Into<String>, host: impl Into<String>, steps: Vec<Step>) -> Self {
        let format = steps.iter().map(Step::format).max().unwrap_or(1);
        Self { format, cluster: cluster.into(), host: host.into(), steps }
    }

    /// Parses and validates a plan. The format is checked first, so that the error for a plan of a
    /// later version names the format and not an unknown field.
    ///
    /// # Errors
    /// The JSON is not valid, the format is newer than this version supports, or [`Plan::validate`]
    /// refuses a step.
    pub fn parse(json: &str) -> Result<Self, PlanError> {
        let plan: Self = parse_known_format(json)?;
        plan.validate()?;
        Ok(plan)
    }

    /// Returns one line of JSON.
    ///
    /// # Errors
    /// A path is not UTF-8.
    pub fn to_json(&self) -> Result<String, PlanError> {
        serde_json::to_string(self).map_err(|e| PlanError::InvalidJson { cause: e.to_string() })
    }

    /// Refuses steps that would be unsafe on any host: relative paths, `..`, unusual names of units
    /// and users, removal of a top-level folder; and newer formats.
    ///
    /// # Errors
    /// The first such step, with its zero-based index.
    pub fn validate(&self) -> Result<(), PlanError> {
        check_format(self.format)?;
        validate::steps(&self.steps)
    }
}

/// Parses JSON with a `format` field, which is checked first.
pub(crate) fn parse_known_format<T: DeserializeOwned>(json: &str) -> Result<T, PlanError> {
    #[derive(Deserialize)]
    struct Head {
        format: u32,
    }
    let invalid = |e: serde_json::Error| PlanError::InvalidJson { cause: e.to_string() };
    let head: Head = serde_json::from_str(json).map_err(invalid)?;
    check_format(head.format)?;
    serde_json::from_str(json).map_err(invalid)
}

fn check_format(found: u32) -> Result<(), PlanError> {
    if found > FORMAT {
        return Err(PlanError::Format { found, known: FORMAT });
    }
    Ok(())
}
