//! Tells the operator about problems, and remembers what has happened. `docs/design/monitoring.md` has the reasons.
//!
//! The leading scheduler finds the problems. `tracker` decides when one begins and ends, `message` words that for a
//! `receiver`, and `notifier` sends it and stores what was sent. `outages` finds what no leader has seen, and
//! `history` keeps past events.

mod history;
mod message;
mod notifier;
mod outages;
mod receiver;
mod refused_machines;
mod relay;
mod stored;
#[cfg(test)]
mod tests;
mod tracker;

pub use history::History;
pub use notifier::{Notifier, Observation};
pub use outages::{Boot, OutageWatch, Outages, Past};
pub use receiver::Receiver;
pub use refused_machines::{JoinRefusal, RefusedMachines};
pub use relay::{RELAY_PATH, RelayRequest, Sender};
