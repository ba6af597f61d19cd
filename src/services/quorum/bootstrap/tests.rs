use super::HelloResponses;
use super::campaign::{should_campaign, was_removed};
use super::decide::{Step, cluster_level, next_step};
use crate::wire::{LogId, VoterInfo};
use std::collections::BTreeSet;

const CLUSTER: u64 = 9;
const OTHER_CLUSTER: u64 = 8;

/// A voter that has never been in a cluster. `slot` is its number in the inventory, and its Raft id
/// is 100 + `slot`. It supports the levels (versions of the data format, see [`crate::levels`])
/// from `oldest` to `newest`.
fn voter(slot: u8) -> VoterInfo {
    VoterInfo {
        cluster: "c".into(),
        slot: slot.into(),
        node_id: 100 + u64::from(slot),
        voters: vec![1, 2, 3],
        oldest: 1,
        newest: 2,
        level: 1,
        ..Default::default()
    }
}

/// A voter that has lost its log, but still knows the id of its cluster.
fn voter_with_lost_data(slot: u8) -> VoterInfo {
    VoterInfo { cluster_id: CLUSTER, ..voter(slot) }
}

/// The responses of these voters.
fn answers(voters: impl IntoIterator<Item = VoterInfo>) -> HelloResponses {
    voters.into_iter().map(|voter| (u8::try_from(voter.slot).unwrap(), voter)).collect()
}

#[test]
fn lowest_slot_creates_the_cluster() {
    let all = Step::Create(vec![(1, 101), (2, 102), (3, 103)]);
    assert_eq!(next_step(&voter(1), &answers([voter(2), voter(3)])), all);
    assert_eq!(next_step(&voter(2), &answers([voter(1), voter(3)])), Step::WaitForCreator(1));
    let alone = VoterInfo { voters: vec![1], ..voter(1) };
    assert_eq!(next_step(&alone, &answers([])), Step::Create(vec![(1, 101)]));
}

#[test]
fn cluster_is_created_only_after_all_voters_answered() {
    assert_eq!(next_step(&voter(1), &answers([])), Step::Wait(vec![2, 3]));
    assert_eq!(next_step(&voter(1), &answers([voter(2)])), Step::Wait(vec![3]));
}

#[test]
fn incompatible_versions_create_no_cluster() {
    let with_levels = |oldest, newest, voter| VoterInfo { oldest, newest, ..voter };
    let own_info = voter(1);
    let incompatible = with_levels(3, 4, voter(3));
    let others = answers([voter(2), incompatible]);
    assert_eq!(next_step(&own_info, &others), Step::Incompatible(vec![3]));
    let compatible = with_levels(2, 4, voter(3));
    let others = answers([voter(2), compatible]);
    assert!(matches!(next_step(&own_info, &others), Step::Create(_)));
}

#[test]
fn cluster_level_is_the_highest_reported_level() {
    let member =
        |slot, cluster_id, level| VoterInfo { cluster_id, level, initialized: true, ..voter(slot) };
    let reported = answers([member(2, CLUSTER, 2), member(3, CLUSTER, 1)]);
    assert_eq!(cluster_level(&voter(1), &reported), Some(2));
    // The levels of other clusters, and of voters without a cluster, do not count.
    let own_info = voter_with_lost_data(1);
    let reported = answers([member(2, OTHER_CLUSTER, 3), member(3, CLUSTER, 1)]);
    assert_eq!(cluster_level(&own_info, &reported), Some(1));
    let without_cluster = VoterInfo { level: 2, ..voter(2) };
    assert_eq!(cluster_level(&voter(1), &answers([without_cluster])), None);
}

#[test]
fn voter_without_data_joins_the_existing_cluster() {
    let member = VoterInfo { initialized: true, cluster_id: CLUSTER, ..voter(3) };
    assert_eq!(next_step(&voter(1), &answers([member.clone()])), Step::Join(vec![3]));
    assert_eq!(next_step(&voter(1), &answers([voter(2), member])), Step::Join(vec![3]));
}

#[test]
fn known_cluster_prevents_a_second_one() {
    let others = answers([voter_with_lost_data(2), voter(3)]);
    assert_eq!(next_step(&voter(1), &others), Step::DataLost);
    let only_voter = VoterInfo { voters: vec![1], ..voter_with_lost_data(1) };
    assert_eq!(next_step(&only_voter, &answers([])), Step::DataLost);
}

#[test]
fn different_settings_or_copied_data_create_no_cluster() {
    let other = VoterInfo { voters: vec![2], ..voter(2) };
    assert_eq!(next_step(&voter(1), &answers([other, voter(3)])), Step::DifferentSettings(vec![2]));
    let copy = VoterInfo { node_id: 101, ..voter(3) };
    assert_eq!(next_step(&voter(1), &answers([voter(2), copy])), Step::DuplicateId(1, 3));
}

proptest::proptest! {
    /// Whichever voters respond or have lost their data, at most one voter creates a cluster, and
    /// none does if a voter has a log or knows of a cluster. Each number is a bit set of voters,
    /// whose lowest bit is the voter in slot 1.
    #[test]
    fn never_two_clusters(
        answering_voters in proptest::collection::vec(0u8..8, 3),
        voters_with_log in 0u8..8,
        voters_with_cluster_id in 0u8..8,
    ) {
        let contains = |set: u8, slot: u8| set & (1 << (slot - 1)) != 0;
        let state = |slot: u8| {
            let initialized = contains(voters_with_log, slot);
            let cluster_id = u64::from(initialized || contains(voters_with_cluster_id, slot));
            VoterInfo { initialized, cluster_id, ..voter(slot) }
        };
        let mut creators = 0;
        for slot in (1..=3).filter(|slot| !state(*slot).initialized) {
            let answering = answering_voters[usize::from(slot) - 1];
            let others = (1..=3).filter(|other| *other != slot && contains(answering, *other));
            let step = next_step(&state(slot), &answers(others.map(state)));
            creators += usize::from(matches!(step, Step::Create(_)));
        }
        proptest::prop_assert!(creators <= 1);
        proptest::prop_assert!(creators == 0 || voters_with_log == 0 && voters_with_cluster_id == 0);
    }
}

/// A voter of a cluster whose log ends with the entry `index`.
fn with_log(slot: u8, index: u64) -> VoterInfo {
    let last_log = Some(LogId { term: 1, node_id: 101, index });
    VoterInfo { initialized: true, cluster_id: CLUSTER, last_log, ..voter(slot) }
}

#[test]
fn voter_with_longest_log_and_lowest_slot_campaigns_after_full_restart() {
    let voters = BTreeSet::from([101, 102, 103]);
    let campaigns = |own_info: &VoterInfo, others: &[VoterInfo]| {
        should_campaign(own_info, &answers(others.to_vec()), &voters)
    };
    assert!(campaigns(&with_log(1, 5), &[with_log(2, 5), with_log(3, 5)]));
    assert!(!campaigns(&with_log(2, 5), &[with_log(1, 5), with_log(3, 5)]));
    assert!(campaigns(&with_log(3, 6), &[with_log(1, 5), with_log(2, 5)]));
    // A voter campaigns only if a majority responds.
    assert!(campaigns(&with_log(2, 5), &[with_log(3, 5)]));
    assert!(!campaigns(&with_log(2, 5), &[]));
    // A voter that answers at two addresses counts once.
    let five = BTreeSet::from([101, 102, 103, 104, 105]);
    let moved = VoterInfo { node_id: 103, ..with_log(4, 5) };
    assert!(!should_campaign(&with_log(2, 5), &answers([with_log(3, 5), moved]), &five));
    // A voter does not campaign if there is a leader, or if the voter is not a member.
    let with_leader = VoterInfo { leader: 103, ..with_log(3, 5) };
    assert!(!campaigns(&with_log(1, 5), &[with_log(2, 5), with_leader]));
    let non_member = VoterInfo { node_id: 7, ..with_log(1, 9) };
    assert!(!campaigns(&non_member, &[with_log(2, 5), with_log(3, 5)]));
}

#[test]
fn removed_voter_learns_of_its_removal() {
    let own_info =
        VoterInfo { members: vec![101, 102, 103], membership_index: 5, ..with_log(3, 5) };
    let peer = |members: Vec<u64>, membership_index, leader| VoterInfo {
        members,
        membership_index,
        leader,
        ..with_log(1, 9)
    };
    let is_removed = |peer: VoterInfo| was_removed(&own_info, &answers([peer]));
    assert!(is_removed(peer(vec![101, 102], 6, 101)));
    // A response proves no removal if its sender has an older membership, knows no leader, or lists
    // this voter as a member.
    assert!(!is_removed(peer(vec![101, 102], 4, 101)));
    assert!(!is_removed(peer(vec![101, 102], 6, 0)));
    assert!(!is_removed(peer(vec![101, 102, 103], 6, 101)));
    assert!(!was_removed(&own_info, &answers([])));
}
