//! The quorum: a replicated key-value store with etcd's API. This crate runs one voter of it.
//!
//! A write takes this path: [`api`] checks the request, [`propose`] combines it with others at the leader,
//! [`log`] stores the batch on all voters, [`state_machine`] applies it, [`watch`] sends the events, and the
//! client gets its response. A linearizable read asks the leader for its commit index
//! ([`read_index`]), waits until the voter has applied the log up to that index, and reads the
//! local state.
//!
//! The modules form layers. Each uses only modules in the same or an earlier layer, without cycles; the test
//! `tests/conventions` checks that.

// Utilities, formats and errors.
mod blocking;
mod commands;
mod confirmation;
mod data_dir;
mod database;
mod error;
mod files;
mod levels;
mod metrics;

// Storage: the log, the state machine, and the encodings of their data.
mod disk_space;
mod etcd_errors;
mod log;
mod mvcc;
mod raft;
mod snapshot;
mod state_machine;
mod wire;

// Consensus: messages between voters, leadership, membership, proposals.
mod bootstrap;
mod leader_transfer;
mod leadership;
mod members;
mod peer;
mod pre_vote;
mod propose;
mod read_index;

// Services.
mod api;
mod backup;
mod compactor;
mod grpc_server;
mod headers;
mod lease;
mod peer_service;
mod run;
mod tuning;
mod watch;

#[cfg(test)]
mod simulation;

pub use backup::{
    BackupInfo, StagedQuorum, check as check_backup, visit_backup_values, visit_own_values,
};
pub use data_dir::VOTER as VOTER_FILE;
pub use disk_space::FreeSpace;
pub use error::QuorumError;
pub use levels::{LevelError, LevelRange, NEWEST as NEWEST_LEVEL};
pub use run::{run, serve};
pub use tuning::Tuning;

use mesoform_settings::QuorumSettings;
use std::io::Read;
use std::path::PathBuf;
use std::time::SystemTime;

/// Prepares the data of a new quorum from `backup`. The quorum's only member will be the voter that
/// `settings` describe. That voter may be running. [`activate_staged_data`] then replaces its data.
///
/// # Errors
/// The backup is unusable, or the disk fails.
pub fn stage_backup(
    settings: &QuorumSettings,
    backup: &mut impl Read,
) -> Result<StagedQuorum, QuorumError> {
    backup::stage(settings, backup, unix_micros())
}

/// Like [`stage_backup`], but from the voter's own data, including its whole log. The voter must be stopped. Its
/// data do not change.
///
/// # Errors
/// The voter is running or has no usable data, or the disk fails.
pub fn stage_own_data(settings: &QuorumSettings) -> Result<StagedQuorum, QuorumError> {
    backup::stage_own_data(settings, unix_micros())
}

/// Activates the prepared data. The voter must be stopped. If the voter already has data, this
/// function moves them into a folder and returns that folder, or fails if `overwrite` is not set.
///
/// # Errors
/// The voter is running, no data were prepared, the voter has data and `overwrite` is not set, or the disk fails.
pub fn activate_staged_data(
    settings: &QuorumSettings,
    overwrite: bool,
) -> Result<Option<PathBuf>, QuorumError> {
    data_dir::activate(&settings.data_dir, overwrite)
}

/// Moves the data of a stopped voter into a folder, and returns that folder; none if there are no data.
/// At its next start the voter joins the cluster again, under a new id.
///
/// # Errors
/// The voter is running, or the disk fails.
pub fn set_data_aside(settings: &QuorumSettings) -> Result<Option<PathBuf>, QuorumError> {
    data_dir::set_aside(&settings.data_dir)
}

fn unix_micros() -> i64 {
    let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    i64::try_from(since_epoch.as_micros()).unwrap_or_default()
}
