//! Membership changes. A new member starts as a learner, and votes after it has received the log and was
//! promoted.
//!
//! [`join_step`] and [`check`] decide which changes are possible, without IO. [`MembershipManager`] makes the
//! changes if this voter leads, and forwards the request otherwise.

mod change;
mod check;
mod error;
mod interrupted;
mod join_step;
mod level_raiser;
mod list;
mod manager;

pub use error::MemberError;
pub use join_step::{JoinStep, next_join_step};
pub use level_raiser::LevelRaiser;
pub use list::{member_list, member_list_of};
pub use manager::{HEALTH_INTERVAL, MembershipManager};

#[cfg(test)]
mod tests;
