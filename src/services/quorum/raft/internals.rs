//! Code that relies on internal behaviour of openraft; see the table in [`super`].

use super::{Config, Raft, SnapshotMeta, StorageError, Vote};
use crate::snapshot::SnapshotData;
use mesoform_settings::QuorumSettings;
use openraft::Snapshot;
use openraft::storage::RaftLogStorage;
use std::fmt::Display;
use tokio::sync::mpsc::Receiver;

/// Helps the candidate in `vote` to become the next leader. If the candidate is this voter
/// (`own_id`), starts an election; otherwise this voter promises not to vote for other candidates
/// in that term.
///
/// # Errors
/// Raft has stopped.
pub async fn support_candidate(raft: &Raft, own_id: u64, vote: Vote) -> Result<(), String> {
    if vote.leader_id.node_id == own_id {
        return raft.trigger().elect().await.map_err(error_text);
    }
    record_vote(raft, vote).await
}

/// Makes this voter ignore all lower votes, and stop waiting for its current leader. This is always safe: a
/// voter does the same when it learns of a later term. Whether this voter then grants its vote
/// still depends on the candidate's log.
///
/// openraft 0.9 has no function for this. But it records the vote of every message from a leader, and an
/// empty snapshot changes nothing else.
async fn record_vote(raft: &Raft, vote: Vote) -> Result<(), String> {
    let data: Box<SnapshotData> = raft.begin_receiving_snapshot().await.map_err(error_text)?;
    let empty = Snapshot { meta: SnapshotMeta::default(), snapshot: data };
    raft.install_full_snapshot(vote, empty).await.map(drop).map_err(error_text)
}

fn error_text(error: impl Display) -> String {
    error.to_string()
}

/// Makes the voter `own_id` stop leading when another voter has answered with a higher vote. Never
/// returns.
///
/// openraft 0.9 would step down by itself if the response contained the vote. But it first ends the
/// replication to that voter, and Raft stops with `replication channel closed` if a snapshot for
/// that voter is ready at the same time. So `peer::network` sends the votes to this task instead.
pub async fn follow_higher_votes(mut higher_votes: Receiver<Vote>, raft: Raft, own_id: u64) {
    while let Some(vote) = higher_votes.recv().await {
        if let Err(cause) = support_candidate(&raft, own_id, vote).await {
            tracing::warn!(cause, "a higher vote of another voter could not be recorded");
        }
    }
    // Raft has stopped. The service then stops with Raft's error, so this task must not end first.
    std::future::pending().await
}

/// Marks the stored vote as uncommitted, before Raft starts. The vote keeps its term and its
/// candidate, so this voter cannot vote twice in a term.
///
/// With a committed vote for itself, openraft would keep leading in the old term, and answer reads before it
/// knows which entries of that term are committed. With a committed vote for another voter, openraft refuses
/// to vote for some time after the start, which delays elections after a restart of all voters.
///
/// # Errors
/// The storage failed.
#[expect(clippy::result_large_err, reason = "the error is openraft's")]
pub async fn uncommit_vote(log: &mut impl RaftLogStorage<Config>) -> Result<(), StorageError> {
    match log.read_vote().await? {
        Some(vote) if vote.committed => {
            log.save_vote(&Vote::new(vote.leader_id.term, vote.leader_id.node_id)).await
        }
        _ => Ok(()),
    }
}

/// openraft's shortest and longest election timeout, in milliseconds.
///
/// A voter that has heard from its leader refuses to vote for as long as the longest timeout. It
/// then waits a random time between the two timeouts before it starts an election. So an election
/// starts after 1 to 1.5 times the timeout in the settings (etcd: 1 to 2 times).
pub fn election_timeouts(settings: &QuorumSettings) -> (u64, u64) {
    let timeout = settings.election_timeout_ms;
    let shortest = (timeout / 4).max(settings.heartbeat_ms + 1);
    (shortest, timeout.saturating_sub(shortest))
}
