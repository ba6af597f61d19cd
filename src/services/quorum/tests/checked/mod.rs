//! Runs workloads against clusters of real processes while faults are injected, and checks the recorded histories with
//! `mesoform-checks`. The same workloads run against Debian's `etcd`, in which the checkers must
//! find no violation, and against faulty servers, whose faults the checkers must detect.
//!
//! `MESOFORM_SEED` repeats the random choices of a run (but not its timing). `MESOFORM_LONG=1` runs ten times as long.
//! `RUST_LOG` sets the members' log level, and `MESOFORM_KEEP=1` keeps their logs.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod faulty_server;
mod support;
mod workload;

mod detection;
mod etcd;
mod paused_leader;
mod slow_links;
mod upgrade;
mod with_faults;
