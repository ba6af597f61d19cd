//! Decides whether voters may be stopped without losing the majority of the quorum (the key-value
//! store).

use super::{Voter, VoterState, Voters};
use std::fmt;

/// What happens to voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// They start again at once.
    Restart,
    /// They stay members and keep their data, but do not start again.
    SwitchOff,
    /// They stay members, and lose their data.
    Erase,
    /// They leave the quorum before they stop, so that the majority becomes smaller.
    Remove,
}

/// A stop that would endanger the quorum. It is displayed as the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    stop: Stop,
    /// The hosts whose voters would stop.
    hosts: Vec<String>,
    danger: Danger,
    /// The voters that are not alive.
    pub missing: Vec<Voter>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Danger {
    /// Afterwards, `alive` of `voters` would be alive.
    MajorityLost { alive: usize, voters: usize },
    /// There is no majority, and any voter's data may be needed to restore it.
    NoLeader,
    /// The voters that did not answer may have a leader.
    UnknownState,
}

/// Checks that the voters of `hosts` may stop at the same time. Ignores hosts without a voting
/// member.
///
/// # Errors
/// The quorum would lose its majority, or data that it needs to regain one.
pub fn check_stop(voters: &Voters, stop: Stop, hosts: &[String]) -> Result<(), Refusal> {
    let stops = |voter: &&Voter| hosts.contains(&voter.host) && voter.state != VoterState::NoData;
    let stopped: Vec<&Voter> = voters.all.iter().filter(stops).collect();
    if stopped.is_empty() {
        return Ok(());
    }
    let danger = match stop {
        _ if voters.has_leader() => danger_to_majority(voters, stop, hosts),
        // A restart is the way to regain consensus.
        Stop::Restart => None,
        _ if voters.is_majority_unreachable() => Some(Danger::UnknownState),
        Stop::SwitchOff => None,
        Stop::Erase | Stop::Remove => Some(Danger::NoLeader),
    };
    let Some(danger) = danger else { return Ok(()) };
    let missing = voters.all.iter().filter(|voter| voter.state != VoterState::Alive);
    let hosts = stopped.iter().map(|voter| voter.host.clone()).collect();
    Err(Refusal { stop, hosts, danger, missing: missing.cloned().collect() })
}

/// Checks in advance that the voters of `hosts` may restart one after the other.
///
/// # Errors
/// The first restart that [`check_stop`] would refuse.
pub fn check_rolling_restart(voters: &Voters, hosts: &[String]) -> Result<(), Refusal> {
    let (mut voters, mut hosts) = (voters.clone(), hosts.to_vec());
    voters.sort_for_stops(&mut hosts);
    for host in &hosts {
        check_stop(&voters, Stop::Restart, std::slice::from_ref(host))?;
        // A restart repairs a voter that hangs, but not the network.
        if voters.on_host(host).is_some_and(|voter| voter.state == VoterState::NotAnswering) {
            voters.assume_alive(host);
        }
    }
    Ok(())
}

fn danger_to_majority(voters: &Voters, stop: Stop, hosts: &[String]) -> Option<Danger> {
    let others: Vec<&Voter> = voters.all.iter().filter(|v| !hosts.contains(&v.host)).collect();
    let alive = others.iter().filter(|voter| voter.state == VoterState::Alive).count();
    let members = if stop == Stop::Remove { others.len() } else { voters.all.len() };
    // With one or two voters, there is no restart without a short outage.
    let is_healthy = voters.count(VoterState::Alive) == voters.all.len();
    let is_routine = stop == Stop::Restart && is_healthy && others.len() + 1 == voters.all.len();
    (alive <= members / 2 && !is_routine).then_some(Danger::MajorityLost { alive, voters: members })
}

impl Refusal {
    /// What the operator can do instead.
    pub fn remedy(&self) -> &'static str {
        let has = |state| self.missing.iter().any(|voter| voter.state == state);
        match self.danger {
            Danger::NoLeader | Danger::UnknownState => {
                "repair the quorum first, as `mesoform status` suggests; `mesoform down` without \
                 --limit removes the whole cluster"
            }
            _ if has(VoterState::Unlisted) => {
                "`mesoform up --prune` removes voters that are not in the inventory"
            }
            _ if has(VoterState::Unreachable) => {
                "repair the missing voters first; if a host is gone for good, replace it in the \
                 inventory and run `mesoform up --prune`"
            }
            _ if has(VoterState::NoData) => "run `mesoform up` first, which adds the voter again",
            _ if has(VoterState::NotAnswering) => {
                "run `mesoform restart quorum` first, which begins with the missing voters"
            }
            _ if has(VoterState::CutOff) => {
                "repair the missing voters first: check the network between the hosts, and \
                 `mesoform status`"
            }
            _ if has(VoterState::Behind) => "try again when all voters have caught up",
            _ => {
                "select fewer voters, or add others first; `mesoform down` without --limit removes \
                 the whole cluster"
            }
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.stop {
            Stop::Restart => "restarted",
            Stop::SwitchOff => "stopped",
            Stop::Erase => "deleted",
            Stop::Remove => "removed",
        };
        let noun = if self.hosts.len() == 1 { "voter" } else { "voters" };
        let action = format!("if the {noun} of {} were {verb}", self.hosts.join(", "));
        match self.danger {
            Danger::MajorityLost { voters: 0, .. } => {
                write!(f, "the quorum and its data would be lost {action}: no voter would remain")
            }
            Danger::MajorityLost { alive, voters } => write!(
                f,
                "the majority would be lost {action}: {alive} of {voters} voters would be alive, \
                 and the quorum needs {}",
                voters / 2 + 1
            ),
            Danger::NoLeader => {
                write!(f, "the quorum has no leader, and might not recover {action}")
            }
            Danger::UnknownState => {
                write!(f, "the state of the quorum is unknown, so it might be lost {action}")
            }
        }?;
        let missing: Vec<String> = self.missing.iter().map(describe).collect();
        if missing.is_empty() { Ok(()) } else { write!(f, " ({})", missing.join("; ")) }
    }
}

fn describe(Voter { host, state, .. }: &Voter) -> String {
    match state {
        VoterState::Alive => format!("the voter of {host} is alive"),
        VoterState::Behind => format!("the voter of {host} is catching up"),
        VoterState::CutOff => format!("the voter of {host} has no contact with a leader"),
        VoterState::NotAnswering => format!("the voter of {host} is stopped or hangs"),
        VoterState::NoData => format!("the voter of {host} has lost its data"),
        VoterState::Unreachable => format!("{host} cannot be reached"),
        VoterState::Unlisted => format!("{host} is still a member, but does not answer"),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::Stop::*;
    use super::*;
    use proptest::prelude::*;

    /// One letter for the state of each of h1, h2, …
    pub fn voters(states: &str) -> Voters {
        let voter = |(id, letter)| {
            let state = match letter {
                'A' => VoterState::Alive,
                'B' => VoterState::Behind,
                'C' => VoterState::CutOff,
                'S' => VoterState::NotAnswering,
                'E' => VoterState::NoData,
                'U' => VoterState::Unreachable,
                'X' => VoterState::Unlisted,
                _ => panic!("{letter}"),
            };
            Voter { host: format!("h{id}"), id, state }
        };
        Voters { all: (1..).zip(states.chars()).map(voter).collect(), leader: None }
    }

    pub fn hosts(names: &str) -> Vec<String> {
        names.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn stops_that_endanger_the_quorum_are_refused() {
        const ALL: &[Stop] = &[Restart, SwitchOff, Erase, Remove];
        for (states, names, allowed) in [
            ("A", "h1", &[Restart][..]),
            ("AA", "h2", &[Restart, Remove]),
            ("AA", "h1 h2", &[]),
            ("AAA", "h2", ALL),
            ("AAA", "h2 h3", &[Remove]),
            ("AAA", "h1 h2 h3", &[]),
            ("AAU", "h2", &[]),
            ("AAC", "h2", &[]),
            ("AAB", "h2", &[]),
            ("AAE", "h2", &[]),
            ("AAC", "h3", ALL),
            ("AAC", "h2 h3", &[Remove]),
            ("AAU", "agent", ALL),
            ("AAXA", "h1", &[Remove]),
            ("AAAAU", "h1", ALL),
            ("AAAUU", "h1", &[]),
            // The leader needs the voter that is catching up.
            ("ABU", "h2", &[]),
            // There is no leader.
            ("SSS", "h1", &[Restart, SwitchOff]),
            ("CCU", "h2", &[Restart, SwitchOff]),
            ("CEE", "h1", &[Restart, SwitchOff]),
            ("CEE", "h2 h3", ALL),
            ("CUU", "h2", &[Restart]),
            ("UUU", "h1", &[Restart]),
        ] {
            let passes = |stop: &&Stop| check_stop(&voters(states), **stop, &hosts(names)).is_ok();
            let found: Vec<Stop> = ALL.iter().filter(passes).copied().collect();
            assert_eq!(found, allowed, "{names} of {states}");
        }
    }

    #[test]
    fn rolling_restart_begins_with_the_missing_voters() {
        let all = hosts("h1 h2 h3");
        let mut order = hosts("h1 h2 h3 h4");
        Voters { leader: Some("h1".into()), ..voters("AACS") }.sort_for_stops(&mut order);
        assert_eq!(order, ["h4", "h3", "h2", "h1"]);
        for (states, allowed) in [("AAA", true), ("AAS", true), ("AAC", false), ("AAU", false)] {
            assert_eq!(check_rolling_restart(&voters(states), &all).is_ok(), allowed, "{states}");
        }
    }

    #[test]
    fn refusals_name_reason_and_remedy() {
        let message = |(states, stop, names)| {
            let refusal = check_stop(&voters(states), stop, &hosts(names)).unwrap_err();
            format!("{refusal}\n  {}", refusal.remedy())
        };
        let cases = [
            ("AAU", Remove, "h2"),
            ("AAC", Restart, "h1"),
            ("AAS", SwitchOff, "h1"),
            ("AAXA", Restart, "h1"),
            ("AAA", Erase, "h1 h2"),
            ("A", Remove, "h1"),
            ("CCU", Remove, "h2"),
            ("UUU", Erase, "h2"),
        ];
        insta::assert_snapshot!(cases.map(message).join("\n"));
    }

    proptest! {
        /// An accepted stop leaves a majority alive, except for the restart of one of at most two
        /// healthy voters. After a removal, the majority is also alive between the single steps.
        #[test]
        fn accepted_stops_keep_the_majority(
            states in "[AAAABCSEUX]{1,9}",
            stop in prop::sample::select(vec![Restart, SwitchOff, Erase, Remove]),
            selected in prop::collection::btree_set(1..10_u8, 1..4),
        ) {
            let mut quorum = voters(&states);
            let has_majority = |quorum: &Voters| quorum.count(VoterState::Alive) >= quorum.majority();
            let mut hosts: Vec<String> = selected.iter().map(|id| format!("h{id}")).collect();
            if !has_majority(&quorum) || check_stop(&quorum, stop, &hosts).is_err() {
                return Ok(());
            }
            quorum.sort_for_stops(&mut hosts);
            for host in &hosts {
                let Some(index) = quorum.all.iter().position(|v| v.host == *host) else { continue };
                match stop {
                    Remove => drop(quorum.all.remove(index)),
                    _ => quorum.all[index].state = VoterState::NotAnswering,
                }
                let is_small = stop == Restart && states.len() <= 2;
                prop_assert!(has_majority(&quorum) || is_small, "{quorum:?}");
            }
        }

        #[test]
        fn healthy_quorum_of_any_size_may_restart(states in "A{1,9}") {
            let quorum = voters(&states);
            let all: Vec<String> = quorum.all.iter().map(|voter| voter.host.clone()).collect();
            prop_assert_eq!(check_rolling_restart(&quorum, &all), Ok(()));
        }
    }
}
