//! Turns findings into the one list of problems that `status`, `alerts`, the web UI and the webhook show. No IO.
//!
//! A service that measures something reports a `Problem` as a finding. [`rules`] has the findings that both the
//! leading scheduler and `status` derive from other facts. [`judge`] keeps the causes, and drops their effects.
//!
//! To add a kind, add it to `Kind`, and report it. If it is the cause or the effect of another kind, extend
//! `causes::explains`.

mod causes;
mod cures;
mod judge;
mod paths;
pub mod rules;

pub use causes::{explains, is_of_a_service};
pub use cures::name_cluster;
pub use judge::{Verdict, judge};
pub use paths::lacks_leader;
