//! Autoscaling and priorities.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// The labels of an app, and what the autoscaler does at the moment.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Scaling {
    /// Null if the app has only a priority.
    pub metric: Option<String>,
    pub min: u32,
    pub max: Option<u32>,
    pub target: Option<f64>,
    pub unit: String,
    pub priority: i32,
    pub preemptible: bool,
    pub paused: bool,
    pub demand: Option<f64>,
    /// Why the demand is unknown or incomplete, which keeps instances from stopping.
    pub problem: Option<String>,
    /// The time until instances stop, if the demand stays as it is.
    pub falls_in_seconds: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ScalingDetails {
    pub id: String,
    pub instances: usize,
    #[serde(flatten)]
    pub scaling: Scaling,
    pub decisions: Vec<ScalingDecision>,
    pub samples: Vec<Sample>,
}

/// A change of the number of instances, or of whether autoscaling is paused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ScalingDecision {
    pub time: Timestamp,
    pub from: u32,
    pub to: u32,
    pub reason: String,
}

/// A point of the charts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Sample {
    pub time: Timestamp,
    pub demand: Option<f64>,
    pub wanted: u32,
    pub running: u32,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Pause {
    pub paused: bool,
}

/// The demand of all instances together; at least 0.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Demand {
    Number(f64),
    Object { value: f64 },
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DemandResult {
    /// Null if the app was removed meanwhile.
    pub instances: Option<u32>,
    pub paused: bool,
}
