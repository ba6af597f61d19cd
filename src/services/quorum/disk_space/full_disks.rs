use super::DiskSpace;
use std::collections::{BTreeMap, BTreeSet};

/// What a leader knows about the disk of another member.
#[derive(Debug, Clone, Copy)]
pub struct MemberSpace {
    pub space: DiskSpace,
    /// Whether the member's software version supports pausing log replication while its disk is
    /// nearly full. Older versions accept all entries that they are sent.
    pub can_pause: bool,
}

/// The members whose disks are nearly full, by the effect on writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FullDisks {
    /// All voters refuse writes because of these members: the remaining voters with disk space are
    /// not a majority, or replication to these members cannot be paused.
    pub blocking_writes: BTreeMap<u64, DiskSpace>,
    /// The other voters are a majority, so these members get no entries until their disks have
    /// space.
    pub paused: BTreeMap<u64, DiskSpace>,
}

impl FullDisks {
    /// Decides which members with nearly full disks block writes, and to which of them the leader
    /// pauses replication. `own_id` and `own` are the leader's id and disk space, `others` are the
    /// recent reports of the other members, and `voters` is the joint configuration.
    pub fn decide(
        voters: &[BTreeSet<u64>],
        own_id: u64,
        own: DiskSpace,
        others: &BTreeMap<u64, MemberSpace>,
    ) -> Self {
        let has_majority = majority_has_space(voters, own_id, own, others);
        let mut full = Self::default();
        for (id, member) in others.iter().filter(|(_, member)| member.space != DiskSpace::Plenty) {
            let is_voter = voters.iter().any(|voters| voters.contains(id));
            let pauses = member.can_pause && (has_majority || !is_voter);
            let list = if pauses { &mut full.paused } else { &mut full.blocking_writes };
            list.insert(*id, member.space);
        }
        // A leader whose disk is nearly full transfers the leadership as soon as it can. Until
        // then it may use half of its reserve (the space that it otherwise keeps free).
        if own == DiskSpace::Critical || own == DiskSpace::Scarce && !has_majority {
            full.blocking_writes.insert(own_id, own);
        }
        full
    }

    /// The space of the fullest disk among the members that block writes.
    pub fn fullest_blocking_disk(&self) -> DiskSpace {
        // A fuller disk has the greater value.
        self.blocking_writes.values().copied().max().unwrap_or_default()
    }
}

/// Whether the voters with space are a majority, in each part of the joint configuration.
pub fn majority_has_space(
    voters: &[BTreeSet<u64>],
    own_id: u64,
    own: DiskSpace,
    others: &BTreeMap<u64, MemberSpace>,
) -> bool {
    let has_space = |id: &&u64| match **id == own_id {
        true => own == DiskSpace::Plenty,
        false => others.get(id).is_some_and(|member| member.space == DiskSpace::Plenty),
    };
    voters.iter().all(|voters| voters.iter().filter(has_space).count() > voters.len() / 2)
}

#[cfg(test)]
mod tests {
    use super::*;
    use DiskSpace::{Critical, Plenty, Scarce};

    /// Returns the members that block writes, and those to which leader 1 pauses replication.
    fn decide(
        voters: &[&[u64]],
        own: DiskSpace,
        others: &[(u64, DiskSpace)],
    ) -> (Vec<u64>, Vec<u64>) {
        let voters: Vec<BTreeSet<u64>> =
            voters.iter().map(|voters| voters.iter().copied().collect()).collect();
        // Voter 9 has an older version.
        let member = |(id, space): &(u64, DiskSpace)| {
            (*id, MemberSpace { space: *space, can_pause: *id != 9 })
        };
        let full = FullDisks::decide(&voters, 1, own, &others.iter().map(member).collect());
        (full.blocking_writes.into_keys().collect(), full.paused.into_keys().collect())
    }

    #[test]
    fn a_voter_pauses_while_the_others_are_a_majority() {
        let three: &[&[u64]] = &[&[1, 2, 3]];
        assert_eq!(decide(three, Plenty, &[(2, Plenty), (3, Plenty)]), (vec![], vec![]));
        assert_eq!(decide(three, Plenty, &[(2, Scarce), (3, Plenty)]), (vec![], vec![2]));
        assert_eq!(decide(three, Plenty, &[(2, Critical), (3, Scarce)]), (vec![2, 3], vec![]));
        // Voter 3 does not answer.
        assert_eq!(decide(three, Plenty, &[(2, Scarce)]), (vec![2], vec![]));
        assert_eq!(decide(&[&[1]], Scarce, &[]), (vec![1], vec![]));
    }

    #[test]
    fn both_parts_of_a_joint_configuration_need_a_majority_with_space() {
        let joint: &[&[u64]] = &[&[1, 2, 3], &[1, 2, 4]];
        let all = [(2, Scarce), (3, Plenty), (4, Plenty)];
        assert_eq!(decide(joint, Plenty, &all), (vec![], vec![2]));
        let all = [(2, Scarce), (3, Plenty), (4, Scarce)];
        assert_eq!(decide(joint, Plenty, &all), (vec![2, 4], vec![]));
    }

    #[test]
    fn a_learner_does_not_block_writes() {
        let others = [(2, Scarce), (3, Plenty), (5, Critical)];
        assert_eq!(decide(&[&[1, 2, 3]], Plenty, &others), (vec![], vec![2, 5]));
        assert_eq!(decide(&[&[1, 2, 3]], Scarce, &others), (vec![1, 2], vec![5]));
    }

    #[test]
    fn leader_with_full_disk_continues_until_transfer() {
        let others = [(2, Plenty), (3, Plenty)];
        assert_eq!(decide(&[&[1, 2, 3]], Scarce, &others), (vec![], vec![]));
        assert_eq!(decide(&[&[1, 2, 3]], Critical, &others), (vec![1], vec![]));
    }

    #[test]
    fn an_older_version_does_not_pause() {
        assert_eq!(decide(&[&[1, 2, 9]], Plenty, &[(2, Plenty), (9, Scarce)]), (vec![9], vec![]));
    }
}
