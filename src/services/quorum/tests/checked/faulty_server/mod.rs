//! A proxy that violates one of etcd's guarantees, in front of a healthy member.

mod fault;
mod kv;
mod lease;
mod maintenance;
mod serve;
mod watch;

pub use fault::ServerFault;
pub use serve::{FaultyServer, serve};
