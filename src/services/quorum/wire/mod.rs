//! The messages between voters, and the entries of the log.
//!
//! The tag of a removed field is never reused. Each request names the level (version of the data
//! format, see [`crate::levels`]) of its encoding and the levels that its sender supports, so that
//! an incompatible voter can refuse it.

mod convert;
mod entries;
mod peer;
mod stubs;

pub use entries::{LogEntry, decode_entry, encode_entry};
pub use peer::*;
pub use stubs::{client::PeerClient, server::Peer, server::PeerServer};

/// The protocol version of `HelloRequest` and `HelloResponse`. It never changes, since voters of
/// all versions exchange these messages.
pub const HELLO_PROTOCOL: u32 = 1;
