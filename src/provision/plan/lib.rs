//! Plans for hosts: the data types and the comparison that the operator's machine and the hosts
//! share.
//!
//! A [`Plan`] is a list of [`Step`]s. [`state_query`] lists what a comparison has to know about the
//! host, and [`changes`] compares the plan with that state. The operator's machine (for `--check`)
//! and the host (before it changes anything) call the same function, so a dry run is exact. A shell
//! script collects the state, so the host need not have mesoform installed ([`probe_script`],
//! [`parse_probe`]).
//!
//! This crate does no IO.

mod change;
mod changes;
mod diff;
mod digest;
mod engine;
mod error;
mod event;
mod facts;
mod fingerprint;
mod host_state;
mod join_config;
mod packages;
pub mod paths;
mod plan;
mod probe;
mod protocol;
mod state_query;
mod step;
mod validate;

pub use change::{Change, ChangeKind, ResourceKind};
pub use changes::changes;
pub use diff::Diff;
pub use digest::sha256_hex;
pub use engine::{ContainerEngine, EngineFile, EngineSettingsError, Registries, engine_settings};
pub use error::PlanError;
pub use event::{Event, Failure, Outcome};
pub use facts::{ClusterIdentity, Facts, LastRun, Lock, PortListener};
pub use fingerprint::fingerprint;
pub use host_state::{BinaryVersions, FileKind, HostState, PathState, UnitState};
pub use join_config::{JoinConfig, PLACEHOLDER, has_placeholder};
pub use mesoform_identity::Secret;
pub use packages::{PackageManager, PackageNames, PackageState, Packages};
pub use paths::{inputs_file, unit_file, wants_link};
pub use plan::{FORMAT, Plan};
pub use probe::{parse_probe, probe_script};
pub use protocol::{
    DocumentRequest, HEARTBEATS_SINCE, PROTOCOL, REPORTS_SINCE, Reply, Request, SignedChain,
    SigningRequest, StartUnit, StartedUnit, UNDO_SINCE,
};
pub use state_query::{Checksum, PathDetail, StateQuery, VersionPaths, state_query};
pub use step::{Ownership, Step};

#[cfg(test)]
mod tests;
