use super::LogEntry;
use crate::commands::{Command, Reply};
use crate::levels::{LevelRange, SenderLevels};
use bytes::Bytes;
use std::collections::BTreeMap;

/// Sends the [`VoterInfo`] of the sender, and asks for that of the receiver. All versions must
/// understand this message.
#[derive(Clone, PartialEq, prost::Message)]
pub struct HelloRequest {
    /// Always [`super::HELLO_PROTOCOL`].
    #[prost(uint32, tag = "1")]
    pub protocol: u32,
    #[prost(message, optional, tag = "2")]
    pub from: Option<VoterInfo>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct HelloResponse {
    /// Always [`super::HELLO_PROTOCOL`].
    #[prost(uint32, tag = "1")]
    pub protocol: u32,
    #[prost(message, optional, tag = "2")]
    pub from: Option<VoterInfo>,
}

/// What a voter reports about itself and its cluster. A level is a version of the data format; see
/// [`crate::levels`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct VoterInfo {
    /// The cluster's name.
    #[prost(string, tag = "1")]
    pub cluster: String,
    /// The voter's number in the inventory (`zoo_id`).
    #[prost(uint32, tag = "2")]
    pub slot: u32,
    #[prost(uint64, tag = "3")]
    pub node_id: u64,
    /// Whether the voter's log contains a membership.
    #[prost(bool, tag = "4")]
    pub initialized: bool,
    /// The Raft cluster that the voter has joined or discovered; 0: none.
    #[prost(uint64, tag = "5")]
    pub cluster_id: u64,
    /// The Raft id of the leader that the voter knows; 0: none.
    #[prost(uint64, tag = "6")]
    pub leader: u64,
    #[prost(message, optional, tag = "7")]
    pub last_log: Option<LogId>,
    /// The slots of all voters that are listed in the voter's settings.
    #[prost(uint32, repeated, tag = "8")]
    pub voters: Vec<u32>,
    /// The host's name in the inventory.
    #[prost(string, tag = "9")]
    pub name: String,
    /// The ids of all members according to the voter's log.
    #[prost(uint64, repeated, tag = "10")]
    pub members: Vec<u64>,
    /// The index of the log entry with that membership.
    #[prost(uint64, tag = "11")]
    pub membership_index: u64,
    /// The oldest and the newest level that the voter supports.
    #[prost(uint32, tag = "12")]
    pub oldest: u32,
    #[prost(uint32, tag = "13")]
    pub newest: u32,
    /// The cluster's level according to the voter's state.
    #[prost(uint32, tag = "14")]
    pub level: u32,
    /// How long a flush of its log takes at the moment.
    #[prost(uint64, tag = "15")]
    pub write_millis: u64,
}

impl VoterInfo {
    pub fn levels(&self) -> LevelRange {
        LevelRange::from_message(self.oldest, self.newest)
    }
}

/// Asks the leader to add this voter, or to store its new address.
#[derive(Clone, PartialEq, prost::Message)]
pub struct JoinRequest {
    /// Always [`super::HELLO_PROTOCOL`].
    #[prost(uint32, tag = "1")]
    pub protocol: u32,
    #[prost(string, tag = "2")]
    pub cluster: String,
    #[prost(uint64, tag = "3")]
    pub node_id: u64,
    /// The voter's number in the inventory (`zoo_id`).
    #[prost(uint32, tag = "4")]
    pub slot: u32,
    #[prost(string, tag = "5")]
    pub name: String,
    /// `host:port` for the other voters.
    #[prost(string, tag = "6")]
    pub peer: String,
    /// `host:port` for clients.
    #[prost(string, tag = "7")]
    pub client: String,
    /// Whether a follower has forwarded the request.
    #[prost(bool, tag = "8")]
    pub forwarded: bool,
    /// The oldest and the newest format level that the voter supports.
    #[prost(uint32, tag = "9")]
    pub oldest: u32,
    #[prost(uint32, tag = "10")]
    pub newest: u32,
    /// The Raft cluster whose data the voter has; 0: none, or unknown.
    #[prost(uint64, tag = "11")]
    pub cluster_id: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct JoinResponse {
    #[prost(enumeration = "JoinOutcome", tag = "1")]
    pub outcome: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum JoinOutcome {
    /// The receiver is not the leader. The joining voter must ask again.
    NotLeader = 0,
    /// The voter is a voting member.
    Joined = 1,
    /// The voter is being added, or another membership change is in progress. The voter must ask
    /// again.
    InProgress = 2,
    /// The voter is a learner until an operator promotes it.
    Learner = 3,
}

/// Asks the leader to change the members, on behalf of an operator.
#[derive(Clone, PartialEq, prost::Message)]
pub struct MembersRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(oneof = "members_request::MemberChange", tags = "2, 3, 4")]
    pub change: Option<members_request::MemberChange>,
}

pub mod members_request {
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Update {
        #[prost(uint64, tag = "1")]
        pub id: u64,
        /// `host:port`.
        #[prost(string, tag = "2")]
        pub peer: String,
    }

    #[derive(Clone, PartialEq, prost::Oneof)]
    pub enum MemberChange {
        #[prost(uint64, tag = "2")]
        Promote(u64),
        #[prost(uint64, tag = "3")]
        Remove(u64),
        #[prost(message, tag = "4")]
        Update(Update),
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct MembersResponse {
    /// All members after the change.
    #[prost(message, repeated, tag = "1")]
    pub members: Vec<mesoform_etcd::pb::Member>,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct LogId {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The leader that appended the entry.
    #[prost(uint64, tag = "2")]
    pub node_id: u64,
    #[prost(uint64, tag = "3")]
    pub index: u64,
}

/// A term and its leader or candidate; see [`crate::raft::Vote`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct WireVote {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(uint64, tag = "2")]
    pub node_id: u64,
    /// Whether a majority has granted the vote, so that the voter `node_id` leads.
    #[prost(bool, tag = "3")]
    pub committed: bool,
}

/// The receiver and the format levels of a message. The receiver checks that `target` is its own
/// id, since another voter may use the address by now.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Envelope {
    /// The level in which the message is encoded.
    #[prost(uint32, tag = "1")]
    pub protocol: u32,
    /// The id of the Raft cluster; 0 if the sender does not know the id yet.
    #[prost(uint64, tag = "2")]
    pub cluster_id: u64,
    #[prost(uint64, tag = "3")]
    pub target: u64,
    /// The oldest and the newest level that the sender supports.
    #[prost(uint32, tag = "4")]
    pub oldest: u32,
    #[prost(uint32, tag = "5")]
    pub newest: u32,
    /// The cluster's level according to the sender.
    #[prost(uint32, tag = "6")]
    pub level: u32,
}

impl Envelope {
    pub fn new(sender: SenderLevels, cluster_id: u64, target: u64) -> Self {
        let (oldest, newest) = sender.known.to_message();
        let (protocol, level) = (sender.protocol, sender.cluster);
        Self { protocol, cluster_id, target, oldest, newest, level }
    }

    pub fn sender_levels(&self) -> SenderLevels {
        let known = LevelRange::from_message(self.oldest, self.newest);
        SenderLevels { protocol: self.protocol, known, cluster: self.level }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct AppendRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(message, optional, tag = "2")]
    pub vote: Option<WireVote>,
    /// The entry before `entries`.
    #[prost(message, optional, tag = "3")]
    pub previous: Option<LogId>,
    #[prost(message, repeated, tag = "4")]
    pub entries: Vec<LogEntry>,
    /// The last committed entry.
    #[prost(message, optional, tag = "5")]
    pub commit: Option<LogId>,
    /// The members whose full disks block all writes, since they are needed for a majority or
    /// replication to them cannot be paused. Maps each member's id to its `DiskSpace`.
    #[prost(btree_map = "uint64, uint32", tag = "6")]
    pub needed: BTreeMap<u64, u32>,
    /// A sequence number, echoed in the response so that the leader cannot match a late response to the next request.
    #[prost(uint64, tag = "7")]
    pub call: u64,
    /// The paused members, which receive no entries until their disks have space. Maps each
    /// member's id to its `DiskSpace`.
    #[prost(btree_map = "uint64, uint32", tag = "8")]
    pub paused: BTreeMap<u64, u32>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct AppendResponse {
    #[prost(enumeration = "AppendOutcome", tag = "1")]
    pub outcome: i32,
    /// For `Partial`: the last entry that matches the leader's log, or `None` if no entry matches.
    #[prost(message, optional, tag = "2")]
    pub matching: Option<LogId>,
    /// For `HigherVote`: the vote of the responder.
    #[prost(message, optional, tag = "3")]
    pub vote: Option<WireVote>,
    /// The responder's `DiskSpace`; 0 means that the disk has enough space.
    #[prost(uint32, tag = "4")]
    pub space: u32,
    /// The oldest and the newest format level that the responder supports.
    #[prost(uint32, tag = "5")]
    pub oldest: u32,
    #[prost(uint32, tag = "6")]
    pub newest: u32,
    /// The `call` of the request.
    #[prost(uint64, tag = "7")]
    pub call: u64,
    /// Whether the responder's version can pause log replication while its disk is nearly full.
    #[prost(bool, tag = "8")]
    pub can_pause: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum AppendOutcome {
    Unknown = 0,
    /// All entries are stored.
    Success = 1,
    /// Only the entries up to `matching` are stored.
    Partial = 2,
    /// The receiver's log does not contain the entry `previous`.
    Conflict = 3,
    /// The receiver refuses the append, since it has a higher vote.
    HigherVote = 4,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct VoteRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(message, optional, tag = "2")]
    pub vote: Option<WireVote>,
    #[prost(message, optional, tag = "3")]
    pub last_log: Option<LogId>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct VoteResponse {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<WireVote>,
    #[prost(bool, tag = "2")]
    pub granted: bool,
    #[prost(message, optional, tag = "3")]
    pub last_log: Option<LogId>,
}

/// A part of a snapshot. Only the first chunk has an envelope, a vote and the metadata.
#[derive(Clone, PartialEq, prost::Message)]
pub struct SnapshotChunk {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(message, optional, tag = "2")]
    pub vote: Option<WireVote>,
    /// openraft's `SnapshotMeta` as JSON.
    #[prost(bytes = "bytes", tag = "3")]
    pub meta: Bytes,
    #[prost(bytes = "bytes", tag = "4")]
    pub data: Bytes,
    /// Set in the last chunk. A stream that ends without it was interrupted.
    #[prost(bool, tag = "5")]
    pub done: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct SnapshotResponse {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<WireVote>,
}

/// Commands that a follower forwards to the leader.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ForwardRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(message, repeated, tag = "2")]
    pub commands: Vec<Command>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct ForwardResponse {
    #[prost(message, repeated, tag = "1")]
    pub replies: Vec<Reply>,
    /// Whether the receiver does not lead. Nothing was proposed then.
    #[prost(bool, tag = "2")]
    pub not_leader: bool,
    #[prost(uint64, tag = "3")]
    pub term: u64,
    /// The index of the log entry with the commands.
    #[prost(uint64, tag = "4")]
    pub index: u64,
}

/// Sent by a leader that transfers its leadership to the candidate in `vote`. If the receiver is
/// that candidate, it starts an election; otherwise it promises not to vote for other candidates.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct SupportRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(message, optional, tag = "2")]
    pub vote: Option<WireVote>,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct SupportResponse {}

/// Asks the leader for the log index that must be applied before a linearizable read.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReadIndexRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReadIndexResponse {
    #[prost(bool, tag = "1")]
    pub not_leader: bool,
    #[prost(uint64, tag = "2")]
    pub index: u64,
}

/// Asks a voter whether it still follows the leader with this vote.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ConfirmRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(message, optional, tag = "2")]
    pub vote: Option<WireVote>,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ConfirmResponse {
    #[prost(bool, tag = "1")]
    pub is_confirmed: bool,
}

/// Asks the leader to renew a lease, or for its remaining time.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RenewRequest {
    #[prost(message, optional, tag = "1")]
    pub envelope: Option<Envelope>,
    #[prost(int64, tag = "2")]
    pub lease: i64,
    /// Whether to return only the remaining time, without renewing the lease.
    #[prost(bool, tag = "3")]
    pub peek: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct RenewResponse {
    /// The caller must try again, because the responder does not lead, or because the lease to
    /// renew has expired but is not revoked yet.
    #[prost(bool, tag = "1")]
    pub not_leader: bool,
    /// The remaining milliseconds; 0: the lease has expired, or does not exist if `granted` is 0 too.
    #[prost(uint64, tag = "2")]
    pub remaining_ms: u64,
    /// The granted TTL in seconds.
    #[prost(int64, tag = "3")]
    pub granted: i64,
}
