//! Predicts whether `up` can make all its changes to the voters without losing the majority.

use super::{
    MembershipChange, Refusal, Stop, VoterState, Voters, check_rolling_restart, check_stop,
};

/// What a run of `up` does with voters, in this order. Voters are named by their hosts.
#[derive(Debug, Clone, Default)]
pub struct VoterPlan {
    /// Voters that are not ready, and start.
    pub started: Vec<String>,
    /// Voters that get a new certificate. Their old one, or their old address, may have cut them
    /// off.
    pub repaired: Vec<String>,
    pub changes: Vec<MembershipChange>,
    /// Running voters that restart.
    pub restarted: Vec<String>,
    /// The voters in the inventory.
    pub wanted: Vec<String>,
}

impl VoterPlan {
    /// # Errors
    /// A removal or a restart would be refused, even if all earlier steps succeed.
    pub fn check(&self, mut voters: Voters) -> Result<(), Refusal> {
        self.predict_starts(&mut voters);
        let all_wanted_vote = self.wanted.iter().all(|host| voters.on_host(host).is_some());
        let removed = self.changes.iter().filter_map(|change| match change {
            // A voter that is alive stays until its replacement votes.
            MembershipChange::RemoveVoter(host) if all_wanted_vote || !voters.is_alive(host) => {
                Some(host.clone())
            }
            _ => None,
        });
        let removed: Vec<String> = removed.collect();
        check_stop(&voters, Stop::Remove, &removed)?;
        voters.all.retain(|voter| !removed.contains(&voter.host));
        check_rolling_restart(&voters, &self.restarted)
    }

    fn predict_starts(&self, voters: &mut Voters) {
        let had_leader = voters.has_leader();
        for voter in &mut voters.all {
            let recovers = match voter.state {
                // Without a leader, a running voter only waits for the others.
                VoterState::CutOff => !had_leader || self.repaired.contains(&voter.host),
                _ => self.started.contains(&voter.host),
            };
            if recovers {
                voter.state = VoterState::Alive;
            }
        }
        for change in &self.changes {
            if let MembershipChange::AddVoter(host) = change {
                voters.assume_alive(host);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::stop::tests::{hosts, voters};
    use super::MembershipChange::{AddVoter, RemoveVoter};
    use super::*;

    fn restart_of(names: &str) -> VoterPlan {
        VoterPlan { restarted: hosts(names), wanted: hosts("h1 h2 h3"), ..VoterPlan::default() }
    }

    #[test]
    fn upgrade_needs_a_voter_to_spare() {
        let passes = |plan: &VoterPlan, states| plan.check(voters(states)).is_ok();
        assert!(passes(&restart_of("h1 h2 h3"), "AAA"));
        assert!(!passes(&restart_of("h1 h2"), "AAU"));
        assert!(!passes(&restart_of("h1 h2 h3"), "AAC"));
        assert!(passes(&restart_of("h3"), "AAC"));
        let moved = VoterPlan { repaired: hosts("h3"), ..restart_of("h1 h2 h3") };
        assert!(passes(&moved, "AAC"));
        let stopped = VoterPlan { started: hosts("h3"), ..restart_of("h1 h2") };
        assert!(passes(&stopped, "AAS") && passes(&stopped, "AAE"));
        assert!(!passes(&stopped, "AAC"), "it has already waited for a leader");
        let no_leader = VoterPlan { started: hosts("h2 h3"), ..restart_of("h1") };
        assert!(passes(&no_leader, "CSS"));
        let one_is_off = VoterPlan { started: hosts("h2"), ..restart_of("h1") };
        assert!(!passes(&one_is_off, "CSU"));
    }

    #[test]
    fn dead_voter_must_leave_before_the_others_restart() {
        let mut plan = VoterPlan {
            started: hosts("h4"),
            changes: vec![AddVoter("h4".into())],
            wanted: hosts("h1 h2 h4"),
            ..restart_of("h1 h2")
        };
        assert!(plan.check(voters("AAX")).unwrap_err().remedy().contains("--prune"));
        assert_eq!(plan.check(voters("AAA")), Ok(()));
        plan.changes.push(RemoveVoter("h3".into()));
        assert_eq!(plan.check(voters("AAX")), Ok(()));
    }

    #[test]
    fn needed_voters_are_not_pruned() {
        let changes = vec![RemoveVoter("h4".into()), RemoveVoter("h5".into())];
        let plan = VoterPlan { changes, ..restart_of("") };
        assert_eq!(plan.check(voters("AAUAA")), Ok(()));
        assert!(plan.check(voters("AUUAA")).is_err());
    }
}
