use super::MemberError;
use super::join_step::voters_after_promotion;
use crate::raft::Membership;
use std::collections::BTreeSet;

/// The current voters. In a joint configuration, the new voters.
fn voters(membership: &Membership) -> BTreeSet<u64> {
    membership.membership().get_joint_config().last().cloned().unwrap_or_default()
}

fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// The voters after the promotion of the learner `id`. `in_sync` tells whether the learner has
/// caught up with the leader; `alive` are the members that have answered recently.
///
/// # Errors
/// Like in etcd: the member is not a learner, it lags behind, or too few voters would be alive.
pub fn check_promotion(
    membership: &Membership,
    id: u64,
    in_sync: bool,
    alive: &BTreeSet<u64>,
) -> Result<BTreeSet<u64>, MemberError> {
    let node = membership.membership().get_node(&id).ok_or(MemberError::NotFound)?;
    let voters = voters(membership);
    if voters.contains(&id) {
        return Err(MemberError::NotLearner);
    }
    if !in_sync || !alive.contains(&id) {
        return Err(MemberError::LearnerNotReady);
    }
    let new_voters = voters_after_promotion(membership, &voters, id, &node.name);
    if new_voters.intersection(alive).count() < majority(new_voters.len()) {
        return Err(MemberError::NotEnoughStarted);
    }
    Ok(new_voters)
}

/// The kind of member to remove.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    OfLearner,
    /// The voter must become a learner first, so that it receives the log entry with its removal.
    OfVoter,
}

/// Checks that the member `id` may be removed.
///
/// # Errors
/// Like in etcd with `--strict-reconfig-check`: `id` is not a member or is the last voter, or too
/// few of the remaining voters are alive.
pub fn check_removal(
    membership: &Membership,
    id: u64,
    alive: &BTreeSet<u64>,
) -> Result<Removal, MemberError> {
    membership.membership().get_node(&id).ok_or(MemberError::NotFound)?;
    let mut remaining = voters(membership);
    if !remaining.remove(&id) {
        return Ok(Removal::OfLearner);
    }
    if remaining.is_empty() {
        return Err(MemberError::NotEnoughStarted);
    }
    if remaining.intersection(alive).count() < majority(remaining.len()) {
        return Err(MemberError::Unhealthy);
    }
    Ok(Removal::OfVoter)
}
