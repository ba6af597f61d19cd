//! The test rig: real hosts on one machine, and helpers for stories (end-to-end tests).
//!
//! A host is a Debian system with its own systemd, sshd and address, in a network that no other rig
//! uses. Stories use a cluster only through the command line and HTTP, like its users. `tests/README.md`
//! explains how to write a story.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a library for tests, in which a panic is a failure"
)]

mod ansible;
mod app;
mod background;
mod base;
mod binary;
mod cgroup;
mod cleanup;
pub mod clouds;
mod cluster;
mod connection_flood;
mod definitions;
mod disk;
mod etcdctl;
mod events;
mod fault;
mod file_listing;
mod host;
mod http;
mod load;
mod local_cluster;
mod network;
mod prober;
mod process;
mod rig;
mod run;
mod servers;
mod service;
mod task;
mod terminal;
mod unbooted_host;
mod voter_disk;
mod wait;
mod wire;

pub use ansible::Ansible;
pub use app::App;
pub use background::with_background;
pub use base::{create_repository, released_binary};
pub use cluster::Cluster;
pub use connection_flood::ConnectionFlood;
pub use definitions::definitions;
pub use disk::Disk;
pub use etcdctl::Watch;
pub use events::Changes;
pub use fault::Fault;
pub use file_listing::FileListing;
pub use host::Host;
pub use http::{Answer, Request};
pub use load::MachineLoad;
pub use local_cluster::{LocalCluster, User};
pub use prober::{Prober, get};
pub use rig::Rig;
pub use run::{Run, Running};
pub use servers::{REGISTRY_USER, Server};
pub use service::Service;
pub use task::Task;
pub use terminal::Terminal;
pub use wait::{eventually, pause_after};
pub use wire::Wire;
