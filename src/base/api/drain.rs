//! Hosts that are drained for maintenance.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DrainList {
    pub hosts: Vec<Drain>,
}

/// A drained host or, in a dry run, what a drain would do.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum DrainOrPreview {
    Preview(DrainPreview),
    Drain(Drain),
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Drain {
    pub host: String,
    pub since: Timestamp,
    /// The ids of the instances that still run on the host.
    pub instances: Vec<String>,
    /// The apps whose instances cannot be replaced yet.
    pub waiting: Vec<BlockedApp>,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct BlockedApp {
    pub app: String,
    pub reason: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DrainPreview {
    pub host: String,
    pub apps: Vec<AffectedApp>,
}

/// What a drain would do to the instances of an app on the host.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AffectedApp {
    pub app: String,
    pub instances: usize,
    pub effect: DrainEffect,
    /// The hosts of all its running instances.
    pub running_on: Vec<String>,
}

names! {
    DrainEffect {
        Moves = "moves",
        /// It stops before its replacement starts.
        Restarts = "restarts",
        Stops = "stops",
        /// It stops, and waits for the host with its volumes.
        Waits = "waits",
    }
}
