//! Instances with persistent volumes. `docs/design/volumes.md` explains the rules.
//!
//! The agents store the reservations; the records only say what should become of them. Each step is
//! derived from the records and from what the master reports, so a new leader needs to know nothing
//! about the operations that its predecessor has sent.

mod claims;
mod converge;
mod copies;
mod deletion;
mod listing;
mod marks;
mod placing;
mod report;
mod sharing;
mod transfers;
mod trials;

pub use listing::{ReservationList, ReservationPolling};
pub use transfers::{Destination, Switch, Transfer, TransferStep};
