//! Finds the instance for a request: a [`Router`] maps host and path to a [`Backend`], whose
//! [`Pool`] selects a [`Member`]. [`Routing`] keeps them equal to the table of endpoints.

mod error_rate;
mod member;
mod meter;
mod path;
mod pool;
mod router;
mod target;
mod updates;

pub(crate) use member::{Lease, Member};
pub(crate) use pool::{Pool, Preference};
pub(crate) use router::{Miss, Router};
pub(crate) use target::{Backend, Route};
pub(crate) use updates::Routing;
