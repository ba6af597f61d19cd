//! What the load balancers know of requests: the access log, and the figures of a canary.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The largest number of requests in an answer, and in the log of one app at one balancer.
pub const MAX_REQUESTS: usize = 5000;

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RequestLog {
    /// Oldest first. A request appears when it has ended.
    pub requests: Vec<LoggedRequest>,
    /// As the parameter `after`, it selects the requests that this answer lacks.
    pub position: String,
    /// Messages for users, for example about a balancer that does not answer.
    pub notices: Vec<String>,
}

/// A request, or a connection to a TCP port.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct LoggedRequest {
    /// When it began.
    pub time: Timestamp,
    /// The host of the balancer.
    pub balancer: String,
    /// Null if no app has its route.
    pub app: Option<String>,
    pub client: IpAddr,
    /// `TCP` for a connection; empty if the request is malformed.
    pub method: String,
    /// Host and path, without the query; the port of a connection.
    pub target: String,
    /// Null for a connection, and if the client has left before the response.
    pub status: Option<u16>,
    /// Until the end of the response.
    pub millis: f64,
    /// The id of the task that was tried last.
    pub instance: Option<String>,
    /// Whether that task is a canary.
    pub canary: bool,
    /// Why the balancer has refused it, or why its response is incomplete.
    pub cause: Option<String>,
}

/// The requests of both versions since the canary began, at all balancers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CanaryFigures {
    pub stable: VersionFigures,
    pub canary: VersionFigures,
    pub notices: Vec<String>,
}

/// The times end with the head of the response. They are null without requests.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct VersionFigures {
    pub version: String,
    pub requests: u64,
    /// Statuses from 500, their equivalents in gRPC, and responses that the instance broke off.
    pub errors: u64,
    pub median_millis: Option<f64>,
    pub p99_millis: Option<f64>,
}
