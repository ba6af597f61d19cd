//! Allows an election only if a majority of the voters has no leader (Pre-Vote; Ongaro, "Consensus:
//! Bridging Theory and Practice", section 9.6).
//!
//! Each election increases the candidate's term, and a leader steps down when it sees a higher
//! term. So a voter that was cut off, suspended or restarted would replace a working leader on its
//! return. openraft 0.9 has no Pre-Vote, so this module disables its election timer until the other
//! voters confirm that the leader is gone. It asks them with `Hello`, which all versions answer.

use crate::bootstrap::PeerDiscovery;
use crate::leader_transfer::leaves_election_to_others;
use crate::leadership::Leader;
use crate::peer::Peers;
use crate::raft::{Member, Vote};
use crate::wire::{HELLO_PROTOCOL, HelloRequest, SupportRequest};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Pause between two decisions.
const INTERVAL: Duration = Duration::from_millis(50);

/// Enables Raft's election timer while this voter may start an election. Never returns.
pub async fn control_elections(peers: Peers, discovery: PeerDiscovery) {
    let started_at = Instant::now();
    let (mut waiting_since, mut leadership) = (started_at, peers.leadership.clone());
    peers.raft.runtime_config().elect(false);
    loop {
        let lacks_leader = peers.leadership.current() == Leader::None
            && !leaves_election_to_others(&peers, started_at);
        let write_time =
            if lacks_leader { leaderless_majority(&peers, &discovery).await } else { None };
        // openraft waits for a quarter of the timeout, in which each voter must store its vote.
        let slow_write = write_time.filter(|time| *time > peers.leadership.election_timeout() / 5);
        peers.raft.runtime_config().elect(write_time.is_some() && slow_write.is_none());
        if !lacks_leader {
            leadership
                .wait_for(Instant::now() + Duration::from_secs(60), |it| *it == Leader::None)
                .await;
            waiting_since = Instant::now();
        } else if let Some(time) = slow_write
            && has_turn(&peers, time, waiting_since)
        {
            campaign_slowly(&peers).await;
            waiting_since = Instant::now();
        }
        sleep(INTERVAL).await;
    }
}

/// Slow voters campaign one after the other, since an election takes three writes. The order changes with each term.
fn has_turn(peers: &Peers, write_time: Duration, waiting_since: Instant) -> bool {
    let metrics = peers.leadership.metrics();
    let voters = Vec::from_iter(metrics.membership_config.voter_ids());
    let Some(place) = voters.iter().position(|id| *id == peers.own_id) else { return false };
    let rank = (place as u64 + metrics.current_term) % voters.len() as u64;
    let step = write_time + peers.leadership.election_timeout() / 4;
    waiting_since.elapsed().min(peers.log.write_times.idle_for()) >= step * (3 + rank as u32)
}

/// Lets the others store the vote first, so that they can answer Raft's request at once.
async fn campaign_slowly(peers: &Peers) {
    let vote = Vote::new(peers.leadership.term() + 1, peers.own_id);
    let ask = |id, member: &Member| {
        let request = SupportRequest { envelope: peers.envelope(id), vote: Some(vote.into()) };
        let client = peers.client(member);
        async move {
            let Ok(mut client) = client else { return false };
            client.support_candidate(request).await.is_ok()
        }
    };
    let is_supported =
        timeout(peers.longest_write() * 2, peers.majority_agrees(ask)).await == Ok(true);
    if is_supported && peers.leadership.term() < vote.leader_id.term {
        // This fails only if Raft has stopped.
        let _ = peers.raft.trigger().elect().await;
    }
}

/// If a majority has no leader, returns how long the slowest of these voters takes for a write.
async fn leaderless_majority(peers: &Peers, discovery: &PeerDiscovery) -> Option<Duration> {
    let (own, slowest) = (discovery.own_info(), &AtomicU64::new(0));
    let own_millis = own.write_millis;
    let ask = |id, member: &Member| {
        let request = HelloRequest { protocol: HELLO_PROTOCOL, from: Some(own.clone()) };
        let client = peers.client(member);
        // A short limit, so that a voter that never answers does not delay the next round for long.
        let limit = peers.leadership.election_timeout() / 2;
        let answer = async move {
            timeout(limit, client.ok()?.hello(request)).await.ok()?.ok()?.into_inner().from
        };
        async move {
            let Some(other) = answer.await.filter(|it| it.node_id == id && it.leader == 0) else {
                return false;
            };
            slowest.fetch_max(other.write_millis.max(own_millis), Ordering::Relaxed);
            true
        }
    };
    let agrees = peers.majority_agrees(ask).await;
    agrees
        .then(|| Duration::from_millis(slowest.load(Ordering::Relaxed)).min(peers.longest_write()))
}
