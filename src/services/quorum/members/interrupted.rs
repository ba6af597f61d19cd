use super::MembershipManager;
use super::manager::RemovedVoters;
use openraft::ChangeMembers;
use std::time::Duration;
use tonic::Status;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A change of voters needs two log entries. Between them the cluster is in a joint configuration,
/// where each decision needs a majority of both the old and the new voters. If the leader fails in
/// between, the new leader must finish the change, since some of the old voters may no longer
/// exist.
impl MembershipManager {
    /// Finishes interrupted changes while this voter leads. Never returns.
    pub async fn finish_interrupted_changes(self) {
        let leadership = self.peers.leadership.clone();
        leadership.repeat_while_leading(CHECK_INTERVAL, || self.finish_if_interrupted()).await;
    }

    async fn finish_if_interrupted(&self) {
        // If the lock is taken, a change is in progress, not interrupted.
        if let Ok(_lock) = self.change_lock.try_lock()
            && let Err(cause) = self.finish_interrupted(RemovedVoters::LeaveCluster).await
        {
            tracing::warn!(%cause, "an interrupted membership change could not be finished; trying again");
        }
    }

    /// Finishes an interrupted change, if there is one.
    ///
    /// # Errors
    /// The change failed.
    pub(super) async fn finish_interrupted(&self, removed: RemovedVoters) -> Result<(), Status> {
        let membership = self.peers.leadership.metrics().membership_config;
        let configs = membership.membership().get_joint_config();
        match configs.last() {
            Some(voters) if configs.len() > 1 => {
                tracing::info!(?voters, "finishing an interrupted membership change");
                self.change_with(ChangeMembers::ReplaceAllVoters(voters.clone()), removed).await
            }
            _ => Ok(()),
        }
    }
}
