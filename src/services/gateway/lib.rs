//! The routes that masters and schedulers serve alike, so that a client needs to reach only one of them.
//!
//! `routes` lists them: the web UI, relays to the leading master, the leading scheduler and the agents, the feed of
//! changes, and the health of the cluster. A relay authenticates with the service's own certificate, so the service
//! that the client has reached must check the client's access.
//!
//! A new route of the scheduler below `/mesoform/` needs no change here: masters relay all paths that they do not
//! serve themselves.

mod agent_directory;
mod agent_relay;
mod changes;
pub mod client;
mod election;
mod error;
mod forwarding;
mod gateway;
mod health;
mod leader_client;
pub mod paging;
mod proxy;
mod routes;
#[cfg(test)]
mod tests;
mod usage;

pub use agent_directory::AgentDirectory;
pub use changes::{MASTER_CHANGES, SCHEDULER_CHANGES, report_changes};
pub use election::{Election, Elections, Leader};
pub use error::{ApiError, GatewayError};
pub use forwarding::{Destination, Forwarded};
pub use gateway::Gateway;
pub use proxy::{Proxy, ProxyRequest};
pub use routes::refuse_tokens;
