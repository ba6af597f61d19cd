//! The commands, and the phases that they consist of.

// Phases, and functions that several phases use.
mod apply;
mod batch_health;
mod batches;
mod blocked_ports;
mod confirm;
mod connect;
mod copy;
mod etcd;
mod formats;
mod host_plans;
mod host_reports;
mod master_ca;
mod membership;
mod operator_folder;
mod overlay;
mod preflight;
mod reboots;
mod rebuild;
mod remove_services;
mod role_moves;
mod rollback;
mod rollout;
mod start;
mod units;
mod unselected_hosts;
mod volumes;
mod voter;
mod voter_data;
mod voter_states;
mod voter_stops;
mod wait_healthy;

// Commands.
mod accept;
mod adopt;
mod backup;
mod doctor;
mod down;
mod drain;
mod force;
mod host_connection;
mod logs;
mod push;
mod restart;
mod restore;
mod status;
mod up;

pub use accept::{QuorumAcceptance, accept_quorum};
pub use adopt::{AdoptResult, adopt};
pub use backup::backup;
pub use confirm::Confirm;
pub use doctor::diagnose;
pub use down::{Removals, down};
pub use drain::{DrainedApp, drain, preview_drain, undrain};
pub use force::{NewClusterPreview, force_new_cluster};
pub use host_connection::{HostConnection, connect_hosts};
pub use logs::logs;
pub use push::push;
pub use restart::restart;
pub use restore::{RestoreOptions, RestorePreview, restore};
pub use status::status;
pub use up::up;
pub use volumes::{HostVolume, find_volumes, refuse_deletion};
pub use voter_data::{LogPosition, VoterData, has_quorum_data};
pub use voter_stops::check_machines;
