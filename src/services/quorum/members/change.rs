use super::check::{Removal, check_promotion, check_removal};
use super::manager::RemovedVoters;
use super::{MemberError, MembershipManager, member_list};
use crate::leadership::Leader;
use crate::raft::Member;
use crate::wire::{MembersRequest, members_request::MemberChange};
use mesoform_etcd::pb;
use openraft::ChangeMembers;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;

/// Timeout for a change that is forwarded to the leader. It includes time for an election.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(20);
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a removed voter to receive the log entry with its removal.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Changes that an operator requests.
impl MembershipManager {
    /// Applies a membership change, or forwards it to the leader. Returns the resulting members.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn apply_change(&self, change: MemberChange) -> Result<Vec<pb::Member>, Status> {
        let mut leadership = self.peers.leadership.clone();
        let deadline = Instant::now() + LEADER_TIMEOUT;
        match leadership.wait_for(deadline, |leader| *leader != Leader::None).await {
            Leader::None => Err(MemberError::NoLeader.into()),
            Leader::ThisVoter => self.apply_change_as_leader(change).await,
            Leader::Other { id, member } => self.forward(id, &member, change).await,
        }
    }

    /// Applies a membership change. This voter must lead.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn apply_change_as_leader(
        &self,
        change: MemberChange,
    ) -> Result<Vec<pb::Member>, Status> {
        if self.peers.leadership.current() != Leader::ThisVoter {
            return Err(MemberError::NoLeader.into());
        }
        let change_lock = tokio::time::timeout(LEADER_TIMEOUT, self.change_lock.lock()).await;
        let _lock = change_lock.map_err(|_| Status::from(MemberError::TimedOut))?;
        // Removed voters stay as learners, so that a repeated request to remove such a voter still
        // finds the member.
        self.finish_interrupted(RemovedVoters::BecomeLearners).await?;
        tracing::info!(?change, "changing the members");
        match change {
            MemberChange::Promote(id) => self.promote(id).await?,
            MemberChange::Remove(id) => self.remove(id).await?,
            MemberChange::Update(update) => self.update(update.id, update.peer).await?,
        }
        Ok(member_list(&self.peers.leadership))
    }

    async fn forward(
        &self,
        id: u64,
        leader: &Member,
        change: MemberChange,
    ) -> Result<Vec<pb::Member>, Status> {
        let mut client = self.peers.client(leader)?;
        let envelope = self.peers.envelope(id);
        let request = MembersRequest { envelope, change: Some(change) };
        match tokio::time::timeout(FORWARD_TIMEOUT, client.members(request)).await {
            Ok(response) => Ok(response?.into_inner().members),
            Err(_) => Err(MemberError::TimedOut.into()),
        }
    }

    async fn promote(&self, id: u64) -> Result<(), Status> {
        let membership = self.peers.leadership.metrics().membership_config;
        let voters = check_promotion(&membership, id, self.is_in_sync(id), &self.alive_members())?;
        self.change(ChangeMembers::ReplaceAllVoters(voters)).await
    }

    async fn remove(&self, id: u64) -> Result<(), Status> {
        let membership = self.peers.leadership.metrics().membership_config;
        let removal = check_removal(&membership, id, &self.alive_members())?;
        if id == self.peers.own_id {
            // The leader removes itself. It keeps leading until the other voters have committed the
            // change.
            return self.change(ChangeMembers::RemoveVoters(BTreeSet::from([id]))).await;
        }
        if removal == Removal::OfVoter {
            let change = ChangeMembers::RemoveVoters(BTreeSet::from([id]));
            self.change_with(change, RemovedVoters::BecomeLearners).await?;
            self.await_replication(id).await;
        }
        self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id]))).await
    }

    /// Waits until the former voter `id` has received the log entry with its removal. Otherwise it
    /// would start elections.
    async fn await_replication(&self, id: u64) {
        let removal_index =
            self.peers.leadership.metrics().membership_config.log_id().map(|id| id.index);
        let deadline = Instant::now() + REPLICATION_TIMEOUT;
        while self.alive_members().contains(&id)
            && self.matching_index(id) < removal_index
            && Instant::now() < deadline
        {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    async fn update(&self, id: u64, peer: String) -> Result<(), Status> {
        let membership = self.peers.leadership.metrics().membership_config;
        let nodes = || membership.membership().nodes();
        let found = nodes().find(|(other, _)| **other == id);
        let (_, member) = found.ok_or(Status::from(MemberError::NotFound))?;
        if nodes().any(|(other, node)| *other != id && node.peer == peer) {
            return Err(MemberError::UrlExists.into());
        }
        let member = Member { peer, ..member.clone() };
        self.change(ChangeMembers::SetNodes(BTreeMap::from([(id, member)]))).await
    }
}
