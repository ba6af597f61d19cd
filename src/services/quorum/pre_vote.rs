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
use crate::raft::Member;
use crate::wire::{HELLO_PROTOCOL, HelloRequest};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Pause between two decisions.
const INTERVAL: Duration = Duration::from_millis(50);

/// Enables Raft's election timer while this voter may start an election. Never returns.
pub async fn control_elections(peers: Peers, discovery: PeerDiscovery) {
    let started_at = Instant::now();
    peers.raft.runtime_config().elect(false);
    loop {
        let may_campaign = peers.leadership.current() == Leader::None
            && !leaves_election_to_others(&peers, started_at)
            && majority_has_no_leader(&peers, &discovery).await;
        peers.raft.runtime_config().elect(may_campaign);
        sleep(INTERVAL).await;
    }
}

/// Asks the other voters. Returns as soon as a majority has no leader, since the former leader may
/// never answer.
async fn majority_has_no_leader(peers: &Peers, discovery: &PeerDiscovery) -> bool {
    let stored = peers.leadership.metrics().membership_config;
    let membership = stored.membership();
    let is_voter = |id: u64| membership.voter_ids().any(|voter| voter == id);
    if !is_voter(peers.own_id) {
        return false;
    }
    let others = membership.nodes().filter(|(id, _)| **id != peers.own_id && is_voter(**id));
    let mut answers = FuturesUnordered::new();
    for (id, member) in others {
        answers.push(id_if_leaderless(peers, discovery, *id, member));
    }
    let mut leaderless = BTreeSet::from([peers.own_id]);
    // During a change of the voters, both the old and the new ones must have a majority.
    while !membership.get_joint_config().iter().all(|voters| is_majority(&leaderless, voters)) {
        let Some(answer) = answers.next().await else { return false };
        leaderless.extend(answer);
    }
    true
}

fn is_majority(ids: &BTreeSet<u64>, voters: &BTreeSet<u64>) -> bool {
    ids.intersection(voters).count() * 2 > voters.len()
}

/// Returns `id` if this voter answers in time that it has no leader.
async fn id_if_leaderless(
    peers: &Peers,
    discovery: &PeerDiscovery,
    id: u64,
    member: &Member,
) -> Option<u64> {
    let request = HelloRequest { protocol: HELLO_PROTOCOL, from: Some(discovery.own_info()) };
    let mut client = peers.client(member).ok()?;
    // A short limit, so that a voter that never answers does not delay the next round for long.
    let limit = Duration::from_millis(discovery.settings.election_timeout_ms / 2);
    let answer = timeout(limit, client.hello(request)).await.ok()?.ok()?.into_inner().from?;
    (answer.node_id == id && answer.leader == 0).then_some(id)
}
