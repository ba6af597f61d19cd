use super::connections::Transport;
use super::{Connections, MemberDirectory};
use crate::disk_space::Alarms;
use crate::leadership::Leadership;
use crate::raft::{Member, Raft};
use crate::wire::{Envelope, PeerClient};
use std::sync::Arc;
use tokio::sync::RwLock;
use tonic::Status;

/// What to do with a request if this voter does not lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfNotLeader {
    /// Send it to the leader.
    Forward,
    Refuse,
}

/// Everything that a voter needs to send messages to the other voters: its Raft instance, the
/// current leader, and the other voters' addresses.
#[derive(Clone)]
pub struct Peers {
    pub own_id: u64,
    pub raft: Raft,
    pub leadership: Leadership,
    pub connections: Arc<Connections>,
    pub directory: MemberDirectory,
    /// Each proposal holds a read lock. A transfer of the leadership takes the write lock to stop proposals.
    pub proposal_gate: Arc<RwLock<()>>,
    pub alarms: Alarms,
}

impl Peers {
    /// A client of another member. It connects when it is used.
    ///
    /// # Errors
    /// The member's address is invalid.
    pub fn client(&self, member: &Member) -> Result<PeerClient<Transport>, Status> {
        self.connections.client_to(&self.address(member))
    }

    /// The address at which to try to reach another member next.
    pub fn address(&self, member: &Member) -> String {
        self.connections.preferred(&self.directory.addresses(member)).to_owned()
    }

    /// The common header of a message to the member `id`. Always `Some`: the type is that of the
    /// field in the protobuf messages.
    pub fn envelope(&self, id: u64) -> Option<Envelope> {
        Some(self.directory.envelope(id))
    }
}
