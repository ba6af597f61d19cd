use super::LeaderTransfer;
use crate::disk_space::DiskSpace;
use crate::peer::Peers;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};

/// How often to check the disk.
const INTERVAL: Duration = Duration::from_millis(250);
/// Pause between two attempts to transfer the leadership.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How long a voter with a nearly full disk leaves elections to the other voters, after it last heard
/// from a leader. Then it may start an election too: perhaps no voter has disk space, and only a leader can
/// compact.
const MAX_LEADERLESS: Duration = Duration::from_secs(3);

/// Transfers the leadership of a voter whose disk is nearly full, if another voter can lead. Never
/// returns.
pub async fn avoid_leading_without_space(leader_transfer: LeaderTransfer) {
    let alarms = &leader_transfer.peers.alarms;
    let mut check_interval = interval(INTERVAL);
    check_interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut next_attempt = Instant::now();
    loop {
        check_interval.tick().await;
        alarms.update_pause();
        if Instant::now() >= next_attempt && alarms.should_transfer_leadership() {
            tracing::info!("the disk is nearly full: transferring the leadership to another voter");
            if let Err(error) = leader_transfer.transfer_to(None).await {
                tracing::warn!(%error, "the leadership could not be transferred; this voter still leads");
            }
            next_attempt = Instant::now() + RETRY_INTERVAL;
        }
    }
}

/// Whether this voter, which runs since `started_at`, must not start an election yet because its
/// disk is nearly full.
pub fn leaves_election_to_others(peers: &Peers, started_at: Instant) -> bool {
    let leaderless_time =
        peers.leadership.since_leader_contact().unwrap_or_else(|| started_at.elapsed());
    let membership = peers.leadership.metrics().membership_config;
    peers.alarms.own_space() != DiskSpace::Plenty
        && leaderless_time <= MAX_LEADERLESS
        && membership.membership().voter_ids().count() > 1
}
