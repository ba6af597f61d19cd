use super::check::{Removal, check_promotion, check_removal};
use super::{JoinStep, MemberError, next_join_step};
use crate::raft::{Member, Membership};
use openraft::Membership as Config;
use std::collections::{BTreeMap, BTreeSet};

fn member(slot: u8, host: &str) -> Member {
    let address = |port| format!("{host}:{port}");
    Member { slot, name: format!("h{slot}"), peer: address(2380), client: address(2379) }
}

fn membership(voters: &[BTreeSet<u64>], nodes: &[(u64, Member)]) -> Membership {
    let nodes: BTreeMap<u64, Member> = nodes.iter().cloned().collect();
    Membership::new(None, Config::new(voters.to_vec(), nodes))
}

#[test]
fn wiped_voter_replaces_its_old_member() {
    let nodes = [(11, member(1, "a")), (12, member(2, "b")), (13, member(3, "c"))];
    let old = membership(&[BTreeSet::from([11, 12, 13])], &nodes);
    assert_eq!(next_join_step(&old, 11, &member(1, "a")), JoinStep::UpToDate);
    assert_eq!(next_join_step(&old, 11, &member(1, "new")), JoinStep::UpdateAddress);
    assert_eq!(next_join_step(&old, 33, &member(3, "c")), JoinStep::AddLearner);
    let with_learner = membership(
        &[BTreeSet::from([11, 12, 13])],
        &[&nodes[..], &[(33, member(3, "c"))]].concat(),
    );
    let expected = JoinStep::Replace(BTreeSet::from([11, 12, 33]));
    assert_eq!(next_join_step(&with_learner, 33, &member(3, "c")), expected);
}

#[test]
fn new_member_stays_learner_until_promoted() {
    let nodes = [(11, member(1, "a")), (12, member(2, "b"))];
    let with_learner = membership(&[BTreeSet::from([11])], &nodes);
    assert_eq!(next_join_step(&with_learner, 12, &member(2, "b")), JoinStep::AwaitPromotion);
    // A learner that takes the slot (number in the inventory) of a voter does not replace that
    // voter, since their names differ.
    let renumbered = Member { slot: 1, ..member(2, "b") };
    assert_eq!(next_join_step(&with_learner, 12, &renumbered), JoinStep::UpdateAddress);
}

#[test]
fn interrupted_member_change_is_finished_first() {
    let nodes = [(11, member(1, "a")), (12, member(2, "b"))];
    let joint = membership(&[BTreeSet::from([11]), BTreeSet::from([11, 12])], &nodes);
    let expected = JoinStep::Finish(BTreeSet::from([11, 12]));
    assert_eq!(next_join_step(&joint, 12, &member(2, "b")), expected);
}

fn set(ids: impl IntoIterator<Item = u64>) -> BTreeSet<u64> {
    ids.into_iter().collect()
}

/// A membership whose members have the ids 1, 2, … and these names. The first `voters` members are
/// voters, and the others are learners.
fn named_members(names: &[&str], voters: u64) -> Membership {
    let node =
        |(id, name): (u64, &&str)| (id, Member { name: (*name).to_owned(), ..Member::default() });
    let nodes: Vec<(u64, Member)> = (1..).zip(names).map(node).collect();
    membership(&[set(1..=voters)], &nodes)
}

/// The `in_sync` argument of [`check_promotion`]: the learner has nearly the whole log.
const IN_SYNC: bool = true;

#[test]
fn learner_in_sync_is_promoted() {
    let one = named_members(&["a", "b"], 1);
    assert_eq!(check_promotion(&one, 2, IN_SYNC, &set([1, 2])), Ok(set([1, 2])));
    assert_eq!(check_promotion(&one, 2, !IN_SYNC, &set([1, 2])), Err(MemberError::LearnerNotReady));
    assert_eq!(check_promotion(&one, 2, IN_SYNC, &set([1])), Err(MemberError::LearnerNotReady));
    assert_eq!(check_promotion(&one, 1, IN_SYNC, &set([1, 2])), Err(MemberError::NotLearner));
    assert_eq!(check_promotion(&one, 9, IN_SYNC, &set([1, 2])), Err(MemberError::NotFound));
    // The learner replaces the dead member with the same name.
    let three = named_members(&["a", "b", "c", "c"], 3);
    assert_eq!(check_promotion(&three, 4, IN_SYNC, &set([1, 2, 4])), Ok(set([1, 2, 4])));
}

#[test]
fn removal_is_refused_if_no_live_majority_would_remain() {
    let three = named_members(&["a", "b", "c"], 3);
    assert_eq!(check_removal(&three, 3, &set([1, 2, 3])), Ok(Removal::OfVoter));
    assert_eq!(check_removal(&three, 3, &set([1, 2])), Ok(Removal::OfVoter));
    assert_eq!(check_removal(&three, 2, &set([1, 2])), Err(MemberError::Unhealthy));
    assert_eq!(check_removal(&three, 9, &set([1, 2])), Err(MemberError::NotFound));
    let alone = named_members(&["a", "b"], 1);
    assert_eq!(check_removal(&alone, 1, &set([1, 2])), Err(MemberError::NotEnoughStarted));
    assert_eq!(check_removal(&alone, 2, &set([1])), Ok(Removal::OfLearner));
}
