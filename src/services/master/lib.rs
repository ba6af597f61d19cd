//! The Mesos master: registers agents, offers their resources to frameworks, sends agents the tasks to launch and to
//! kill, and forwards their status updates.
//!
//! `core` is the state machine, without IO. `engine` runs it for one term as leader; `leader_loop`
//! takes part in elections and starts engines. `api` (port 5050), `internal_api` (5055) and
//! `enrolment` (5056) are the HTTP servers, and `consensus` is the interface to the quorum (the
//! key-value store). `libmesos` and `zookeeper` serve frameworks with Mesos' older driver.

mod agents_api;
mod api;
mod clock;
mod consensus;
mod core;
mod engine;
mod enrolment;
mod error;
mod former_leader;
mod internal_api;
mod joined_agents;
mod leader_lookup;
mod leader_loop;
mod libmesos;
mod notify;
mod overlay;
mod response;
mod run;
#[cfg(test)]
mod service_tests;
mod zookeeper;

pub use consensus::AGENTS_PREFIX as RECORD_PREFIX;
pub use error::MasterError;
pub use run::{run, run_with_agents_in_memory};

/// The newest format of the records below [`RECORD_PREFIX`] that this version reads and writes.
pub const RECORD_FORMAT: u32 = core::AgentRecord::FORMAT;
