use super::{MemberList, RaftMember};
use crate::Reports;
use crate::report::{QuorumView, quorum_views};
use std::collections::{BTreeMap, BTreeSet};

/// The Raft members of the quorum (the key-value store), and its running servers.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QuorumState {
    /// Empty if no quorum exists, or if no server answered.
    pub members: Vec<RaftMember>,
    /// Running servers by host, whether or not they are members.
    pub running: BTreeMap<String, RunningServer>,
}

/// State that a running server reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunningServer {
    pub id: u64,
    /// Whether it has the data of any quorum.
    pub has_data: bool,
    pub has_leader: bool,
}

impl From<&QuorumView> for RunningServer {
    fn from(view: &QuorumView) -> Self {
        Self { id: view.member_id, has_data: view.raft_index > 0, has_leader: view.leader_id != 0 }
    }
}

impl QuorumState {
    /// Builds the state from the reports of the hosts. Reports do not say which members are alive,
    /// so none counts as alive.
    pub fn of(reports: &Reports) -> Self {
        let views: Vec<(&String, &QuorumView)> = quorum_views(reports).collect();
        // Prefer a server with a leader, then the one with the longest log.
        let best = views.iter().max_by_key(|(_, view)| (view.leader_id != 0, view.raft_index));
        let members = best.map(|(_, view)| view.raft_members.clone()).unwrap_or_default();
        let running =
            views.iter().map(|(host, view)| ((*host).clone(), RunningServer::from(*view)));
        Self { members, running: running.collect() }
    }

    pub fn new(list: MemberList, running: BTreeMap<String, RunningServer>) -> Self {
        Self { members: list.members, running }
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &RaftMember> {
        self.members.iter().filter(|member| !member.learner)
    }

    pub(super) fn voter(&self, name: &str) -> Option<&RaftMember> {
        self.voters().find(|voter| voter.name == name)
    }

    /// Whether the server on this host is a voting member. A server that has lost its data runs
    /// with a new id, and cannot vote under its old one.
    pub fn can_vote(&self, name: &str) -> bool {
        let has_other_id = |id| self.running.get(name).is_some_and(|running| running.id != id);
        self.voter(name).is_some_and(|voter| !has_other_id(voter.id))
    }

    /// Whether a majority of the voters `ids` is alive.
    pub(super) fn has_majority(&self, ids: &BTreeSet<u64>) -> bool {
        let alive = self.members.iter().filter(|m| m.alive && ids.contains(&m.id)).count();
        alive > ids.len() / 2
    }

    pub(super) fn voter_ids(&self) -> BTreeSet<u64> {
        self.voters().map(|voter| voter.id).collect()
    }
}
