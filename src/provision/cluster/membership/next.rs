use super::{QuorumState, RunningServer};
use crate::membership::RaftMember;
use std::collections::BTreeSet;
use std::fmt;

/// One change of the Raft members of the quorum (the key-value store). A server of the store is a
/// voter (a voting member), a learner, or not a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberStep {
    /// Promotes a learner that has caught up. It replaces any voter of the same name.
    Promote {
        id: u64,
        name: String,
    },
    Remove {
        id: u64,
        name: String,
    },
    /// A server that has data but is not a member moves this data aside, and joins as a new
    /// learner.
    ResetAndRejoin {
        name: String,
    },
}

impl fmt::Display for MemberStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Promote { id, name } => {
                write!(f, "the learner on {name} ({id:x}) is promoted to a voter")
            }
            Self::Remove { id, name } => write!(f, "the member on {name} ({id:x}) is removed"),
            Self::ResetAndRejoin { name } => {
                write!(f, "the quorum server on {name} starts with an empty data directory")
            }
        }
    }
}

impl MemberStep {
    /// The host of the server.
    pub fn host(&self) -> &str {
        match self {
            Self::Promote { name, .. }
            | Self::Remove { name, .. }
            | Self::ResetAndRejoin { name } => name,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextStep {
    Do(MemberStep),
    /// Check again, because the servers on these hosts are about to join.
    Wait(BTreeSet<String>),
    /// The step would lose the majority, or create a second quorum.
    Refuse(String),
    Done,
}

/// Returns the next step. Refuses steps that would leave no majority of the voters alive.
pub fn next_step(wanted: &BTreeSet<String>, prune: bool, quorum: &QuorumState) -> NextStep {
    if quorum.members.is_empty() {
        return NextStep::Done;
    }
    if let Some(message) = no_common_voter(wanted, quorum) {
        return NextStep::Refuse(message);
    }
    // Each new voter may raise the majority, so dead voters leave before their replacements vote.
    let is_gone = |voter: &&RaftMember| prune && !voter.alive && !wanted.contains(&voter.name);
    if let Some(gone) = quorum.voters().find(is_gone) {
        return check_majority(remove(gone), quorum);
    }
    if let Some(step) = promotion(wanted, quorum) {
        return check_majority(step, quorum);
    }
    if let Some(name) = wanted.iter().find(|name| has_foreign_data(quorum, name)) {
        return NextStep::Do(MemberStep::ResetAndRejoin { name: name.clone() });
    }
    let joining: BTreeSet<String> =
        wanted.iter().filter(|name| is_joining(quorum, name)).cloned().collect();
    if !joining.is_empty() {
        return NextStep::Wait(joining);
    }
    if let Some(stale) = stale_learner(wanted, quorum) {
        return NextStep::Do(remove(stale));
    }
    match prune.then(|| next_removal(wanted, quorum)).flatten() {
        Some(leaving) => check_majority(remove(leaving), quorum),
        None => NextStep::Done,
    }
}

/// Returns an error message if no member of the quorum is in `wanted`, the voters in the inventory.
/// The wanted voters would then form a second quorum.
pub fn no_common_voter(wanted: &BTreeSet<String>, quorum: &QuorumState) -> Option<String> {
    if quorum.members.is_empty()
        || quorum.members.iter().any(|member| wanted.contains(&member.name))
    {
        return None;
    }
    let names: Vec<&str> = quorum.voters().map(|voter| voter.name.as_str()).collect();
    Some(format!(
        "none of the current voters ({}) is a voter in the inventory; keep at least one until the \
         new ones can vote",
        names.join(", ")
    ))
}

/// The next learner to promote. Learners that replace a voter come first.
fn promotion(wanted: &BTreeSet<String>, quorum: &QuorumState) -> Option<MemberStep> {
    let ready =
        |member: &&RaftMember| member.learner && member.alive && wanted.contains(&member.name);
    let mut ready: Vec<&RaftMember> = quorum.members.iter().filter(ready).collect();
    ready.sort_by_key(|member| (quorum.voter(&member.name).is_none(), &member.name, member.id));
    let first = ready.first()?;
    Some(MemberStep::Promote { id: first.id, name: first.name.clone() })
}

fn running_non_member(quorum: &QuorumState, name: &str) -> Option<RunningServer> {
    let running = *quorum.running.get(name)?;
    let is_member = quorum.members.iter().any(|member| member.id == running.id);
    (!is_member).then_some(running)
}

/// Whether the server has data from some quorum but is not a member of the current one. A server
/// that knows a leader does not count, since it is joining.
fn has_foreign_data(quorum: &QuorumState, name: &str) -> bool {
    running_non_member(quorum, name).is_some_and(|running| running.has_data && !running.has_leader)
}

/// Whether the server is about to become a learner, or has just become one.
fn is_joining(quorum: &QuorumState, name: &str) -> bool {
    let is_learner = |id| quorum.members.iter().any(|member| member.id == id && member.learner);
    running_non_member(quorum, name).is_some()
        || quorum.running.get(name).is_some_and(|running| is_learner(running.id))
}

/// Finds a dead learner whose host runs a new server with another id.
fn stale_learner<'s>(wanted: &BTreeSet<String>, quorum: &'s QuorumState) -> Option<&'s RaftMember> {
    quorum.members.iter().find(|member| {
        let running = quorum.running.get(&member.name);
        let has_new_server = running.is_some_and(|running| running.id != member.id);
        member.learner && !member.alive && wanted.contains(&member.name) && has_new_server
    })
}

/// The next member to remove: learners first. Voters stay until every host
/// in `wanted` has a voter.
fn next_removal<'s>(wanted: &BTreeSet<String>, quorum: &'s QuorumState) -> Option<&'s RaftMember> {
    let all_wanted_vote = wanted.iter().all(|name| quorum.voter(name).is_some());
    let can_be_removed = |member: &&RaftMember| {
        let is_unlisted = !wanted.contains(&member.name);
        is_unlisted && (all_wanted_vote || member.learner)
    };
    let mut leaving: Vec<&RaftMember> = quorum.members.iter().filter(can_be_removed).collect();
    leaving.sort_by_key(|member| (!member.learner, member.alive, &member.name, member.id));
    leaving.first().copied()
}

fn remove(member: &RaftMember) -> MemberStep {
    MemberStep::Remove { id: member.id, name: member.name.clone() }
}

/// Refuses a step that would leave no majority alive.
fn check_majority(step: MemberStep, quorum: &QuorumState) -> NextStep {
    let after = voters_after(&step, quorum);
    if !quorum.has_majority(&quorum.voter_ids()) {
        let names = quorum.members.iter().filter(|member| !member.alive && !member.learner);
        let names: Vec<&str> = names.map(|member| member.name.as_str()).collect();
        return NextStep::Refuse(format!(
            "too few voters are alive for consensus: {} do not answer",
            names.join(", ")
        ));
    }
    if after != quorum.voter_ids() && !quorum.has_majority(&after) {
        return NextStep::Refuse(format!(
            "{step}: too few of the {} voters would be alive afterwards; start the missing ones \
             first",
            after.len()
        ));
    }
    NextStep::Do(step)
}

/// Ids of the voters after a step.
pub(super) fn voters_after(step: &MemberStep, quorum: &QuorumState) -> BTreeSet<u64> {
    let mut ids = quorum.voter_ids();
    match step {
        MemberStep::Promote { id, name } => {
            ids =
                quorum.voters().filter(|voter| voter.name != *name).map(|voter| voter.id).collect();
            ids.insert(*id);
        }
        MemberStep::Remove { id, .. } => {
            ids.remove(id);
        }
        MemberStep::ResetAndRejoin { .. } => {}
    }
    ids
}
