//! Detects a split brain: the voters of one mesoform cluster form several quorums (Raft clusters of
//! the key-value store) that each have a leader.

use super::{Health, HealthProblem, Views};
use crate::Service;
use crate::report::QuorumView;
use std::collections::BTreeMap;

impl Health {
    /// Reports a cluster that has several quorums with leaders. Each quorum is missing the
    /// writes that the other quorums accepted.
    pub(super) fn check_competing_quorums(&mut self, views: &Views) {
        let Some(CompetingQuorums { message, leaders }) = competing_quorums(&views.quorum) else {
            return;
        };
        let keep = |host: &String| {
            format!("`mesoform restart quorum --force-new-cluster {host}` keeps the data of {host}")
        };
        let choices: Vec<String> = leaders.iter().map(keep).collect();
        let remedy =
            format!("choose one: {}; the data of the others is moved aside", choices.join(", "));
        let problem = HealthProblem::new(message, &remedy).with_service(Service::Quorum);
        self.problems.push(problem.made_permanent());
    }
}

/// Several quorums of one cluster, each with a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CompetingQuorums {
    pub message: String,
    /// The host of each quorum's leader.
    pub leaders: Vec<String>,
}

/// Returns the quorums with leaders if there are several.
pub(crate) fn competing_quorums(views: &[(&str, &QuorumView)]) -> Option<CompetingQuorums> {
    let mut quorums: BTreeMap<u64, Vec<(&str, &QuorumView)>> = BTreeMap::new();
    for (host, view) in views.iter().filter(|(_, view)| view.cluster_id != 0) {
        quorums.entry(view.cluster_id).or_default().push((host, view));
    }
    let has_active_leader = |members: &Vec<(&str, &QuorumView)>| {
        members
            .iter()
            .any(|(_, view)| view.has_active_leader(members.iter().map(|(_, view)| *view)))
    };
    quorums.retain(|_, members| has_active_leader(members));
    if quorums.len() < 2 {
        return None;
    }
    let describe = |(id, members): (&u64, &Vec<(&str, &QuorumView)>)| {
        let hosts: Vec<&str> = members.iter().map(|(host, _)| *host).collect();
        let revision = members.iter().map(|(_, view)| view.revision).max().unwrap_or_default();
        format!("{id:x} on {} (revision {revision})", hosts.join(", "))
    };
    // Falls back to the voter with the longest log if the leader itself was not queried.
    let leader = |members: &Vec<(&str, &QuorumView)>| {
        let best = members.iter().max_by_key(|(_, v)| (v.leader_id == v.member_id, v.raft_index));
        best.map(|(host, _)| (*host).to_owned())
    };
    let all: Vec<String> = quorums.iter().map(describe).collect();
    let message =
        format!("{} quorums have leaders at the same time: {}", all.len(), all.join(" and "));
    Some(CompetingQuorums { message, leaders: quorums.values().filter_map(leader).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(cluster_id: u64, member_id: u64, leader_id: u64) -> QuorumView {
        QuorumView { cluster_id, member_id, leader_id, revision: 7, ..QuorumView::default() }
    }

    #[test]
    fn two_quorums_with_leaders_are_reported() {
        let detect = |views: [QuorumView; 3]| {
            let [h1, h2, h3] = &views;
            competing_quorums(&[("h1", h1), ("h2", h2), ("h3", h3)])
        };
        let competing = detect([view(0x1a, 1, 1), view(0x2b, 2, 3), view(0x2b, 3, 3)]);
        let competing = competing.unwrap();
        assert_eq!(competing.leaders, ["h1", "h3"]);
        insta::assert_snapshot!(competing.message, @"2 quorums have leaders at the same time: 1a on h1 (revision 7) and 2b on h2, h3 (revision 7)");
        assert_eq!(detect([view(0x1a, 1, 3), view(0x1a, 2, 3), view(0x1a, 3, 3)]), None);
        assert_eq!(detect([view(0x1a, 1, 1), view(0x2b, 2, 0), view(0x2b, 3, 0)]), None);
        // h2 still names h3 as its leader, but h3 has lost its majority.
        assert_eq!(detect([view(0x1a, 1, 1), view(0x2b, 2, 3), view(0x2b, 3, 0)]), None);
        assert_eq!(
            detect([view(0x1a, 1, 1), view(0, 2, 3), view(0, 3, 3)]),
            None,
            "views without a cluster id do not count"
        );
    }
}
