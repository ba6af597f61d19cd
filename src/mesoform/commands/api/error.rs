use super::cluster::Cluster;
use axum::body::{Body, to_bytes};
use axum::http::{Response, StatusCode};
use serde_json::Value;
use std::time::Duration;

/// A list of the mistakes in thousands of apps fits.
const MAX_BYTES: usize = 16 << 20;
/// Marathon's message, which is part of its API.
const UNKNOWN_ROUTE: &str = "URI not found";
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// A response whose status is not a success.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct ErrorResponse {
    pub status: StatusCode,
    pub message: String,
    /// `null` if the body is not JSON.
    pub body: Value,
}

impl ErrorResponse {
    pub(super) async fn read(response: Response<Body>, cluster: &Cluster) -> Self {
        let status = response.status();
        let read = tokio::time::timeout(BODY_TIMEOUT, to_bytes(response.into_body(), MAX_BYTES));
        let bytes = read.await.ok().and_then(Result::ok).unwrap_or_default();
        let body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let name = &cluster.name;
        let message = match (status, body["message"].as_str()) {
            (StatusCode::UNAUTHORIZED, _) => cluster.access.refusal().to_owned(),
            (StatusCode::NOT_FOUND, Some(UNKNOWN_ROUTE)) => format!(
                "the hosts of the cluster {name} run a version of mesoform that lacks this \
                 command; `mesoform up` upgrades them"
            ),
            (_, Some(message)) => format!("{message}{}", details(&body)),
            (_, None) => format!("{name} answers with status {status}"),
        };
        Self { status, message, body }
    }

    pub fn is_unknown_route(&self) -> bool {
        self.status == StatusCode::NOT_FOUND && self.body["message"] == UNKNOWN_ROUTE
    }
}

/// The causes in Marathon's answer "Object is not valid".
fn details(body: &Value) -> String {
    let mut text = String::new();
    for detail in body["details"].as_array().into_iter().flatten() {
        let path = detail["path"].as_str().unwrap_or_default();
        let errors = detail["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
        text.extend(errors.map(|error| format!("; {path}: {error}")));
    }
    text
}
