//! Runs units with dependencies on this machine, without root and systemd.
//!
//! The behaviour is that of systemd: a unit starts after all its dependencies have sent READY
//! (sd_notify), is restarted with a delay when it ends, and stops before its dependencies. In addition,
//! all units and their processes end when the supervisor is gone, even after SIGKILL: they inherit one end of
//! a socket pair ([`SUPERVISOR_FD`]), and detect that the supervisor's end was closed.
//!
//! ```text
//! Handle ──commands──▶ driver ──inputs──▶ Core (decides) ──effects──▶ driver ──▶ processes
//! ```
//!
//! This crate does not know mesoform's services; callers pass [`Unit`]s.

mod core;
mod crashes;
mod driver;
mod error;
mod event;
mod graph;
mod handle;
mod lock;
mod log;
mod notify;
mod process;
mod supervisor_socket;
mod unit;
mod unit_exit;

pub use crashes::Crashes;
pub use error::{Failure, SuperviseError};
pub use event::SupervisorEvent;
pub use handle::{Handle, Supervisor};
pub use lock::SupervisorLock;
pub use mesoform_backoff::Backoff;
pub use mesoform_notify::SUPERVISOR_FD;
pub use unit::Unit;
pub use unit_exit::UnitExit;
