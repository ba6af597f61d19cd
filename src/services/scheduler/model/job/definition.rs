use super::container::JobContainer;
use super::{JobName, Schedule};
use crate::model::{Artifact, Constraint, Operator, SecretSource};
use jiff::{Span, SpanRelativeTo};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

const DEFAULT_RETRY_DELAY: u64 = 60;
const DEFAULT_UNREACHABLE_TIMEOUT: u64 = 300;
const DEFAULT_HISTORY_LIMIT: usize = 20;

/// What happens if a run is due while an earlier one has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Overlap {
    /// It stays due until the earlier run ends.
    #[default]
    Wait,
    Skip,
    Allow,
    /// It starts after the earlier run was killed.
    Replace,
}

/// A job in its stored form. The field names are those of Chronos, and durations are in seconds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobDefinition {
    pub name: JobName,
    /// `None` for a job with parents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parents: Vec<JobName>,
    pub command: String,
    pub shell: bool,
    pub arguments: Vec<String>,
    pub environment_variables: Vec<Variable>,
    /// Empty: the agent's user for tasks.
    pub run_as_user: String,
    pub cpus: f64,
    pub mem: f64,
    pub disk: f64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<JobContainer>,
    pub constraints: Vec<Constraint>,
    pub fetch: Vec<Artifact>,
    /// Set if the definition has named the files of `fetch` in this older field.
    pub uris: Vec<String>,
    pub owner: String,
    pub owner_name: String,
    pub description: String,
    pub disabled: bool,
    pub retries: u32,
    /// Whether a failed run also starts the children.
    pub soft_error: bool,
    pub high_priority: bool,
    /// Whether a run lasts until a request reports its result.
    #[serde(rename = "async")]
    pub is_async: bool,
    /// How late a run may start, as written in the definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epsilon: Option<String>,
    /// The time limit of an attempt; 0: none.
    pub max_completion_time: u64,
    // Chronos does not have the following fields.
    #[serde(default, skip_serializing_if = "Overlap::is_default")]
    pub overlap: Overlap,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, SecretSource>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_delay: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreachable_timeout: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kill_grace_period: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history_limit: Option<usize>,
}

/// An element of `environmentVariables`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Variable {
    Text { name: String, value: String },
    Secret { name: String, secret: String },
}

impl Overlap {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl JobDefinition {
    pub fn max_lateness(&self) -> Option<Duration> {
        self.epsilon.as_deref().and_then(parse_duration)
    }

    pub fn time_limit(&self) -> Option<Duration> {
        (self.max_completion_time > 0).then(|| Duration::from_secs(self.max_completion_time))
    }

    pub fn delay_before_retry(&self) -> Duration {
        Duration::from_secs(self.retry_delay.unwrap_or(DEFAULT_RETRY_DELAY))
    }

    pub(super) fn unreachable_seconds(&self) -> u64 {
        self.unreachable_timeout.unwrap_or(DEFAULT_UNREACHABLE_TIMEOUT)
    }

    /// The number of ended runs that are kept.
    pub fn kept_runs(&self) -> usize {
        self.history_limit.unwrap_or(DEFAULT_HISTORY_LIMIT).max(1)
    }

    /// The definition as clients send it.
    pub fn to_json(&self) -> Value {
        let mut job = serde_json::to_value(self).unwrap_or_else(|_| json!({}));
        if let Some(schedule) = &self.schedule {
            job["schedule"] = schedule.text().into();
            job["scheduleTimeZone"] = schedule.zone_name().into();
        }
        if !self.uris.is_empty() {
            job["fetch"] = json!([]);
        }
        for (index, constraint) in self.constraints.iter().enumerate() {
            if constraint.operator == Operator::Is {
                job["constraints"][index][1] = "EQUALS".into();
            }
        }
        job["concurrent"] = (self.overlap == Overlap::Allow).into();
        // A client that changes `concurrent` must not have to change this field, too.
        if let (Overlap::Allow, Some(fields)) = (self.overlap, job.as_object_mut()) {
            fields.shift_remove("overlap");
        }
        job["executor"] = "".into();
        job["executorFlags"] = "".into();
        job["dataProcessingJobType"] = false.into();
        job
    }
}

/// Parses seconds (`90`), a period of ISO 8601 (`PT1M30S`), or a duration with units (`1m 30s`).
pub(super) fn parse_duration(text: &str) -> Option<Duration> {
    if let Ok(seconds) = text.trim().parse() {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let span: Span = text.trim().parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}
