use super::{JoinStep, MemberError, next_join_step};
use crate::leadership::Leader;
use crate::levels::LevelRange;
use crate::peer::{LastResponses, Peers};
use crate::raft::Member;
use crate::wire::{JoinOutcome, JoinRequest};
use openraft::ChangeMembers;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tonic::Status;

/// A learner that lacks more log entries than this cannot become a voter, since it would delay commits.
const MAX_LAG: u64 = 500;
/// Timeout for one membership change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// A member that has not answered for this time does not count as alive, like etcd's `HealthInterval`.
pub const HEALTH_INTERVAL: Duration = Duration::from_secs(5);

/// What happens to the voters that a change of voters removes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RemovedVoters {
    LeaveCluster,
    BecomeLearners,
}

/// Applies membership changes if this voter leads, and forwards them to the leader otherwise.
#[derive(Clone)]
pub struct MembershipManager {
    pub peers: Peers,
    pub last_responses: LastResponses,
    /// Held during a change.
    pub change_lock: Arc<Mutex<()>>,
}

impl MembershipManager {
    /// Applies the next membership change for a node that wants to join. The node repeats the
    /// request until it is a voting member.
    ///
    /// The request is trusted, since its sender has a voter's certificate and could send Raft messages too.
    ///
    /// # Errors
    /// The node's slot (number in the inventory) is invalid, its version does not support the
    /// cluster's level (version of the data format), or it has data of another cluster.
    pub async fn join(&self, request: JoinRequest) -> Result<JoinOutcome, Status> {
        let own_cluster_id = self.peers.directory.cluster_id();
        if request.cluster_id != 0 && own_cluster_id != 0 && request.cluster_id != own_cluster_id {
            return Err(Status::failed_precondition(
                "the voter has the data of another quorum: `mesoform voter renew` moves its data folder aside",
            ));
        }
        let slot = u8::try_from(request.slot)
            .map_err(|_| Status::invalid_argument("a slot is at most 255"))?;
        match self.peers.leadership.current() {
            Leader::ThisVoter => {}
            Leader::Other { member, .. } if !request.forwarded => {
                return self.forward_join(&member, request).await;
            }
            Leader::Other { .. } | Leader::None => return Ok(JoinOutcome::NotLeader),
        }
        let id = request.node_id;
        let member =
            Member { slot, name: request.name, peer: request.peer, client: request.client };
        let Ok(_lock) = self.change_lock.try_lock() else { return Ok(JoinOutcome::InProgress) };
        let levels = LevelRange::from_message(request.oldest, request.newest);
        self.peers.directory.cluster_level().check_member(&member.name, levels)?;
        match next_join_step(&self.peers.leadership.metrics().membership_config, id, &member) {
            JoinStep::UpToDate => Ok(JoinOutcome::Joined),
            JoinStep::AwaitPromotion => Ok(JoinOutcome::Learner),
            JoinStep::Replace(_) if !self.is_in_sync(id) => Ok(JoinOutcome::InProgress),
            change => {
                tracing::info!(
                    name = member.name,
                    id = format!("{id:x}"),
                    ?change,
                    "changing the members for a voter that joins"
                );
                if let Err(cause) = self.apply_join_step(change, id, member).await {
                    tracing::warn!(%cause, "a membership change failed; the voter will ask again");
                }
                Ok(JoinOutcome::InProgress)
            }
        }
    }

    /// Forwards the request to the leader: the joining node may not know the leader, so it asks any
    /// member.
    async fn forward_join(
        &self,
        leader: &Member,
        request: JoinRequest,
    ) -> Result<JoinOutcome, Status> {
        let mut client = self.peers.client(leader)?;
        let request = JoinRequest { forwarded: true, ..request };
        match tokio::time::timeout(CHANGE_TIMEOUT, client.join(request)).await {
            Ok(response) => Ok(response?.into_inner().outcome()),
            Err(_) => Ok(JoinOutcome::NotLeader),
        }
    }

    async fn apply_join_step(&self, step: JoinStep, id: u64, member: Member) -> Result<(), Status> {
        match step {
            JoinStep::UpToDate | JoinStep::AwaitPromotion => Ok(()),
            JoinStep::AddLearner => {
                // Do not wait for the learner to catch up: the node repeats its join request until
                // it has received the log.
                let wait_for_log = false;
                let add_learner = self.peers.raft.add_learner(id, member, wait_for_log);
                change_result(tokio::time::timeout(CHANGE_TIMEOUT, add_learner).await)
            }
            JoinStep::UpdateAddress => {
                self.change(ChangeMembers::SetNodes(BTreeMap::from([(id, member)]))).await
            }
            JoinStep::Replace(voters) | JoinStep::Finish(voters) => {
                self.change(ChangeMembers::ReplaceAllVoters(voters)).await
            }
        }
    }

    /// Applies one membership change. The voters that it removes leave the cluster.
    pub(super) async fn change(&self, change: ChangeMembers<u64, Member>) -> Result<(), Status> {
        self.change_with(change, RemovedVoters::LeaveCluster).await
    }

    pub(super) async fn change_with(
        &self,
        change: ChangeMembers<u64, Member>,
        removed: RemovedVoters,
    ) -> Result<(), Status> {
        let retain = removed == RemovedVoters::BecomeLearners;
        let change_membership = self.peers.raft.change_membership(change, retain);
        change_result(tokio::time::timeout(CHANGE_TIMEOUT, change_membership).await)
    }

    /// Whether the member has nearly the whole log.
    pub(super) fn is_in_sync(&self, id: u64) -> bool {
        let last = self.peers.leadership.metrics().last_log_index.unwrap_or(0);
        self.matching_index(id).is_some_and(|matched| matched + MAX_LAG >= last)
    }

    /// The index up to which the member has this leader's log.
    pub(super) fn matching_index(&self, id: u64) -> Option<u64> {
        let metrics = self.peers.leadership.metrics();
        let matched = metrics.replication.as_ref().and_then(|all| all.get(&id).copied().flatten());
        matched.map(|matched| matched.index)
    }

    /// The members that have answered recently, including this one.
    pub(super) fn alive_members(&self) -> BTreeSet<u64> {
        let metrics = self.peers.leadership.metrics();
        let nodes = metrics.membership_config.membership().nodes().map(|(id, _)| *id);
        nodes
            .filter(|id| {
                *id == self.peers.own_id || self.last_responses.is_alive(*id, HEALTH_INTERVAL)
            })
            .collect()
    }
}

fn change_result<T, E: std::fmt::Display>(
    result: Result<Result<T, E>, tokio::time::error::Elapsed>,
) -> Result<(), Status> {
    match result {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(cause)) => Err(Status::unavailable(format!("etcdserver: {cause}"))),
        Err(_) => Err(MemberError::TimedOut.into()),
    }
}
