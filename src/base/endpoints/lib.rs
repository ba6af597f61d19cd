//! The table of endpoints: the apps of a cluster, and where their instances run.
//!
//! The leading scheduler keeps the [`Table`] in a [`History`], and sends it as a snapshot and
//! numbered changes (`protocol`). DNS, balancer and agent follow it with a [`Feed`], which can keep a
//! copy on disk. [`names`] and [`routes`] are the rules that give an app its DNS names and URLs.
//! `docs/design/endpoints.md` has the reasons.

pub mod access_log;
mod app;
mod changes;
mod client;
mod copy;
pub mod dcos;
mod feed;
mod history;
mod host_facts;
mod interfaces;
pub mod names;
mod network_findings;
pub mod port_files;
mod protocol;
mod replica;
pub mod routes;
mod status;
mod table;
pub mod traffic;

pub use app::{App, Canary, Port, Privacy, Protocol, ServiceAddress};
pub use feed::{Feed, FeedError};
pub use history::{Encoded, History};
pub use host_facts::HostFacts;
pub use interfaces::{container_interfaces, own_addresses};
pub use mesoform_identity::Role;
pub use network_findings::{OverlayFindings, Repairs};
pub use protocol::{
    Acknowledgement, ContainerFacts, NotLeading, POLL_PATH, POLL_TIME, Poll, REPORT_PATH, Report,
};
pub use status::FeedStatus;
pub use table::{AppEntry, Health, Host, Instance, InstancePort, Leader, Leaders, Position, Table};

#[cfg(test)]
mod tests;
