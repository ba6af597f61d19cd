//! The documents that `mesoform render` writes for the first boot of hosts: snapshots, and checks with the tools that read
//! them.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "tests, with helpers outside of test functions"
)]

mod containers;
mod fetch;
mod ignition;
mod oracles;
mod sizes;
mod snapshots;
mod support;
