//! Tests that use a temporary folder as the host's root, and a fake systemd.

mod applying;
mod commands;
mod concurrent_sessions;
mod fake;
mod job_processes;
mod job_units;
mod late_jobs;
mod local;
mod locks;
mod packages;
mod release;
mod rootfs;
mod sessions;
mod test_host;
mod undo;
mod unit_starts;

pub use test_host::TestHost;
