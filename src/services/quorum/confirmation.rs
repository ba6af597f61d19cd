//! Confirms a leader without Raft's main loop, which stands still during each flush of the log.
//!
//! A voter stores a vote before it grants it. So while a majority has the leader's vote on disk, there is no later leader.
//! The voters answer from memory, so a slow disk delays only writes. Voters of version 0.4 do not answer.

use crate::peer::{LastResponses, Peers};
use crate::raft::{Member, Vote};
use crate::wire::ConfirmRequest;
use tokio::time::{Instant, sleep, timeout};

/// The index up to which a linearizable read must wait, if a majority confirms that this voter leads.
pub async fn read_index(peers: &Peers) -> Option<u64> {
    let committed = peers.log.announced_commit()?;
    // Before an entry of its own term is committed, a leader may not know all committed entries.
    (confirm(peers).await?.leader_id == committed.leader_id).then_some(committed.index)
}

/// Stands in for Raft's heartbeats while they are late. Never returns.
pub async fn keep_contact(peers: Peers, responses: LastResponses) {
    let interval = peers.leadership.election_timeout() / 4;
    loop {
        sleep(interval).await;
        let members = peers.leadership.metrics().membership_config;
        if members.voter_ids().any(|id| id != peers.own_id && !responses.is_alive(id, interval)) {
            confirm(&peers).await;
        }
    }
}

/// Whether this voter has the leader's `vote`, and a disk that works.
pub fn supports(peers: &Peers, vote: Vote) -> bool {
    peers.log.write_times.current() < peers.longest_write()
        && peers.log.stored_vote().is_some_and(|own| own.leader_id == vote.leader_id)
}

async fn confirm(peers: &Peers) -> Option<Vote> {
    let (asked_at, metrics) = (Instant::now(), peers.leadership.metrics());
    let vote = metrics.vote;
    if !metrics.state.is_leader() || !supports(peers, vote) {
        return None;
    }
    let ask = |id, member: &Member| {
        let request = ConfirmRequest { envelope: peers.envelope(id), vote: Some(vote.into()) };
        let (client, limit) = (peers.client(member), peers.leadership.election_timeout());
        // The voters that a majority does not need must hear from their leader, too.
        let call =
            tokio::spawn(
                async move { timeout(limit, client.ok()?.confirm(request)).await.ok()?.ok() },
            );
        async { matches!(call.await, Ok(Some(answer)) if answer.get_ref().is_confirmed) }
    };
    let is_confirmed = peers.majority_agrees(ask).await
        && peers.leadership.metrics().membership_config == metrics.membership_config;
    is_confirmed.then(|| {
        peers.leadership.record_confirmation(asked_at);
        vote
    })
}
