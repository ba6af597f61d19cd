use super::HelloResponses;
use crate::wire::VoterInfo;

/// The next step of a voter without a log. A slot is a voter's number in the inventory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Create the cluster with these voters: slot and Raft id.
    Create(Vec<(u8, u64)>),
    /// Join the cluster of the voters in these slots.
    Join(Vec<u8>),
    /// Wait for the voters in these slots, which do not answer yet.
    Wait(Vec<u8>),
    /// Wait until the voter in this slot has created the cluster.
    WaitForCreator(u8),
    /// The settings of the voters in these slots list other voters than this voter's settings.
    DifferentSettings(Vec<u8>),
    /// The voters in these slots support no level (version of the data format, see
    /// [`crate::levels`]) that this voter supports.
    Incompatible(Vec<u8>),
    /// The voters in these two slots have the same Raft id, so one data directory is a copy of the other.
    DuplicateId(u8, u8),
    /// A cluster exists, but no voter that answers has its data.
    DataLost,
}

/// Decides the next step.
///
/// Only the voter with the lowest slot creates a cluster, and only if no configured voter has a log or knows
/// of a cluster. So a voter that has lost its data joins its cluster again and cannot create a second one.
pub fn next_step(own_info: &VoterInfo, answers: &HelloResponses) -> Step {
    let initialized_slots: Vec<u8> =
        answers.iter().filter(|(_, peer)| peer.initialized).map(|(slot, _)| *slot).collect();
    if !initialized_slots.is_empty() {
        return Step::Join(initialized_slots);
    }
    let slots = slots(own_info);
    let missing: Vec<u8> = slots
        .iter()
        .copied()
        .filter(|slot| u32::from(*slot) != own_info.slot && !answers.contains_key(slot))
        .collect();
    if !missing.is_empty() {
        return Step::Wait(missing);
    }
    let incompatible: Vec<u8> = answers
        .iter()
        .filter(|(_, peer)| own_info.levels().common(peer.levels()).is_none())
        .map(|(slot, _)| *slot)
        .collect();
    if !incompatible.is_empty() {
        return Step::Incompatible(incompatible);
    }
    if own_info.cluster_id != 0 || answers.values().any(|peer| peer.cluster_id != 0) {
        return Step::DataLost;
    }
    let different: Vec<u8> = answers
        .iter()
        .filter(|(_, peer)| peer.voters != own_info.voters)
        .map(|(slot, _)| *slot)
        .collect();
    if !different.is_empty() {
        return Step::DifferentSettings(different);
    }
    create_or_wait(own_info, answers, &slots)
}

/// The cluster's level (see [`crate::levels`]). This is the highest level that its voters report,
/// since some voters may not have applied the log entry that raised the level yet.
pub fn cluster_level(own_info: &VoterInfo, answers: &HelloResponses) -> Option<u32> {
    let is_same_cluster = |peer: &&VoterInfo| {
        peer.initialized && (own_info.cluster_id == 0 || peer.cluster_id == own_info.cluster_id)
    };
    answers.values().filter(is_same_cluster).map(|peer| peer.level).max()
}

fn create_or_wait(own_info: &VoterInfo, answers: &HelloResponses, slots: &[u8]) -> Step {
    let id_of = |slot: u8| {
        if u32::from(slot) == own_info.slot { own_info.node_id } else { answers[&slot].node_id }
    };
    let ids: Vec<(u8, u64)> = slots.iter().map(|slot| (*slot, id_of(*slot))).collect();
    for (index, (slot, id)) in ids.iter().enumerate() {
        if let Some((other, _)) = ids[..index].iter().find(|(_, other)| other == id) {
            return Step::DuplicateId(*other, *slot);
        }
    }
    match slots.iter().min() {
        Some(lowest) if u32::from(*lowest) != own_info.slot => Step::WaitForCreator(*lowest),
        _ => Step::Create(ids),
    }
}

fn slots(own_info: &VoterInfo) -> Vec<u8> {
    own_info.voters.iter().filter_map(|slot| u8::try_from(*slot).ok()).collect()
}
