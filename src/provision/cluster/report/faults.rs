//! Faults that a host or a service has found itself.

use crate::Service;
use serde::{Deserialize, Serialize};

/// A service that crashes again and again.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CrashLoop {
    /// Automatic restarts since the operator started the service.
    pub restarts: u32,
    /// How the last process ended, such as `exited with code 1`.
    pub exit: Option<String>,
    /// The error that the last process printed.
    pub error: Option<String>,
}

/// A connection to another host that a service needs, and that could not be opened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedConnection {
    /// The service that should listen at `address`.
    pub service: Service,
    /// `host:port`.
    pub address: String,
    pub cause: String,
}

/// A reason why an agent takes no tasks: an item of `mesoform_obstacles` in its `/state`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Obstacle {
    /// `all` or `containers`.
    pub tasks: String,
    /// `disk`, `engine` or `network`. Newer agents may know more kinds.
    pub kind: String,
    pub reason: String,
}
