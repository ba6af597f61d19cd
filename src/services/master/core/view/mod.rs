//! The state in the JSON of Mesos' endpoints, the lists for the web UI, and the metrics.

mod agent_list;
mod agents;
mod fingerprint;
mod framework_list;
mod frameworks;
mod metrics;
mod reservations;
mod resources;
mod state;
mod summary;
mod task_list;
mod tasks;

pub use fingerprint::Fingerprint;
pub use summary::{AgentSummary, FencedSummary, FrameworkSummary};
