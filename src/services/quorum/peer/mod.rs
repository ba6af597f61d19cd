//! The connections to the other voters: gRPC over mutual TLS. Both sides must have a certificate with the
//! role `quorum`.

mod append_stream;
mod append_streams;
mod connections;
mod directory;
mod inflight_append;
mod last_responses;
mod network;
mod peers;
mod raft_connection;
mod reachability;
mod snapshots;

#[cfg(test)]
pub use connections::NotConnected;
pub use connections::{Connections, MAX_MESSAGE_BYTES, was_never_sent};
pub use directory::MemberDirectory;
pub use last_responses::LastResponses;
pub use network::Network;
pub use peers::{IfNotLeader, Peers};
pub use snapshots::receive as receive_snapshot;

#[cfg(test)]
mod tests;
