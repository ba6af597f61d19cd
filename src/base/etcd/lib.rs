//! The etcd v3 API: messages, and gRPC client and server stubs.
//!
//! The messages are written by hand from the `rpc.proto` and `kv.proto` of etcd 3.5, so that building needs no
//! `protoc`. They are compatible with every etcd client and server.

pub mod pb;
mod status;
mod stubs;

pub use status::{is_caused_by, was_never_sent};
pub use stubs::{client, server};

#[cfg(test)]
mod tests;
