//! Compares the Raft members of the quorum (the key-value store) with the voters in the inventory.

use super::{Health, HealthProblem, Views, competing_quorums};
use crate::report::QuorumView;
use crate::{ClusterSpec, Service};

impl Health {
    /// Uses the list of members from the voter with the longest log, among those that know a leader.
    /// Other voters may not know the current members.
    pub(super) fn check_members(&mut self, spec: &ClusterSpec, views: &Views) {
        // If two quorums have leaders, the operator has to choose one first.
        if competing_quorums(&views.quorum).is_some() {
            return;
        }
        let knows_members =
            |view: &&QuorumView| view.leader_id != 0 && !view.raft_members.is_empty();
        let voters = views.quorum.iter().map(|(_, view)| *view);
        let Some(newest) = voters.filter(knows_members).max_by_key(|view| view.raft_index) else {
            return;
        };
        for host in spec.hosts_with(Service::Quorum) {
            let Some((_, view)) = views.quorum.iter().find(|(name, _)| *name == host.name) else {
                continue;
            };
            match newest.raft_members.iter().find(|member| member.id == view.member_id) {
                Some(member) if member.learner => {
                    let message = "its voter has the quorum's data, but no vote";
                    let remedy = "`mesoform up` makes it a voting member";
                    self.problems.push(HealthProblem::new(message, remedy).on_host(&host.name));
                }
                Some(_) => {}
                None if view.cluster_id != 0 && view.cluster_id != newest.cluster_id => {
                    // Drop the problems already reported for this voter. The voter's own message
                    // lists manual steps that `up` performs automatically.
                    let is_from_voter = |problem: &HealthProblem| {
                        problem.service == Some(Service::Quorum)
                            && problem.host.as_ref() == Some(&host.name)
                    };
                    self.problems.retain(|problem| !is_from_voter(problem));
                    let message = "its voter has the data of another quorum";
                    let remedy = "`mesoform up` moves this data aside and adds the voter";
                    self.problems.push(HealthProblem::new(message, remedy).on_host(&host.name));
                }
                None => {
                    let message = "its voter is not a member of the quorum";
                    let problem = HealthProblem::new(message, "`mesoform up` adds it");
                    self.problems.push(problem.on_host(&host.name));
                }
            }
        }
        for member in &newest.raft_members {
            if !spec.hosts_with(Service::Quorum).any(|host| host.name == member.name) {
                let message = format!(
                    "{} is a member of the quorum, but not a voter in the inventory",
                    member.name
                );
                let remedy = "`mesoform up --prune` removes it";
                self.warnings.push(HealthProblem::new(message, remedy));
            }
        }
    }
}
