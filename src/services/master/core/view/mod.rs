//! The state in the JSON of Mesos' endpoints, and the metrics.

mod agents;
mod frameworks;
mod metrics;
mod resources;
mod state;
mod summary;
mod tasks;

pub use summary::{AgentSummary, FencedSummary, FrameworkSummary};
