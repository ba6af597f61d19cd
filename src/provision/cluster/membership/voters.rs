//! Determines which voters count towards the majority of the quorum (the key-value store).

use super::{MemberList, RaftMember};
use crate::health::NOT_INSTALLED;
use crate::report::{HostReport, QuorumView, quorum_views};
use crate::{Reports, RunError, Service};

/// A voter that lacks more log entries than this is still catching up. The limit is generous,
/// since the voters report at slightly different times.
const MAX_LAG: u64 = 5000;

/// The voting members of the quorum.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Voters {
    pub all: Vec<Voter>,
    /// The host of the leader, if it is known.
    pub leader: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    /// The host's name in the inventory, which may be newer than the member's name.
    pub host: String,
    /// The Raft id; 0 if no server has reported the members.
    pub id: u64,
    pub state: VoterState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VoterState {
    /// In contact with the leader, and caught up.
    Alive,
    /// In contact with the leader, but far behind its log.
    Behind,
    /// Answers on its host, but has no contact with a leader.
    CutOff,
    /// Its host answers, but the voter is stopped or hangs.
    NotAnswering,
    /// Its host answers, but does not have this member's data.
    NoData,
    /// Its host does not answer.
    Unreachable,
    /// Not a voter in the inventory, and not in contact with the leader.
    Unlisted,
}

impl Voters {
    /// `reports` are those of all hosts that have a voter or should have one. `list` is the output
    /// of `mesoform voter members` on the host of [`best_view`], which succeeds only if there is a
    /// leader.
    pub fn of(reports: &Reports, list: Option<&MemberList>) -> Self {
        let best = best_view(reports).map(|(_, view)| view);
        let members = list.map(|list| &list.members).or(best.map(|view| &view.raft_members));
        let Some(members) = members.filter(|members| !members.is_empty()) else {
            return Self::without_members(reports);
        };
        let members: Vec<&RaftMember> = members.iter().filter(|member| !member.learner).collect();
        // A follower may still name a leader that has failed.
        let leading = best.filter(|view| list.is_some() || leads(view));
        // A majority has just confirmed the list. If fewer have answered its probes, these do not
        // work, for example while addresses change.
        let has_probes = members.iter().filter(|member| member.alive).count() > members.len() / 2;
        let voter = |member: &&RaftMember| {
            let probe = has_probes.then_some(member.alive);
            let own_view = quorum_views(reports).find(|(_, view)| view.member_id == member.id);
            let (host, state) = match own_view {
                Some((host, view)) => (host, state_of_server(view, leading, probe)),
                None if probe == Some(true) => (&member.name, VoterState::Alive),
                None => (&member.name, state_of_host(reports.get(&member.name))),
            };
            Voter { host: host.clone(), id: member.id, state }
        };
        let all: Vec<Voter> = members.iter().map(voter).collect();
        let leader = leading.and_then(|view| all.iter().find(|voter| voter.id == view.leader_id));
        Self { leader: leader.map(|voter| voter.host.clone()), all }
    }

    /// Assumes that each host has a voter.
    fn without_members(reports: &Reports) -> Self {
        let voter = |(host, report): (&String, _)| Voter {
            host: host.clone(),
            id: 0,
            state: state_of_host(Some(report)),
        };
        Self { all: reports.iter().map(voter).collect(), leader: None }
    }

    pub fn majority(&self) -> usize {
        self.all.len() / 2 + 1
    }

    pub fn count(&self, state: VoterState) -> usize {
        self.all.iter().filter(|voter| voter.state == state).count()
    }

    pub fn has_leader(&self) -> bool {
        self.count(VoterState::Alive) > 0
    }

    /// Whether a majority of the voters is on hosts that did not answer.
    pub fn is_majority_unreachable(&self) -> bool {
        self.count(VoterState::Unreachable) + self.count(VoterState::Unlisted) >= self.majority()
    }

    pub fn on_host(&self, host: &str) -> Option<&Voter> {
        self.all.iter().find(|voter| voter.host == host)
    }

    pub fn is_alive(&self, host: &str) -> bool {
        self.all.iter().any(|voter| voter.host == host && voter.state == VoterState::Alive)
    }

    /// Predicts that `host` has a voter that is alive.
    pub fn assume_alive(&mut self, host: &str) {
        let id = self.on_host(host).map_or(0, |voter| voter.id);
        self.all.retain(|voter| voter.host != host);
        self.all.push(Voter { host: host.to_owned(), id, state: VoterState::Alive });
    }

    /// Sorts `hosts` for restarts and removals: voters that do not answer, other voters that are
    /// not alive, followers, the leader.
    pub fn sort_for_stops(&self, hosts: &mut [String]) {
        hosts.sort_by_key(|host| {
            let answers = self.on_host(host).is_some_and(|v| v.state != VoterState::NotAnswering);
            (answers, self.is_alive(host), self.leader.as_ref() == Some(host))
        });
    }
}

/// The server that knows the members best, with its host: the leader, or else one that knows a
/// leader, or else the one with the longest log.
pub fn best_view(reports: &Reports) -> Option<(&String, &QuorumView)> {
    let rank = |view: &QuorumView| (leads(view), view.leader_id != 0, view.raft_index);
    quorum_views(reports).max_by_key(|(_, view)| rank(view))
}

fn leads(view: &QuorumView) -> bool {
    view.leader_id != 0 && view.leader_id == view.member_id
}

/// The state of a member that has answered on its host. `leading` is the view of the leader or of
/// one of its followers, and `probe` tells whether that server can reach the member.
fn state_of_server(
    view: &QuorumView,
    leading: Option<&QuorumView>,
    probe: Option<bool>,
) -> VoterState {
    match leading {
        Some(leading) if view.leader_id == leading.leader_id && probe != Some(false) => {
            let lag = leading.raft_index.saturating_sub(view.raft_index);
            if lag > MAX_LAG { VoterState::Behind } else { VoterState::Alive }
        }
        _ => VoterState::CutOff,
    }
}

/// The state of a member that has answered neither on its host nor to the leader.
fn state_of_host(report: Option<&Result<HostReport, RunError>>) -> VoterState {
    match report {
        None => VoterState::Unlisted,
        Some(Err(RunError::Failed(cause))) if cause == NOT_INSTALLED => VoterState::NoData,
        Some(Err(_)) => VoterState::Unreachable,
        Some(Ok(report)) => {
            // A server whose data was deleted answers with a new id.
            let has_new_server = report.quorum().is_some();
            let is_installed = report.services.contains_key(&Service::Quorum);
            match has_new_server || report.voter_lost || !is_installed {
                true => VoterState::NoData,
                false => VoterState::NotAnswering,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::VoterState::*;
    use super::*;
    use crate::report::{ServiceReport, View};

    type Report = Result<HostReport, RunError>;

    /// The members h1 to h3, with the ids 1 to 3.
    fn members(alive: [bool; 3]) -> Vec<RaftMember> {
        let member = |(id, alive)| RaftMember { id, name: format!("h{id}"), learner: false, alive };
        (1..).zip(alive).map(member).collect()
    }

    fn host_with(view: Option<QuorumView>) -> Report {
        let service = ServiceReport { view: view.map(View::Quorum), ..ServiceReport::default() };
        Ok(HostReport { services: [(Service::Quorum, service)].into(), ..HostReport::default() })
    }

    fn server(member_id: u64, leader_id: u64, raft_index: u64) -> Report {
        let raft_members = members([false; 3]);
        let view = QuorumView { member_id, leader_id, raft_index, ..QuorumView::default() };
        host_with(Some(QuorumView { raft_members, ..view }))
    }

    fn unreachable() -> Report {
        Err(RunError::Unreachable("timed out".into()))
    }

    fn voters(reports: impl IntoIterator<Item = Report>, probes: Option<[bool; 3]>) -> Voters {
        let reports = (1..).map(|number| format!("h{number}")).zip(reports).collect();
        Voters::of(&reports, probes.map(|alive| MemberList { members: members(alive) }).as_ref())
    }

    fn states(voters: &Voters) -> Vec<VoterState> {
        voters.all.iter().map(|voter| voter.state).collect()
    }

    #[test]
    fn only_voters_in_contact_with_the_leader_are_alive() {
        for (report, probe, expected) in [
            (Some(server(3, 1, 8990)), true, Alive),
            (Some(server(3, 1, 100)), true, Behind),
            (Some(server(3, 0, 9000)), false, CutOff),
            // It has not noticed the loss of contact yet.
            (Some(server(3, 1, 9000)), false, CutOff),
            (Some(server(33, 1, 9000)), false, NoData),
            (Some(Err(RunError::Failed(NOT_INSTALLED.into()))), false, NoData),
            (Some(host_with(None)), false, NotAnswering),
            (Some(unreachable()), false, Unreachable),
            (None, false, Unlisted),
            // The leader reaches it, although the operator does not.
            (Some(unreachable()), true, Alive),
            (Some(host_with(None)), true, Alive),
            (None, true, Alive),
        ] {
            let reports = [server(1, 1, 9000), server(2, 1, 9000)];
            let found =
                voters(reports.into_iter().chain(report.clone()), Some([true, true, probe]));
            assert_eq!(states(&found), [Alive, Alive, expected], "{report:?}");
            assert_eq!(found.leader.as_deref(), Some("h1"));
        }
    }

    #[test]
    fn leader_must_be_confirmed() {
        let follower = || [unreachable(), server(2, 1, 9), unreachable()];
        assert_eq!(states(&voters(follower(), None)), [Unreachable, CutOff, Unreachable]);
        let confirmed = voters(follower(), Some([true, true, false]));
        assert_eq!(states(&confirmed), [Alive, Alive, Unreachable]);
        assert_eq!(confirmed.leader.as_deref(), Some("h1"));
    }

    #[test]
    fn reports_decide_if_probes_do_not_work() {
        for probes in [None, Some([true, false, false])] {
            let found = voters([server(1, 1, 9), server(2, 1, 9), server(3, 0, 9)], probes);
            assert_eq!(states(&found), [Alive, Alive, CutOff]);
        }
    }

    #[test]
    fn voter_of_a_renamed_host_has_the_new_name() {
        let reports = [("h1", server(1, 1, 9)), ("h2", server(2, 1, 9)), ("new", server(3, 1, 9))];
        let found = Voters::of(&reports.map(|(host, report)| (host.into(), report)).into(), None);
        assert!(found.is_alive("new") && found.on_host("h3").is_none(), "{found:?}");
    }

    #[test]
    fn hosts_stand_for_the_members_if_no_server_answers() {
        let found = voters([host_with(None), host_with(None), unreachable()], None);
        assert_eq!(states(&found), [NotAnswering, NotAnswering, Unreachable]);
    }
}
