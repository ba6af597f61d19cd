use crate::levels::ClusterLevel;
use crate::raft::Member;
use crate::wire::Envelope;
use mesoform_settings::{QuorumSettings, Voter};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The voters' addresses, the cluster's id, and the cluster's level: the version of its messages
/// and data (see [`crate::levels`]).
#[derive(Clone)]
pub struct MemberDirectory {
    voters: Arc<[Voter]>,
    cluster_id: Arc<AtomicU64>,
    cluster_level: ClusterLevel,
}

impl MemberDirectory {
    pub fn new(settings: &QuorumSettings, cluster_id: u64, cluster_level: ClusterLevel) -> Self {
        Self {
            voters: settings.voters.clone().into(),
            cluster_id: Arc::new(AtomicU64::new(cluster_id)),
            cluster_level,
        }
    }

    /// The addresses (`host:port`) at which a member may be, the likeliest first.
    ///
    /// The address in the settings is usually newer than the one in the log: if all addresses have
    /// changed, there is no leader that could update the log. But the settings are outdated if the
    /// member has moved and this voter's settings were not updated yet.
    pub fn addresses(&self, member: &Member) -> Vec<String> {
        let voter = self.voters.iter().find(|voter| voter.name == member.name);
        let mut addresses: Vec<String> =
            voter.map(|voter| voter.peer.clone()).into_iter().collect();
        if !addresses.contains(&member.peer) {
            addresses.push(member.peer.clone());
        }
        addresses
    }

    /// The cluster's id; 0: not known yet.
    pub fn cluster_id(&self) -> u64 {
        self.cluster_id.load(Ordering::Relaxed)
    }

    pub fn set_cluster_id(&self, id: u64) {
        self.cluster_id.store(id, Ordering::Relaxed);
    }

    pub fn cluster_level(&self) -> &ClusterLevel {
        &self.cluster_level
    }

    /// The common header of a message to the member `target`: the receiver's id, the cluster's id,
    /// and the sender's format levels.
    pub fn envelope(&self, target: u64) -> Envelope {
        Envelope::new(self.cluster_level.sender_levels(), self.cluster_id(), target)
    }
}
