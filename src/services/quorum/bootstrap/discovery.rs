use super::HelloResponses;
use crate::data_dir::DataDir;
use crate::leadership::{Leader, Leadership};
use crate::log::LogStore;
use crate::peer::{Connections, MemberDirectory};
use crate::wire::{HELLO_PROTOCOL, HelloRequest, VoterInfo};
use mesoform_settings::{QuorumSettings, Voter};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tonic::Status;

const QUERY_TIMEOUT: Duration = Duration::from_millis(1000);

/// Exchanges [`VoterInfo`] with the other voters.
#[derive(Clone)]
pub struct PeerDiscovery {
    pub settings: Arc<QuorumSettings>,
    pub data_dir: Arc<Mutex<DataDir>>,
    pub log: LogStore,
    pub leadership: Leadership,
    pub connections: Arc<Connections>,
    pub directory: MemberDirectory,
    /// Notified when another voter has sent this voter a hello request, which carries its
    /// [`VoterInfo`].
    pub wake: Arc<Notify>,
}

impl PeerDiscovery {
    pub fn own_info(&self) -> VoterInfo {
        let leader = match self.leadership.current() {
            Leader::None => 0,
            _ => self.leadership.last_leader_id(),
        };
        let membership = self.leadership.metrics().membership_config;
        let cluster_level = self.directory.cluster_level();
        let (oldest, newest) = cluster_level.own_levels().to_message();
        VoterInfo {
            cluster: self.settings.cluster.clone(),
            slot: self.settings.slot.into(),
            node_id: self.data_dir.lock().unwrap_or_else(PoisonError::into_inner).node_id(),
            initialized: !self.log.is_empty(),
            cluster_id: self.directory.cluster_id(),
            leader,
            last_log: self.log.last_log_id().map(Into::into),
            voters: self.settings.voters.iter().map(|voter| voter.slot.into()).collect(),
            name: self.own_voter().map(|voter| voter.name.clone()).unwrap_or_default(),
            members: membership.nodes().map(|(id, _)| *id).collect(),
            membership_index: membership.log_id().map_or(0, |id| id.index),
            oldest,
            newest,
            level: cluster_level.level(),
            write_millis: self.log.write_times.expected().as_millis() as u64,
        }
    }

    /// Answers a hello request, and learns the cluster's id from its sender.
    pub async fn answer_hello(&self, from: Option<VoterInfo>) -> Result<VoterInfo, Status> {
        let from = from.ok_or_else(|| Status::invalid_argument("the request has no `from`"))?;
        if from.cluster != self.settings.cluster {
            return Err(Status::failed_precondition(format!(
                "this is a voter of `{}`, not of `{}`",
                self.settings.cluster, from.cluster
            )));
        }
        self.learn_cluster_id(&from);
        self.wake.notify_one();
        Ok(self.own_info())
    }

    /// Sends a hello request to all other voters at the same time, and returns the responses.
    pub async fn query_others(&self) -> HelloResponses {
        let mut requests = JoinSet::new();
        for voter in self.other_voters() {
            let discovery = self.clone();
            requests.spawn(async move {
                let answer = tokio::time::timeout(QUERY_TIMEOUT, discovery.query(&voter)).await;
                (voter.slot, answer.ok().flatten())
            });
        }
        let answers = requests.join_all().await;
        answers.into_iter().filter_map(|(slot, answer)| Some((slot, answer?))).collect()
    }

    /// The address at which to try `voter` next: the one from the settings, or the one from Raft's
    /// membership, since the voter may not have moved to its new address yet.
    pub fn address(&self, voter: &Voter) -> String {
        let membership = self.leadership.metrics().membership_config;
        let mut addresses = vec![voter.peer.clone()];
        let known = membership.nodes().find(|(_, member)| member.name == voter.name);
        addresses.extend(known.map(|(_, member)| member.peer.clone()));
        addresses.dedup();
        self.connections.preferred(&addresses).to_owned()
    }

    async fn query(&self, voter: &Voter) -> Option<VoterInfo> {
        let address = self.address(voter);
        let mut client = self.connections.client_to(&address).ok()?;
        let from = Some(self.own_info());
        let answer = client.hello(HelloRequest { protocol: HELLO_PROTOCOL, from }).await;
        let answer = match answer {
            Ok(answer) => answer.into_inner().from?,
            Err(status) => {
                tracing::debug!(voter = voter.name, %status, "a voter does not answer");
                return None;
            }
        };
        // A response of an unexpected voter, or of a voter of another cluster, counts as no
        // response.
        let expected = is_answer_of(&answer, voter) || self.is_member(&answer);
        if !expected || answer.cluster != self.settings.cluster {
            self.connections.mark_failed(&address);
            tracing::warn!(
                address,
                expected = voter.name,
                found = answer.name,
                "another voter answers at this address"
            );
            return None;
        }
        self.learn_cluster_id(&answer);
        Some(answer)
    }

    /// Whether the response is from another member. Compares ids, since names may be outdated: while two voters
    /// swap names, each temporarily has the name that the settings give to the other.
    fn is_member(&self, answer: &VoterInfo) -> bool {
        let metrics = self.leadership.metrics();
        let known = metrics.membership_config.membership().get_node(&answer.node_id).is_some();
        let is_same_cluster =
            answer.cluster_id != 0 && answer.cluster_id == self.directory.cluster_id();
        known && is_same_cluster && answer.node_id != metrics.id
    }

    /// Checks that a message with this cluster id (0: unknown to the sender) is for this voter's cluster. A
    /// voter that does not know its cluster's id yet adopts `cluster_id`.
    pub fn check_or_learn_cluster_id(&self, cluster_id: u64) -> Result<(), Status> {
        let own = self.directory.cluster_id();
        if own == cluster_id || cluster_id == 0 {
            return Ok(());
        }
        if own != 0 {
            return Err(Status::failed_precondition("this voter belongs to another cluster"));
        }
        self.remember_cluster_id(cluster_id).map_err(|e| Status::internal(e.to_string()))
    }

    /// Stores the cluster's id, in memory and on disk.
    pub fn remember_cluster_id(&self, cluster_id: u64) -> crate::error::Result<()> {
        let mut data_dir = self.data_dir.lock().unwrap_or_else(PoisonError::into_inner);
        data_dir.remember_cluster(cluster_id)?;
        self.directory.set_cluster_id(cluster_id);
        Ok(())
    }

    fn learn_cluster_id(&self, peer: &VoterInfo) {
        if peer.initialized
            && let Err(status) = self.check_or_learn_cluster_id(peer.cluster_id)
        {
            tracing::debug!(voter = peer.slot, %status, "a voter is in another cluster");
        }
    }

    /// Removes the responses of voters in another Raft cluster, and returns their slots.
    pub fn remove_foreign(&self, answers: &mut HelloResponses) -> Vec<u8> {
        let own = self.directory.cluster_id();
        let is_foreign = |peer: &VoterInfo| own != 0 && ![0, own].contains(&peer.cluster_id);
        let foreign: Vec<u8> =
            answers.iter().filter(|(_, peer)| is_foreign(peer)).map(|(slot, _)| *slot).collect();
        answers.retain(|slot, _| !foreign.contains(slot));
        foreign
    }

    /// This voter's own entry in the settings' list of voters.
    pub fn own_voter(&self) -> Option<&Voter> {
        self.settings.voters.iter().find(|voter| voter.slot == self.settings.slot)
    }

    /// All voters in the settings except this one.
    pub fn other_voters(&self) -> Vec<Voter> {
        let own = self.settings.slot;
        self.settings.voters.iter().filter(|voter| voter.slot != own).cloned().collect()
    }

    /// The names of the voters in these slots (numbers in the inventory).
    pub fn names(&self, slots: &[u8]) -> String {
        let voters = self.settings.voters.iter().filter(|voter| slots.contains(&voter.slot));
        voters.map(|voter| voter.name.as_str()).collect::<Vec<_>>().join(", ")
    }
}

/// Whether `answer` comes from `voter`. Compares names, since the slots can change with the
/// inventory. A voter that is not in its own settings sends no name, so its slot is compared
/// instead.
fn is_answer_of(answer: &VoterInfo, voter: &Voter) -> bool {
    match answer.name.as_str() {
        "" => answer.slot == u32::from(voter.slot),
        name => name == voter.name,
    }
}
