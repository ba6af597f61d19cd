//! Elections that are compatible with etcd's client library. Each candidate has a key with a lease.
//! The candidate whose key has the lowest create revision leads. Every other candidate waits until
//! the key with the next lower create revision is deleted.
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
