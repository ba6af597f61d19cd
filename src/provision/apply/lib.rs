//! Applies a [`mesoform_plan::Plan`] to the machine that it runs on.
//!
//! All changes go through the trait [`Machine`]. The function [`mesoform_plan::changes`], which
//! `--check` uses as well, decides what to change. [`session`] serves `mesoform` on the operator's
//! machine, over standard input and output. A run is one application of a plan or document; [`job`]
//! executes a run, independent of any connection. [`apply_local`] applies a plan as the current
//! user, for a cluster that consists of one machine only.
//!
//! - `machine`: the trait. `host`: the type that implements it. The implementation is in
//!   `machine_for_host`, and uses `observe` (reads the state), `single_change` (makes one change)
//!   and `systemd`.
//! - `plan_changes`: determines and makes all changes of a plan. `undo`: the plan that reverts them.
//! - `session`: answers the requests of the operator's side. `lock`: the host's lock. `wave`: decides
//!   which units to start.
//! - `job`: a process that executes a run. `runs`, `journal`: the folder and the events of a run.
//! - `documents`: the interface to the crate that applies `#cloud-config` documents.
//! - `join`, `renewal`: install new certificates without a session.
//! - `commands`: runs other programs. `rootfs`: accesses files, and follows no untrusted symlinks.
//! - `package_runner`: waits for the locks of package managers, and repairs dpkg.
//! - `failures`: the error messages.

mod accounts;
mod commands;
mod documents;
mod engine_api;
mod error;
mod failures;
mod host;
mod job;
mod join;
mod journal;
mod local;
mod lock;
mod machine;
mod machine_for_host;
mod observe;
mod package_runner;
mod plan_changes;
mod plan_secrets;
mod renewal;
mod rootfs;
mod runs;
mod session;
mod single_change;
mod state;
mod systemd;
mod undo;
mod wave;

pub use commands::{
    ChildOutput, ChildProcess, CommandLine, CommandResult, CommandRunner, SystemCommands,
};
pub use documents::DocumentExecutor;
pub use engine_api::describe_containers;
pub use error::{ApplyError, Result};
pub use host::Host;
pub use job::job;
pub use join::{JoiningAgent, JoiningHost};
pub use local::apply_local;
pub use machine::{Machine, UnitCommand, UnitStatus};
pub use package_runner::{PackageRunner, PackageStep};
pub use plan_secrets::{CertifiedKey, PlanSecrets};
pub use renewal::{CertificateRenewal, RenewalResult, RenewedCertificate, write_renewal_results};
pub use rootfs::{OwnerIds, RootFs};
pub use session::session;

#[cfg(test)]
mod unit_tests;
