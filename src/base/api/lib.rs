//! mesoform's own API below `/mesoform/`, and its labels of apps. No IO.
//!
//! Servers and the command line share these definitions. The tests of this crate write
//! `docs/reference/openapi.json`, `docs/reference/labels.md` and the types of the web UI from them,
//! so doc comments here are for users. Clients also read the answers of older releases: give a new
//! field a default. The scheduler also stores some of these types, such as `jobs::Attempt`; the
//! fixtures of the releases guard them.
//!
//! The APIs of Marathon, Mesos and Chronos, and the protocols between services, are defined elsewhere.

#[macro_use]
mod names;

pub mod agents;
pub mod apps;
pub mod backups;
pub mod cluster;
pub mod deploy;
pub mod drain;
mod explanations;
pub mod frameworks;
pub mod images;
pub mod jobs;
pub mod labels;
mod lists;
pub mod logs;
pub mod monitoring;
mod problem_kind;
pub mod projects;
pub mod releases;
pub mod requests;
pub mod risks;
pub mod routes;
pub mod scaling;
pub mod secrets;
pub mod status;
pub mod tasks;
#[cfg(test)]
mod tests;
mod timestamp;
pub mod tokens;
mod verdict;
pub mod volumes;

pub use lists::{Amounts, MAX_LIMIT, Page};
pub use routes::{Call, Route};
pub use timestamp::Timestamp;
