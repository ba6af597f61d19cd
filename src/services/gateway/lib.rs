//! The routes that masters and schedulers serve alike, so that a client needs to reach only one of them.
//!
//! `routes` lists them: the web UI, relays to the leading master, the leading scheduler and the agents, the feed of
//! changes, and the health of the cluster. A relay authenticates with the service's own certificate, so the service
//! that the client has reached must check the client's access.
//!
//! A new route of the scheduler below `/mesoform/` needs no change here: masters relay all paths that they do not
//! serve themselves. A new view of the master gets its types and its path in [`views`].

mod agent_directory;
mod agent_relay;
mod changes;
pub mod client;
mod election;
mod error;
mod gateway;
mod health;
mod leader_client;
mod proxy;
mod routes;
#[cfg(test)]
mod tests;
mod usage;
pub mod views;

pub use agent_directory::AgentDirectory;
pub use changes::{MASTER_CHANGES, SCHEDULER_CHANGES, Topic, report_changes};
pub use election::{Election, Elections, Leader};
pub use error::{ApiError, GatewayError};
pub use gateway::Gateway;
pub use proxy::{Proxy, ProxyRequest};
