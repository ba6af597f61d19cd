use super::connections::Transport;
use super::{Connections, MemberDirectory};
use crate::disk_space::Alarms;
use crate::leadership::Leadership;
use crate::log::LogStore;
use crate::raft::{Member, Raft};
use crate::wire::{Envelope, PeerClient};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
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
    pub log: LogStore,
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

    /// A disk whose flush takes longer counts as failed.
    pub fn longest_write(&self) -> Duration {
        self.leadership.election_timeout() * 4
    }

    /// Adapts a time limit for the default settings to a longer election timeout, and to a slow disk.
    pub fn patience(&self, limit: Duration) -> Duration {
        let factor = self.leadership.election_timeout().as_secs_f64().max(1.0);
        limit.mul_f64(factor) + self.log.write_times.expected().min(self.longest_write()) * 2
    }

    /// Asks the other voters. Returns as soon as a majority agrees, which includes this voter: the rest may never answer.
    pub async fn majority_agrees<F: Future<Output = bool>>(
        &self,
        ask: impl Fn(u64, &Member) -> F,
    ) -> bool {
        let stored = self.leadership.metrics().membership_config;
        let voters = BTreeSet::from_iter(stored.voter_ids());
        if !voters.contains(&self.own_id) {
            return false;
        }
        let mut answers = FuturesUnordered::new();
        for (&id, member) in
            stored.nodes().filter(|(id, _)| **id != self.own_id && voters.contains(id))
        {
            let answer = ask(id, member);
            answers.push(async move { answer.await.then_some(id) });
        }
        let mut agreeing = BTreeSet::from([self.own_id]);
        // During a change of the voters, both the old and the new ones must have a majority.
        let sets = stored.membership().get_joint_config();
        while !sets.iter().all(|set| set.intersection(&agreeing).count() * 2 > set.len()) {
            let Some(answer) = answers.next().await else { return false };
            agreeing.extend(answer);
        }
        true
    }
}
