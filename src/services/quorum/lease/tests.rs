use super::Leases;
use super::leases::PEEK;
use crate::commands::command::Kind;
use crate::leadership::Leader;
use crate::log::LogBackpressure;
use crate::propose::Proposer;
use crate::raft::{Member, Vote, support_candidate};
use crate::read_index::ReadIndex;
use crate::run::RaftNode;
use crate::simulation::single_node;
use mesoform_etcd::pb::LeaseGrantRequest;
use std::collections::BTreeMap;
use std::pin::pin;
use std::task::{Context, Waker};
use std::time::Duration;
use tokio::time::Instant;

/// Makes a voter the leader of a cluster with one member. Returns its [`Leases`], but does not
/// start the task that revokes expired leases.
async fn leases_of_new_leader(node: &RaftNode) -> Leases {
    let member = Member::from(&node.settings.voters[0]);
    node.peers.raft.initialize(BTreeMap::from([(node.peers.own_id, member)])).await.unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    let mut leadership = node.peers.leadership.clone();
    assert_eq!(
        leadership.wait_for(deadline, |leader| *leader == Leader::ThisVoter).await,
        Leader::ThisVoter
    );
    let (peers, state) = (node.peers.clone(), node.state.clone());
    let backpressure = LogBackpressure { byte_size: node.log.byte_size(), max_bytes: u64::MAX };
    let proposer = Proposer::start(peers.clone(), state.clone(), backpressure);
    let read_index = ReadIndex::start(peers.clone(), state.clone());
    Leases { lease_expiry: node.lease_expiry.clone(), state, proposer, read_index, peers }
}

#[tokio::test(start_paused = true)]
async fn new_leader_does_not_report_live_leases_as_expired() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let leases = leases_of_new_leader(&node).await;
    let grant = Kind::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 });
    leases.proposer.propose_as_leader(vec![grant.into()]).await.unwrap();
    for peek in [PEEK, !PEEK] {
        let renewal = leases.renew_as_leader(7, peek).await;
        assert_eq!((renewal.not_leader, renewal.granted), (false, 60));
        assert!(renewal.remaining_ms > 50_000, "{} ms", renewal.remaining_ms);
    }
    let unknown_lease = leases.renew_as_leader(8, PEEK).await;
    assert_eq!(
        (unknown_lease.not_leader, unknown_lease.granted, unknown_lease.remaining_ms),
        (false, 0, 0)
    );
}

#[tokio::test(start_paused = true)]
async fn expired_lease_exists_until_revoked() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let leases = leases_of_new_leader(&node).await;
    let grant = Kind::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 });
    leases.proposer.propose_as_leader(vec![grant.into()]).await.unwrap();
    // Starts the TTLs of the new leader's leases, as `revoke_expired_leases` would.
    leases.renew_as_leader(7, !PEEK).await;
    tokio::time::sleep(Duration::from_secs(61)).await;
    let expired = leases.renew_as_leader(7, PEEK).await;
    assert_eq!((expired.not_leader, expired.granted, expired.remaining_ms), (false, 60, 0));
    // The revocation is not applied yet, so `not_leader` makes the caller try again.
    assert!(leases.renew_as_leader(7, !PEEK).await.not_leader);
    let revocation_task = tokio::spawn(leases.clone().revoke_expired_leases());
    assert_eq!(leases.renew(7).await.unwrap().granted, 0);
    assert_eq!(leases.renew_as_leader(7, PEEK).await.granted, 0);
    revocation_task.abort();
}

/// Lets the only voter win another election, as after a failed transfer of the leadership.
async fn elect_again(node: &RaftNode) {
    let (raft, old_term) = (&node.peers.raft, node.peers.leadership.term());
    let own_id = node.peers.own_id;
    let vote_for_successor = Vote::new(old_term + 1, own_id + 1);
    support_candidate(raft, own_id, vote_for_successor).await.unwrap();
    raft.trigger().elect().await.unwrap();
    raft.wait(Some(Duration::from_secs(10)))
        .metrics(|it| it.state.is_leader() && it.current_term > old_term, "leads in a new term")
        .await
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn revocation_from_an_earlier_term_does_not_end_a_renewed_lease() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let leases = leases_of_new_leader(&node).await;
    let grant = |id| Kind::LeaseGrant(LeaseGrantRequest { id, ttl: 60 }).into();
    leases.proposer.propose(grant(7)).await.unwrap();
    let revocation_task = tokio::spawn(leases.clone().revoke_expired_leases());

    // The lease expires while a transfer of the leadership blocks all proposals.
    let transfer = node.peers.proposal_gate.write().await;
    tokio::time::sleep(Duration::from_secs(61)).await;
    assert_eq!(leases.remaining_time(7).await.unwrap().remaining_ms, 0);
    elect_again(&node).await;
    assert_eq!(leases.renew(7).await.unwrap().granted, 60);
    drop(transfer);

    // This proposal is queued behind the revocation.
    leases.proposer.propose(grant(8)).await.unwrap();
    assert_eq!(leases.remaining_time(7).await.unwrap().granted, 60);

    // Without further renewals, the lease still expires in the new term.
    tokio::time::sleep(Duration::from_secs(61)).await;
    assert_eq!(leases.renew(7).await.unwrap().granted, 0);
    revocation_task.abort();
}

#[tokio::test(start_paused = true)]
async fn renewal_is_repeated_if_the_term_changes_after_its_confirmation() {
    let home = tempfile::tempdir().unwrap();
    let node = single_node(home.path()).await;
    let leases = leases_of_new_leader(&node).await;
    let grant = Kind::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 });
    leases.proposer.propose(grant.into()).await.unwrap();

    let mut renewal = pin!(leases.renew_as_leader(7, !PEEK));
    assert!(renewal.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    // Read index requests are answered in order, so this also waits for that of the renewal.
    leases.read_index.index_as_leader().await.unwrap();
    elect_again(&node).await;
    assert!(renewal.await.not_leader);
    assert_eq!(leases.renew(7).await.unwrap().granted, 60);
}
