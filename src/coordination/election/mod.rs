//! Elections that are compatible with etcd's client library. Each candidate has a key with a lease. The candidate
//! with the lowest create revision leads; each other one waits until the key before its own is deleted.
//!
//! [`candidate`] makes the decisions without IO, and [`task`] executes them.

mod campaign;
mod candidate;
mod effects;
mod leadership;
mod predecessor;
mod task;
mod write_fence;

pub(crate) use campaign::campaign;
pub use leadership::Leadership;
pub(crate) use predecessor::{revoke_dead_leaders, revoke_predecessors};

#[cfg(test)]
mod simulation;
