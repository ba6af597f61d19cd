//! Readiness checks of apps, in Marathon's JSON.

use super::read::{MAX_SECONDS, Object};
use super::unknown_fields::warn_unknown;
use super::{AppDefinition, Problems};
use serde::{Deserialize, Serialize};

const FIELDS: [&str; 8] = [
    "name",
    "protocol",
    "path",
    "portName",
    "intervalSeconds",
    "timeoutSeconds",
    "httpStatusCodesForReady",
    "preserveLastResponse",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum ReadinessProtocol {
    Http,
    Https,
}

/// A request that a new task must answer once, before it counts as started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReadinessCheck {
    pub name: String,
    pub protocol: ReadinessProtocol,
    pub path: String,
    pub port_name: String,
    pub interval_seconds: u64,
    pub timeout_seconds: u64,
    pub http_status_codes_for_ready: Vec<u16>,
    /// Whether the API shows the last response.
    pub preserve_last_response: bool,
}

impl ReadinessCheck {
    /// Reads the list `readinessChecks` of an app, with Marathon's defaults.
    pub(super) fn read_list(app: &Object<'_>, problems: &mut Problems) -> Option<Vec<Self>> {
        let objects = app.objects("readinessChecks", problems)?;
        Some(objects.iter().map(|object| Self::read(object, problems)).collect())
    }

    fn read(object: &Object<'_>, problems: &mut Problems) -> Self {
        warn_unknown(object, &FIELDS, problems);
        let mut text =
            |name, default: &str| object.string(name, problems).unwrap_or(default.into());
        Self {
            name: text("name", "readinessCheck"),
            path: text("path", "/"),
            port_name: text("portName", "http-api"),
            protocol: object.choice("protocol", problems).unwrap_or(ReadinessProtocol::Http),
            interval_seconds: object
                .integer("intervalSeconds", MAX_SECONDS, problems)
                .unwrap_or(30),
            timeout_seconds: object.integer("timeoutSeconds", MAX_SECONDS, problems).unwrap_or(10),
            http_status_codes_for_ready: object
                .parsed("httpStatusCodesForReady", problems)
                .unwrap_or_else(|| vec![200]),
            preserve_last_response: object
                .boolean("preserveLastResponse", problems)
                .unwrap_or(false),
        }
    }

    pub(super) fn validate_all(app: &AppDefinition, problems: &mut Problems) {
        let port_names: Vec<&str> = app.ports().filter_map(|port| port.name).collect();
        for (index, check) in app.readiness_checks.iter().enumerate() {
            let mut require = |holds: bool, field: &str, message: &str| {
                if !holds {
                    problems.add(&format!("/readinessChecks({index})/{field}"), message);
                }
            };
            require(!check.name.is_empty(), "name", "must not be empty");
            require(!check.path.is_empty(), "path", "must not be empty");
            let cure = format!(
                "the app has no port with the name '{}'; give a port this name, or use one of these names: [{}]",
                check.port_name,
                port_names.join(", ")
            );
            require(port_names.contains(&check.port_name.as_str()), "portName", &cure);
            require(
                (1..check.interval_seconds).contains(&check.timeout_seconds),
                "timeoutSeconds",
                "must be at least 1, and less than intervalSeconds",
            );
            let codes = &check.http_status_codes_for_ready;
            require(
                !codes.is_empty() && codes.iter().all(|code| (100..1000).contains(code)),
                "httpStatusCodesForReady",
                "must be a list of status codes, such as [200]",
            );
        }
    }
}
