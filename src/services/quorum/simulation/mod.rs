//! Runs a whole cluster in one thread with a simulated clock, network and disks: thousands of short runs in
//! minutes, each with its own seed.
//!
//! The voters run the real code (see [`crate::run`]), including Raft and redb. These parts are
//! simulated:
//!
//! - the time, with tokio's paused clock;
//! - the network ([`network::Network`]), which can lose, delay, duplicate and reorder messages;
//! - the disks ([`files::OpenFile`]), which can lose unflushed writes in a power cut, also during a flush.
//!
//! Clients and checks come from `mesoform-checks`. `MESOFORM_SEED=n` repeats one run; `MESOFORM_LONG=1` runs
//! many more.

mod bug;
mod context;
mod files;
mod full_disks;
mod log_size;
mod log_writer;
mod network;
mod power_cuts;
mod power_switch;
mod random;
mod returning_voters;
mod rounds;
mod scenario;
mod seeds;
mod slow_disks;
mod versions;
mod voter;

use context::Simulation;
pub use log_writer::write;
pub use network::Dialler;
pub use voter::{serve_single_node, single_node};

use std::path::Path;

/// Whether this thread runs a simulation.
pub fn is_running() -> bool {
    Simulation::current().is_some()
}

/// In a simulation, makes Raft's election timeout depend only on the settings, so that runs are
/// repeatable.
pub fn without_random_timeouts(config: openraft::Config) -> openraft::Config {
    if !is_running() {
        return config;
    }
    openraft::Config { election_timeout_min: config.election_timeout_max - 1, ..config }
}

/// See [`crate::files::rename`]. Like the following functions, returns `None` outside a simulation.
pub fn rename(from: &Path, to: &Path) -> Option<std::io::Result<()>> {
    Simulation::current().map(|simulation| simulation.rename(from, to))
}

/// See [`crate::files::sync_folder`].
pub fn sync_folder(path: &Path) -> Option<std::io::Result<()>> {
    Simulation::current().map(|simulation| simulation.sync_folder(path))
}

/// See [`crate::files::remove`].
pub fn remove(path: &Path) -> Option<std::io::Result<()>> {
    Simulation::current().map(|simulation| simulation.remove(path))
}

/// Whether leaders have the simulated bug [`bug::SimulatedBug::UnconfirmedLevel`].
pub fn raises_level_unconfirmed() -> bool {
    Simulation::current()
        .is_some_and(|simulation| simulation.bug == bug::SimulatedBug::UnconfirmedLevel)
}

/// Opens the database at `path` on the simulated disk.
pub fn open_file(path: &Path) -> Option<files::OpenFile> {
    Simulation::current().map(|simulation| simulation.open_file(path))
}
