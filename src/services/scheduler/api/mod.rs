//! Marathon's REST API. Reads return the committed state, and changes are sent as commands to the
//! engine (the leading scheduler's event loop). The API has its own router: app ids contain
//! slashes, and clients send these slashes doubled or escaped, or add a trailing slash.

mod access;
mod access_log;
mod addresses;
mod admission;
mod app_json;
mod app_list;
mod apps;
mod backups;
mod balancers;
mod canaries;
mod commands;
mod dcos;
mod definitions;
mod deploy;
mod deployments;
mod differences;
mod dispatch;
mod drained;
mod endpoints;
mod event_json;
mod events;
mod groups;
mod images;
mod info;
mod instances;
mod jobs;
mod labels;
mod leader;
mod metrics;
mod monitoring;
mod overview;
mod own;
mod pods;
mod projects;
mod queue;
mod releases;
mod reply;
mod request;
mod role;
mod route;
mod scaling;
mod secrets;
mod server;
mod standby;
mod status;
mod streams;
mod task_counts;
mod tasks;
mod topics;
mod transfers;
mod versions;
mod volumes;
mod yaml;

use mesoform_http::Limits;

pub use admission::SafeguardsFile;
pub use backups::Backups;
pub use balancers::BalancerClient;
pub use commands::keep_output;
pub use deploy::FreeResources;
pub use mesoform_gateway::Proxy;
pub use monitoring::Monitoring;
pub use role::{Candidate, ElectedLeader, LeaderHandle, Role};
pub use secrets::{app_problems, follow_secrets};
pub use server::{ApiServer, ConsensusCheck};
pub use standby::Standby;
pub use status::apps_on_one_host;
pub use streams::{Agents, Streams};

/// The limits of the HTTP server for this API. A request may contain a list of thousands of apps.
pub fn limits() -> Limits {
    Limits {
        // Agent, DNS and balancer follow the table of endpoints, on as many hosts as a master accepts.
        max_connections: 320_000,
        max_body_bytes: 16 << 20,
        is_streamed: mesoform_content::is_upload,
        ..Limits::default()
    }
}

#[cfg(test)]
pub(crate) mod tests;
