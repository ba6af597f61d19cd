//! The load balancer: forwards HTTP, WebSocket, gRPC and TCP to the instances in the table of
//! endpoints. `mesoform_endpoints::routes` decides which routes an app has.
//!
//! Modules, from top to bottom: `run` is the service, and `launcher` lets two of its processes
//! overlap during a restart. [`Balancer`] follows the table: it updates `routing`, opens `ports`,
//! and reports which draining instances still have requests. `proxy` serves the connections on the
//! threads of `workers`. `certificates` and `acme` provide TLS; `api` serves the `metrics`, the
//! `access_log` and the balancer's `health`.

mod access_log;
mod acme;
mod api;
mod balancer;
mod certificates;
mod error;
mod health;
mod launcher;
mod limits;
mod metrics;
mod peer_health;
mod ports;
mod proxy;
mod routing;
mod run;
mod slots;
mod state;
mod workers;

pub use balancer::Balancer;
pub use error::BalancerError;
pub use limits::Limits;
pub use run::run;

#[cfg(test)]
mod tests;
