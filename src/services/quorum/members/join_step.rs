use crate::raft::{Member, Membership};
use std::collections::BTreeSet;

/// The next membership change for a joining node, whose goal is to be a voting member with its
/// current address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JoinStep {
    UpToDate,
    /// An interrupted membership change must be finished first. Contains its target set of voters.
    Finish(BTreeSet<u64>),
    /// The node is not a member yet. It is added as a learner, which receives the log.
    AddLearner,
    UpdateAddress,
    /// The node replaces a member with the same name, which has lost its data. Contains the new set
    /// of voters.
    Replace(BTreeSet<u64>),
    /// The node stays a learner until an operator promotes it.
    AwaitPromotion,
}

/// Decides the next change for the joining node `id`.
pub fn next_join_step(membership: &Membership, id: u64, member: &Member) -> JoinStep {
    let configs = membership.membership().get_joint_config();
    let voters = configs.last().cloned().unwrap_or_default();
    if configs.len() > 1 {
        return JoinStep::Finish(voters);
    }
    match membership.membership().get_node(&id) {
        None => JoinStep::AddLearner,
        Some(known) if known != member => JoinStep::UpdateAddress,
        Some(_) if voters.contains(&id) => JoinStep::UpToDate,
        Some(_) => {
            let new_voters = voters_after_promotion(membership, &voters, id, &member.name);
            if new_voters.len() > voters.len() {
                JoinStep::AwaitPromotion
            } else {
                JoinStep::Replace(new_voters)
            }
        }
    }
}

/// Returns `voters` with `id` added and all other members named `name` removed, since a host has
/// only one voter.
pub(super) fn voters_after_promotion(
    membership: &Membership,
    voters: &BTreeSet<u64>,
    id: u64,
    name: &str,
) -> BTreeSet<u64> {
    let has_other_name =
        |voter: &u64| membership.membership().get_node(voter).is_none_or(|node| node.name != name);
    let mut new_voters: BTreeSet<u64> = voters.iter().copied().filter(has_other_name).collect();
    new_voters.insert(id);
    new_voters
}
