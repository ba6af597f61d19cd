use super::next::voters_after;
use super::*;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Values of `prune`.
const PRUNE: bool = true;
const KEEP_UNLISTED: bool = false;
/// Values of `learner`.
const LEARNER: bool = true;
const VOTING: bool = false;
/// Values of `alive`.
const ALIVE: bool = true;
const STOPPED: bool = false;

fn names(names: &str) -> BTreeSet<String> {
    names.split_whitespace().map(str::to_owned).collect()
}

/// Parses a list of members such as `h1 h2! (h3)`: h1 is alive, h2 is dead, h3 is a learner.
/// The ids are the numbers in the names.
fn quorum(members: &str) -> QuorumState {
    let mut found = QuorumState::default();
    for word in members.split_whitespace() {
        let name = word.trim_matches(['(', ')', '!']);
        let id: u64 = name.trim_start_matches('h').parse().unwrap();
        let (learner, alive) = (word.starts_with('('), !word.contains('!'));
        found.members.push(RaftMember { id, name: name.to_owned(), learner, alive });
        if alive {
            let running = RunningServer { id, has_data: true, has_leader: true };
            found.running.insert(name.to_owned(), running);
        }
    }
    found
}

fn promote(id: u64, name: &str) -> NextStep {
    NextStep::Do(MemberStep::Promote { id, name: name.to_owned() })
}

fn remove_voter(id: u64, name: &str) -> NextStep {
    NextStep::Do(MemberStep::Remove { id, name: name.to_owned() })
}

#[test]
fn voters_are_added_one_at_a_time() {
    let wanted = names("h1 h2 h3");
    let next = |members: &str| next_step(&wanted, KEEP_UNLISTED, &quorum(members));
    assert_eq!(next(""), NextStep::Done);
    assert_eq!(next("h1"), NextStep::Done, "stopped voters cannot be added");
    assert_eq!(next("h1 (h2) (h3)"), promote(2, "h2"));
    assert_eq!(next("h1 h2 (h3)"), promote(3, "h3"));
    assert_eq!(next("h1 h2 h3"), NextStep::Done);
    let mut started = quorum("h1");
    started
        .running
        .insert("h2".into(), RunningServer { id: 2, has_data: false, has_leader: false });
    assert_eq!(next_step(&wanted, KEEP_UNLISTED, &started), NextStep::Wait(names("h2")));
}

#[test]
fn prune_removes_dead_voters_first() {
    let wanted = names("h1 h2 h3");
    assert_eq!(next_step(&wanted, KEEP_UNLISTED, &quorum("h1 h2 h3 h4 h5")), NextStep::Done);
    let next = |members: &str| next_step(&wanted, PRUNE, &quorum(members));
    assert_eq!(next("h1 h2 h3 h4 h5"), remove_voter(4, "h4"));
    assert_eq!(next("h1 h2 h3 h4 h5!"), remove_voter(5, "h5"));
    assert_eq!(next("h1 h2 h3 (h6) h5"), remove_voter(6, "h6"));
    // h4 is removed only after h3 can vote.
    assert_eq!(next("h1 h2 (h3) h4"), promote(3, "h3"));
    assert_eq!(next("h1 h2 h4"), NextStep::Done);
    assert_eq!(next("h1 h2 h4!"), remove_voter(4, "h4"));
    assert_eq!(next("h1 h2 (h3) h4!"), remove_voter(4, "h4"), "never three of four alive");
}

#[test]
fn changes_that_lose_the_majority_are_refused() {
    let next = |wanted: &str, members: &str| next_step(&names(wanted), PRUNE, &quorum(members));
    assert!(matches!(next("h1", "h1 h2 h3!"), NextStep::Do(MemberStep::Remove { id: 3, .. })));
    assert!(matches!(next("h1 h2 h3", "h1 h2! h3! h4 h5"), NextStep::Refuse(_)));
    assert!(matches!(next("h1 h2 h3", "h1 h2! h3! (h4)"), NextStep::Refuse(_)));
    // These voters would form a second quorum.
    let unknown_members = next("h7 h8 h9", "h1 h2 h3");
    let NextStep::Refuse(message) = unknown_members else { panic!("{unknown_members:?}") };
    assert!(message.contains("h1, h2, h3"), "{message}");
}

#[test]
fn voter_that_lost_its_data_joins_with_a_new_id() {
    let wanted = names("h1 h2 h3");
    let mut wiped = quorum("h1 h2 h3!");
    wiped.running.insert("h3".into(), RunningServer { id: 33, has_data: false, has_leader: false });
    assert_eq!(
        membership_changes(&wanted, KEEP_UNLISTED, &wiped),
        [MembershipChange::AddVoter("h3".into())]
    );
    assert_eq!(next_step(&wanted, KEEP_UNLISTED, &wiped), NextStep::Wait(names("h3")));
    let new = RaftMember { id: 33, name: "h3".into(), learner: true, alive: true };
    wiped.members.push(new);
    assert_eq!(next_step(&wanted, KEEP_UNLISTED, &wiped), promote(33, "h3"));
    // The host lost its data again, so its old learner is removed.
    wiped.members[3].alive = false;
    wiped.members[2] = RaftMember { id: 34, name: "h3".into(), learner: false, alive: true };
    wiped.running.insert("h3".into(), RunningServer { id: 34, has_data: true, has_leader: true });
    assert_eq!(next_step(&wanted, KEEP_UNLISTED, &wiped), remove_voter(33, "h3"));
}

#[test]
fn data_of_other_quorum_is_moved_aside() {
    let wanted = names("h1 h2 h3");
    let mut found = quorum("h1");
    found.running.insert("h2".into(), RunningServer { id: 2, has_data: true, has_leader: false });
    assert_eq!(
        next_step(&wanted, KEEP_UNLISTED, &found),
        NextStep::Do(MemberStep::ResetAndRejoin { name: "h2".into() })
    );
}

/// Simulates how the members and the running servers change when a step is applied or a server
/// joins.
#[derive(Debug, Clone)]
struct Simulation {
    quorum: QuorumState,
    /// Id of the latest server that has started with new data.
    last_id: u64,
}

impl Simulation {
    fn apply(&mut self, step: &MemberStep) {
        let voters = voters_after(step, &self.quorum);
        match step {
            MemberStep::Promote { name, .. } => {
                self.quorum
                    .members
                    .retain(|m| m.name != *name || m.learner || voters.contains(&m.id));
            }
            MemberStep::Remove { id, .. } => self.quorum.members.retain(|member| member.id != *id),
            MemberStep::ResetAndRejoin { name } => {
                self.last_id += 1;
                let restarted =
                    RunningServer { id: self.last_id, has_data: false, has_leader: false };
                self.quorum.running.insert(name.clone(), restarted);
            }
        }
        for member in &mut self.quorum.members {
            member.learner = !voters.contains(&member.id);
        }
    }

    /// Running servers that are not members become learners.
    fn wait(&mut self) {
        let known: BTreeSet<u64> = self.quorum.members.iter().map(|member| member.id).collect();
        for (name, running) in &mut self.quorum.running {
            if !known.contains(&running.id) && !running.has_data {
                *running = RunningServer { has_data: true, has_leader: true, ..*running };
                let (id, name) = (running.id, name.clone());
                self.quorum.members.push(RaftMember { id, name, learner: true, alive: true });
            }
        }
    }
}

fn simulations() -> impl Strategy<Value = (Simulation, BTreeSet<String>)> {
    // Up to nine hosts: the state of the server, and whether it is in the inventory.
    let host = (0u8..7, any::<bool>());
    proptest::collection::vec(host, 1..10).prop_map(|hosts| {
        let mut quorum = QuorumState { members: Vec::new(), running: BTreeMap::new() };
        let mut wanted = BTreeSet::new();
        for (index, (state, is_wanted)) in hosts.into_iter().enumerate() {
            let (name, id) = (format!("h{index}"), index as u64 + 1);
            let mut member = |learner, alive| {
                quorum.members.push(RaftMember { id, name: name.clone(), learner, alive });
            };
            let run = |id, has_data, has_leader| RunningServer { id, has_data, has_leader };
            let running = match state {
                // Stopped, and not a member.
                0 => None,
                // Started without data.
                1 => Some(run(id, false, false)),
                // Has data, but is not a member.
                2 => Some(run(id, true, false)),
                // A learner.
                3 => {
                    member(LEARNER, ALIVE);
                    Some(run(id, true, true))
                }
                // A stopped voting member.
                4 => {
                    member(VOTING, STOPPED);
                    None
                }
                // A voting member that has lost its data and runs with a new id.
                5 => {
                    member(VOTING, STOPPED);
                    Some(run(id + 100, false, false))
                }
                // A running voting member.
                _ => {
                    member(VOTING, ALIVE);
                    Some(run(id, true, true))
                }
            };
            quorum.running.extend(running.map(|running| (name.clone(), running)));
            if is_wanted {
                wanted.insert(name);
            }
        }
        (Simulation { quorum, last_id: 1000 }, wanted)
    })
}

proptest! {
    /// From any state, every step keeps a majority alive, the steps terminate, and then either all
    /// wanted hosts have a voter or there is an error.
    #[test]
    fn membership_changes_end_and_keep_majority((simulation, wanted) in simulations(), prune: bool) {
        let mut simulation = simulation;
        let had_majority = simulation.quorum.has_majority(&simulation.quorum.voter_ids());
        let mut ended = None;
        for _ in 0..60 {
            match next_step(&wanted, prune, &simulation.quorum) {
                NextStep::Do(step) => {
                    let before = simulation.quorum.voter_ids();
                    simulation.apply(&step);
                    let after = simulation.quorum.voter_ids();
                    prop_assert!(before.symmetric_difference(&after).count() <= 2, "{step}");
                    prop_assert!(!had_majority || simulation.quorum.has_majority(&after), "{step}: {simulation:?}");
                    prop_assert!(!after.is_empty(), "{step}");
                }
                NextStep::Wait(_) => simulation.wait(),
                end => {
                    ended = Some(end);
                    break;
                }
            }
        }
        prop_assert!(ended.is_some(), "the steps do not end: {simulation:?}");
        if ended == Some(NextStep::Done) && had_majority {
            let votes = |name: &&String| simulation.quorum.can_vote(name);
            let running = wanted.iter().filter(|name| simulation.quorum.running.contains_key(*name));
            prop_assert_eq!(running.clone().filter(votes).count(), running.count());
            let all_wanted_vote = wanted.iter().all(|name| simulation.quorum.voter(name).is_some());
            if prune && all_wanted_vote {
                prop_assert_eq!(voters_outside_inventory(&wanted, &simulation.quorum), BTreeSet::new());
                prop_assert_eq!(simulation.quorum.voter_ids().len(), wanted.len());
            }
        }
    }
}
