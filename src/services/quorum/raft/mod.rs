//! The types for openraft, and the code that relies on its internal behaviour.
//!
//! Check each row before upgrading openraft:
//!
//! | code | behaviour of openraft 0.9 that it relies on |
//! |---|---|
//! | [`support_candidate`] | an empty snapshot with a higher vote changes only the vote |
//! | [`follow_higher_votes`] | a higher vote in a response can stop Raft, so a task handles it |
//! | [`uncommit_vote`] | a leader that restarts with a committed vote keeps leading without an election |
//! | [`election_timeouts`] | a voter refuses votes for the maximum timeout after it has heard from its leader |
//! | `pre_vote` | with `elect(false)` only the timer starts no election; `trigger().elect()` still does |
//! | `pre_vote` | a request for a vote that is already stored is answered without a write |
//! | `confirmation` | a vote is stored before it is granted |
//! | `log::early_ack` | the leader replicates entries only after its own log has acknowledged them |
//! | `log::purge` | the log is purged before the state machine has installed a snapshot |
//! | `peer::inflight_append` | an append that takes longer than a heartbeat is sent again |
//! | `peer::raft_connection` | the log is not purged while an append is in progress |

mod internals;

pub use internals::{election_timeouts, follow_higher_votes, support_candidate, uncommit_vote};

use crate::commands::Replies;
use crate::snapshot::SnapshotData;
use bytes::Bytes;
use prost::Message;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

openraft::declare_raft_types!(
    /// openraft's type parameters for this service.
    pub Config:
        D = Proposal,
        R = Replies,
        NodeId = u64,
        Node = Member,
        SnapshotData = SnapshotData,
);

pub type Raft = openraft::Raft<Config>;
pub type Entry = openraft::Entry<Config>;
pub type LogId = openraft::LogId<u64>;
/// A term and its leader or candidate. A vote is committed once a majority has granted it. A voter
/// refuses requests with a lower vote than its own.
pub type Vote = openraft::Vote<u64>;
pub type Membership = openraft::StoredMembership<u64, Member>;
pub type SnapshotMeta = openraft::SnapshotMeta<u64, Member>;
pub type StorageError = openraft::StorageError<u64>;

/// A [`crate::commands::Batch`], encoded. It is decoded only when it is applied, and clones share the bytes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Proposal(pub Bytes);

impl Serialize for Proposal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Proposal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(|bytes| Self(bytes.into()))
    }
}

// openraft requires serde; messages between voters use protobuf.
impl Serialize for Replies {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.encode_to_vec())
    }
}

impl<'de> Deserialize<'de> for Replies {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = Vec::deserialize(deserializer)?;
        Self::decode(bytes.as_slice()).map_err(D::Error::custom)
    }
}

/// A member of the Raft cluster. Stored in the log as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Member {
    /// The voter's number in the inventory (`zoo_id`).
    pub slot: u8,
    /// The host's name in the inventory.
    pub name: String,
    /// `host:port` for the other voters.
    pub peer: String,
    /// `host:port` for clients.
    pub client: String,
}

impl From<&mesoform_settings::Voter> for Member {
    fn from(voter: &mesoform_settings::Voter) -> Self {
        Self {
            slot: voter.slot,
            name: voter.name.clone(),
            peer: voter.peer.clone(),
            client: voter.client.clone(),
        }
    }
}

/// The last change that the state machine has applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Progress {
    pub applied: Option<LogId>,
    pub revision: i64,
}
