//! The state in the JSON of Mesos' endpoints, the lists for the web UI, and the metrics.

mod agent_list;
mod agents;
mod fingerprint;
mod framework_list;
mod frameworks;
mod json_text;
mod live_tasks;
mod metrics;
pub(super) mod operator;
mod reservations;
mod resources;
mod roles;
mod state;
mod summary;
mod task_list;
mod tasks;

pub use fingerprint::Fingerprint;
pub use json_text::JsonText;

/// The query parameters of Mesos' endpoints.
#[derive(Debug, Clone, Default, serde::Deserialize)]
pub struct Selection {
    framework_id: Option<String>,
    slave_id: Option<String>,
    task_id: Option<String>,
    /// Texts, since Mesos takes the default instead of an invalid number.
    limit: Option<String>,
    offset: Option<String>,
    order: Option<String>,
}

fn is_selected(wanted: Option<&str>, id: &str) -> bool {
    wanted.is_none_or(|wanted| wanted == id)
}
