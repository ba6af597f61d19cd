//! The scheduler: Marathon's REST API, implemented as a framework of the Mesos v1 scheduler API.
//!
//! `core` makes the decisions, without IO. `engine` commits them to the quorum (the key-value
//! store) before they take effect. `mesos` is the subscription at the leading master. `api` is
//! Marathon's HTTP API: every scheduler serves it, and forwards requests to the leader. `feed`
//! publishes the table of endpoints. `service` starts all these parts.

mod api;
mod core;
mod engine;
mod error;
mod feed;
mod mesos;
mod model;
mod records;
mod records_copy;
mod secrets;
mod service;

pub use error::SchedulerError;
pub use records::{FORMAT as RECORD_FORMAT, PREFIX as RECORD_PREFIX};
pub use service::run;
