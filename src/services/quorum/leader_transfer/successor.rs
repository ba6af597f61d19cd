use crate::raft::{Member, Membership};
use openraft::RaftMetrics;

/// Chooses the next leader: of the voters for which `is_eligible` is true, the one with the longest
/// log. If `requested` is set, only that voter is considered.
pub fn successor(
    metrics: &RaftMetrics<u64, Member>,
    requested: Option<u64>,
    is_eligible: impl Fn(u64) -> bool,
) -> Option<u64> {
    let others = other_voters(&metrics.membership_config, metrics.id);
    let candidates = others.into_iter().filter(|id| requested.is_none_or(|only| only == *id));
    candidates.filter(|id| is_eligible(*id)).max_by_key(|id| matching_index(metrics, *id))
}

/// All voters except `excluded`.
pub fn other_voters(membership: &Membership, excluded: u64) -> Vec<u64> {
    membership.membership().voter_ids().filter(|id| *id != excluded).collect()
}

/// Whether a voter has the whole log of this leader.
pub fn is_up_to_date(metrics: &RaftMetrics<u64, Member>, id: u64) -> bool {
    matching_index(metrics, id) >= metrics.last_log_index
}

/// The index up to which a voter has this leader's log.
fn matching_index(metrics: &RaftMetrics<u64, Member>, id: u64) -> Option<u64> {
    metrics.replication.as_ref()?.get(&id).copied().flatten().map(|id| id.index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::{CommittedLeaderId, LogId, Membership as Voters};
    use std::collections::{BTreeMap, BTreeSet};

    /// The metrics of leader 1 with the voters 1 to 4 and the learner 5. `matched` has the ids of members, and the
    /// index up to which each has the log.
    fn metrics(matched: &[(u64, u64)]) -> RaftMetrics<u64, Member> {
        let mut metrics = RaftMetrics::new_initial(1);
        let nodes: BTreeMap<u64, Member> = (1..=5).map(|id| (id, Member::default())).collect();
        let voters = Voters::new(vec![BTreeSet::from([1, 2, 3, 4])], nodes);
        metrics.membership_config = std::sync::Arc::new(Membership::new(None, voters));
        metrics.last_log_index = Some(9);
        let log_id = |index| Some(LogId::new(CommittedLeaderId::new(1, 1), index));
        metrics.replication = Some(matched.iter().map(|(id, at)| (*id, log_id(*at))).collect());
        metrics
    }

    #[test]
    fn voter_with_the_longest_log_is_successor() {
        let metrics = metrics(&[(2, 7), (3, 9), (4, 8), (5, 9)]);
        assert_eq!(successor(&metrics, None, |_| true), Some(3));
        assert_eq!(successor(&metrics, None, |id| id != 3), Some(4));
        assert_eq!(successor(&metrics, None, |_| false), None);
        assert!(
            is_up_to_date(&metrics, 3)
                && !is_up_to_date(&metrics, 4)
                && !is_up_to_date(&metrics, 6)
        );
    }

    #[test]
    fn requested_successor_must_be_a_voter() {
        let metrics = metrics(&[(2, 7), (3, 9), (4, 8), (5, 9)]);
        assert_eq!(successor(&metrics, Some(2), |_| true), Some(2));
        assert_eq!(successor(&metrics, Some(5), |_| true), None, "a learner cannot lead");
        assert_eq!(
            successor(&metrics, Some(1), |_| true),
            None,
            "the leader cannot succeed itself"
        );
    }
}
