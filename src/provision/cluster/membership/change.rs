use super::QuorumState;
use std::collections::BTreeSet;
use std::fmt;

/// A change of the Raft members of the quorum (the key-value store). It is reported to the operator
/// before and after it is made.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum MembershipChange {
    AddVoter(String),
    RemoveVoter(String),
}

impl MembershipChange {
    pub fn host(&self) -> &str {
        match self {
            Self::AddVoter(host) | Self::RemoveVoter(host) => host,
        }
    }

    pub fn is_done(&self, quorum: &QuorumState) -> bool {
        match self {
            Self::AddVoter(host) => quorum.can_vote(host),
            Self::RemoveVoter(host) => {
                !quorum.members.is_empty()
                    && quorum.members.iter().all(|member| member.name != *host)
            }
        }
    }
}

impl fmt::Display for MembershipChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AddVoter(_) => "add its voter to the quorum",
            Self::RemoveVoter(_) => "remove its voter from the quorum",
        })
    }
}

/// Returns the changes needed so that the voting members are exactly `wanted`, the voters in the
/// inventory. Without `prune`, other members stay. Returns nothing if the quorum does not exist
/// yet, since it is formed automatically.
pub fn membership_changes(
    wanted: &BTreeSet<String>,
    prune: bool,
    quorum: &QuorumState,
) -> Vec<MembershipChange> {
    if quorum.members.is_empty() {
        return Vec::new();
    }
    let missing = wanted
        .iter()
        .filter(|name| !quorum.can_vote(name))
        .cloned()
        .map(MembershipChange::AddVoter);
    let unlisted = if prune { voters_outside_inventory(wanted, quorum) } else { BTreeSet::new() };
    missing.chain(unlisted.into_iter().map(MembershipChange::RemoveVoter)).collect()
}

/// The hosts of members that are not in `wanted`, the voters in the inventory.
pub fn voters_outside_inventory(
    wanted: &BTreeSet<String>,
    quorum: &QuorumState,
) -> BTreeSet<String> {
    let names = quorum.members.iter().map(|member| &member.name);
    names.filter(|name| !wanted.contains(*name)).cloned().collect()
}
