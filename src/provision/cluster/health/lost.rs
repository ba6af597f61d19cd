//! Detects that a majority of the voters of the quorum (the key-value store), or all of them, have
//! lost their data or are unreachable.

use super::{HealthProblem, Views};
use crate::ClusterSpec;
use crate::report::QuorumView;
use std::collections::BTreeSet;
use std::fmt;

/// Every voter has lost its data. Contains the names of the voters' hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AllVoterDataLost(pub Vec<String>);

impl AllVoterDataLost {
    pub(crate) const REMEDY: &str = "restore a backup with `mesoform restore FILE`; without a \
        backup, `mesoform restart quorum` asks for confirmation and starts an empty quorum";

    pub(crate) fn message(&self) -> String {
        let voters = self.0.join(", ");
        format!("the data of the quorum is lost: none of its voters ({voters}) has any")
    }
}

impl fmt::Display for AllVoterDataLost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message(), Self::REMEDY)
    }
}

/// Returns a problem if the voters that still have their data are not a majority. Neither waiting
/// nor a restart fixes this.
pub(super) fn lost_majority(views: &Views) -> Option<HealthProblem> {
    let has_data =
        |(_, view): &&(&str, &QuorumView)| view.cluster_id != 0 && !view.raft_members.is_empty();
    let (newest_host, newest) =
        views.quorum.iter().filter(has_data).max_by_key(|(_, view)| view.raft_index)?;
    let answering: BTreeSet<u64> = views.quorum.iter().map(|(_, view)| view.member_id).collect();
    let voters: Vec<_> = newest.raft_members.iter().filter(|member| !member.learner).collect();
    // A voter is lost if the server on its host answers with a different id: a server whose data
    // was deleted starts with a new id. Voters on unreachable hosts may still have their data.
    let is_lost = |name: &str, id: u64| {
        let answers = views.quorum.iter().any(|(host, _)| *host == name);
        answers && !answering.contains(&id)
    };
    let lost: Vec<&str> = voters
        .iter()
        .filter(|member| is_lost(&member.name, member.id))
        .map(|member| member.name.as_str())
        .collect();
    if voters.len() - lost.len() > voters.len() / 2 {
        return None;
    }
    let message = format!(
        "the quorum has no consensus and cannot recover by itself: {} of its {} voters, {}, have \
         lost their data",
        lost.len(),
        voters.len(),
        lost.join(", ")
    );
    let remedy = format!(
        "if their disks are lost for good, `mesoform restart quorum --force-new-cluster \
         {newest_host}` starts a new quorum with the data of {newest_host}, and first lists what may \
         be lost"
    );
    Some(HealthProblem::new(message, &remedy))
}

/// Returns a problem if the voters on reachable hosts are not a majority. Restarting them does not
/// fix this.
pub(super) fn unreachable_majority(spec: &ClusterSpec, views: &Views) -> Option<HealthProblem> {
    let voters = spec.voters();
    let names = voters.iter().map(|voter| voter.name.as_str());
    let unreachable: Vec<&str> = names.filter(|name| views.unreachable.contains(name)).collect();
    if voters.len() - unreachable.len() >= spec.majority() {
        return None;
    }
    let message = format!(
        "the quorum has no consensus: {} of its {} voters must run, but the hosts of {} are \
         unreachable",
        spec.majority(),
        voters.len(),
        unreachable.join(", ")
    );
    let with_data = views.quorum.iter().filter(|(_, view)| view.cluster_id != 0);
    let remedy = match with_data.max_by_key(|(_, view)| view.raft_index) {
        Some((newest_host, _)) => format!(
            "repair these hosts; only if they are lost for good, `mesoform restart quorum \
             --force-new-cluster {newest_host}` starts a new quorum with the data of {newest_host}, \
             and first lists what may be lost"
        ),
        None => "repair these hosts".to_owned(),
    };
    Some(HealthProblem::new(message, &remedy))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::RaftMember;

    /// A voter of the quorum of h1, h2 and h3.
    fn voter_with_data(member_id: u64, raft_index: u64) -> QuorumView {
        let member =
            |id: u64, name: &str| RaftMember { id, name: name.into(), learner: false, alive: true };
        let raft_members = vec![member(1, "h1"), member(2, "h2"), member(3, "h3")];
        QuorumView { member_id, cluster_id: 7, raft_index, raft_members, ..QuorumView::default() }
    }

    fn empty_voter(member_id: u64) -> QuorumView {
        QuorumView { member_id, ..QuorumView::default() }
    }

    fn problem(quorum: &[(&str, &QuorumView)]) -> Option<HealthProblem> {
        lost_majority(&Views { quorum: quorum.to_vec(), ..Views::default() })
    }

    #[test]
    fn majority_is_lost_if_two_of_three_voters_have_new_ids() {
        let (kept, [second, third]) = (voter_with_data(1, 9), [empty_voter(12), empty_voter(13)]);
        let found = problem(&[("h1", &kept), ("h2", &second), ("h3", &third)]).unwrap();
        assert!(found.message.contains("2 of its 3 voters, h2, h3"), "{found}");
        assert!(found.remedy.contains("--force-new-cluster h1"), "{found}");
        // The last voter does not answer, and may still have its data.
        assert_eq!(problem(&[("h1", &kept), ("h2", &second)]), None);
        assert_eq!(problem(&[("h1", &kept), ("h2", &voter_with_data(2, 8)), ("h3", &third)]), None);
        assert_eq!(problem(&[("h2", &second)]), None);
    }
}
