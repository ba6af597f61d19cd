use super::HelloResponses;
use crate::wire::{LogId, VoterInfo};
use std::collections::{BTreeMap, BTreeSet};

/// Whether this voter should start an election at once, without waiting for the election timeout. This
/// saves time after a restart of all voters.
///
/// An election is always safe, but useful only if a majority answers, no voter knows a leader, and no voter
/// has a longer log. If several voters have the same log, the voter with the lowest slot (inventory
/// number) starts the election.
pub fn should_campaign(
    own_info: &VoterInfo,
    answers: &HelloResponses,
    voters: &BTreeSet<u64>,
) -> bool {
    // A voter whose address has just changed may answer at two addresses.
    let members: BTreeMap<u64, &VoterInfo> = answers
        .values()
        .filter(|peer| voters.contains(&peer.node_id))
        .map(|peer| (peer.node_id, peer))
        .collect();
    let majority = (members.len() + 1) * 2 > voters.len();
    let leaderless = own_info.leader == 0 && members.values().all(|peer| peer.leader == 0);
    let is_best = members.values().all(|peer| rank(own_info) > rank(peer));
    voters.contains(&own_info.node_id) && majority && leaderless && is_best
}

/// Whether this voter was removed: another voter knows a leader, and has a newer membership that
/// does not contain this voter.
pub fn was_removed(own_info: &VoterInfo, answers: &HelloResponses) -> bool {
    let knows_removal = |peer: &VoterInfo| {
        let is_newer = peer.cluster_id == own_info.cluster_id
            && peer.membership_index > own_info.membership_index;
        is_newer && peer.leader != 0 && !peer.members.contains(&own_info.node_id)
    };
    own_info.leader == 0 && own_info.initialized && answers.values().any(knows_removal)
}

/// The order in which voters should start an election: by log, then by slot.
fn rank(voter: &VoterInfo) -> (Option<(u64, u64, u64)>, u32) {
    let log = |id: LogId| (id.term, id.node_id, id.index);
    (voter.last_log.map(log), u32::MAX - voter.slot)
}
