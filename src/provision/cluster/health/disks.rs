//! Reports voters (servers of the key-value store) whose disks are nearly full. If the remaining
//! voters are a majority, they keep accepting writes; otherwise all voters refuse writes. Also
//! reports agents with full disks.

use super::{Health, HealthProblem, Views};
use crate::report::QuorumView;
use crate::{HostSpec, Service};
use std::collections::BTreeSet;
use std::path::Path;

const ALL_VOTERS_REFUSE_WRITES: &str = "so all voters refuse writes (etcd's NOSPACE): masters, \
    schedulers and clients cannot change anything in the quorum";

impl Health {
    /// An agent writes each task to disk before starting the task. With a full disk, new tasks wait
    /// for space.
    pub(super) fn report_full_agent_disk(&mut self, host: &HostSpec, dir: &Path) {
        let message = "the disk with the data of its agent is full, so tasks cannot start or write \
            files";
        let remedy =
            format!("free some space in {}; the agent then continues automatically", dir.display());
        let problem =
            HealthProblem::new(message, &remedy).on_host(&host.name).with_service(Service::Agent);
        self.problems.push(problem.of_kind(super::Kind::Obstacle).made_permanent());
    }

    pub(super) fn check_full_voter_disks(&mut self, views: &Views) {
        let full_voters: BTreeSet<u64> =
            views.quorum.iter().flat_map(|(_, view)| &view.full_disk_voters).copied().collect();
        for id in full_voters {
            self.report_full_voter_disk(id, views);
        }
    }

    /// Reports the full disk of the voter `id`. If that voter has not answered, its host is taken
    /// from the member lists of the other voters.
    fn report_full_voter_disk(&mut self, id: u64, views: &Views) {
        let view_of_voter = views.quorum.iter().find(|(_, view)| view.member_id == id);
        let mut members = views.quorum.iter().flat_map(|(_, view)| &view.raft_members);
        let (host, folder) = match view_of_voter {
            Some((host, view)) => (Some((*host).to_owned()), view.data_dir.as_ref()),
            None => (members.find(|member| member.id == id).map(|m| m.name.clone()), None),
        };
        let disk = match &host {
            Some(_) => "the disk with its voter's data".to_owned(),
            None => format!("the disk with the data of the voter {id:x}"),
        };
        // A voter is paused if it refuses writes while other voters accept them. The paused voter
        // reports its own full disk, but the voters that still accept writes do not list it as
        // full.
        let continues = |(_, view): &(&str, &QuorumView)| {
            view.leader_id != 0 && !view.full_disk_voters.contains(&id)
        };
        let is_paused = view_of_voter.is_some() && views.quorum.iter().any(continues);
        let location =
            folder.map_or_else(|| "there".to_owned(), |path| format!("in {}", path.display()));
        let (message, remedy) = match is_paused {
            true => (
                format!(
                    "{disk} is nearly full, so this voter accepts no writes; the other \
                    voters continue"
                ),
                format!("free some space {location}; the voter then catches up automatically"),
            ),
            false => (
                format!("{disk} is nearly full, {ALL_VOTERS_REFUSE_WRITES}"),
                format!(
                    "free some space {location}, or delete keys and compact (`etcdctl del`, `etcdctl \
                     compact`; if deletions are refused, too, compact first); writes then work \
                     again automatically"
                ),
            ),
        };
        let problem = HealthProblem::new(message, &remedy).with_service(Service::Quorum);
        self.problems
            .push(HealthProblem { host, ..problem.of_kind(super::Kind::Voter).made_permanent() });
    }
}
