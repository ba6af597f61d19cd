use crate::api::Api;
use axum::Json;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use std::time::Duration;

/// Timeout for the linearizable read, the same as in etcd 3.4.0.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// etcd's name for the alarm of a full disk.
const NOSPACE: &str = "NOSPACE";

/// The query parameters. Like in etcd, unknown ones are ignored.
struct HealthQuery(Vec<(String, String)>);

impl HealthQuery {
    /// Whether the voter counts as healthy if a local read succeeds, even without a leader.
    fn serializable(&self) -> bool {
        self.has("serializable", "true")
    }

    fn has(&self, key: &str, value: &str) -> bool {
        self.0.iter().any(|(k, v)| (k.as_str(), v.as_str()) == (key, value))
    }
}

/// The response of etcd 3.5, in which `health` is a string: `"true"` or `"false"`.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Health {
    health: &'static str,
    reason: String,
}

/// Reports whether writes are accepted, this voter knows a leader, and a linearizable read
/// succeeds.
pub async fn health(
    State(api): State<Api>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    match problem(&api, &HealthQuery(query)).await {
        None => Json(Health { health: "true", reason: String::new() }).into_response(),
        Some(reason) => {
            let health = Json(Health { health: "false", reason });
            (StatusCode::SERVICE_UNAVAILABLE, health).into_response()
        }
    }
}

async fn problem(api: &Api, query: &HealthQuery) -> Option<String> {
    if !query.has("exclude", NOSPACE) && !api.alarms.active().is_empty() {
        return Some(format!("ALARM {NOSPACE}"));
    }
    if query.serializable() {
        return api.state.read().err().map(|error| format!("RANGE ERROR:{error}"));
    }
    if !api.has_leader() {
        return Some("RAFT NO LEADER".to_owned());
    }
    match tokio::time::timeout(READ_TIMEOUT, api.read_index.wait()).await {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(format!("RANGE ERROR:{error}")),
        Err(_) => Some("RANGE ERROR:timed out".to_owned()),
    }
}
