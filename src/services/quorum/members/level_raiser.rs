use super::{HEALTH_INTERVAL, MembershipManager};
use crate::commands::command::{Kind, RaiseLevel};
use crate::levels::next_level;
use crate::propose::Proposer;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Raises the cluster's level (version of the data format, see [`crate::levels`]) while this voter
/// leads.
#[derive(Clone)]
pub struct LevelRaiser {
    pub members: MembershipManager,
    pub proposer: Proposer,
}

impl LevelRaiser {
    /// Never returns.
    pub async fn run(self) {
        let leadership = self.members.peers.leadership.clone();
        leadership.repeat_while_leading(CHECK_INTERVAL, || self.raise_if_possible()).await;
    }

    async fn raise_if_possible(&self) {
        // The lock keeps a member that does not support the new level from joining meanwhile.
        let Ok(_lock) = self.members.change_lock.try_lock() else { return };
        let Some(level) = self.next_level() else { return };
        tracing::info!(
            level,
            "all members know this level, so the cluster's level is raised to it"
        );
        let raise = Kind::RaiseLevel(RaiseLevel { level });
        // After an error the next check tries again. Raising the level twice is harmless.
        if let Err(error) = self.proposer.propose_as_leader(vec![raise.into()]).await {
            tracing::warn!(level, %error, "the cluster's level could not be raised; trying again");
        }
    }

    /// The highest level that all members support, if it is above the cluster's level. Uses the
    /// latest membership even before it is committed, so that a learner that is being added counts
    /// too.
    fn next_level(&self) -> Option<u32> {
        let peers = &self.members.peers;
        let cluster_level = peers.directory.cluster_level();
        // An injected bug, which the simulation must detect.
        #[cfg(test)]
        if crate::simulation::raises_level_unconfirmed() {
            return next_level(cluster_level.level(), [Some(cluster_level.own_levels())]);
        }
        let metrics = peers.leadership.metrics();
        let members = metrics.membership_config.membership().nodes().map(|(id, _)| *id);
        let supported = members.map(|id| match id {
            id if id == peers.own_id => Some(cluster_level.own_levels()),
            id if self.members.last_responses.is_alive(id, HEALTH_INTERVAL) => {
                cluster_level.levels_of(id)
            }
            _ => None,
        });
        next_level(cluster_level.level(), supported)
    }
}
