//! Publishes the table of endpoints for DNS and balancers, and lets instances finish their requests
//! before they are killed. `docs/design/endpoints.md` has the reasons.
//!
//! `publisher` turns each view of the core into a table (`entries`, `addresses`, `hosts`).
//! `kill_gate` is between the engine and the master, and holds a kill until `balancers` have
//! released the instance. Nothing here is stored: each leader starts again.

mod addresses;
mod balancers;
mod drain_limits;
mod entries;
mod followers;
mod held_kills;
mod hosts;
mod kill_gate;
mod publisher;
mod term;

pub use balancers::Balancers;
pub use drain_limits::DrainLimits;
pub use followers::Followers;
pub use term::{EndpointFeed, TermInputs};

#[cfg(test)]
pub use {addresses::Addresses, entries::Entries};

#[cfg(test)]
mod tests;

/// The entry of an app in the table for `view`.
#[cfg(test)]
pub fn entry_of(
    view: &crate::core::View,
    app: &str,
) -> std::sync::Arc<mesoform_endpoints::AppEntry> {
    entries::Entries::default().of(view, &mut Default::default())[app].clone()
}
