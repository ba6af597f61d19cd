//! Leases are reported correctly during leader changes.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use crate::common::{Client, Cluster, TEST_TIMEOUT};
use mesoform_etcd::pb::MoveLeaderRequest;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// The lease's time to live in seconds, far longer than this test takes.
const TTL: i64 = 3600;
const MOVES: usize = 12;

/// Repeatedly requests a lease's time to live and renews it, until `stopped` is set.
async fn renew_and_check(
    mut client: Client,
    lease: i64,
    stopped: Arc<AtomicBool>,
    answers: Arc<AtomicUsize>,
) {
    while !stopped.load(Ordering::SeqCst) {
        if let Ok(remaining) = client.time_to_live(lease).await {
            assert!(
                (TTL / 2..=TTL).contains(&remaining),
                "a valid lease is reported with {remaining} s left"
            );
            answers.fetch_add(1, Ordering::SeqCst);
        }
        if let Ok(ttl) = client.keep_alive(lease).await {
            assert_eq!(ttl, TTL, "a valid lease cannot be renewed");
            answers.fetch_add(1, Ordering::SeqCst);
        }
    }
}

/// Moves the leadership to another member, which may take several attempts.
async fn change_leader(cluster: &Cluster) {
    let transfer = async {
        loop {
            let leader = cluster.leader_seen_by(1).await;
            let mut client = cluster.client(leader);
            let members = client.members().await;
            let next = members.iter().find(|member| member.name != format!("h{leader}")).unwrap();
            let request = MoveLeaderRequest { target_id: next.id };
            if client.maintenance.move_leader(request).await.is_ok() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, transfer).await.expect("the leader does not change");
}

#[tokio::test]
async fn live_lease_is_never_reported_expired() {
    let cluster = Cluster::up(3).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let lease = client.grant(TTL).await.unwrap();
    let (stopped, answers) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
    let mut clients = tokio::task::JoinSet::new();
    for slot in cluster.slots() {
        // With several clients for each member, some requests arrive just when the member becomes
        // the leader.
        for _ in 0..4 {
            clients.spawn(renew_and_check(
                cluster.client(slot),
                lease,
                stopped.clone(),
                answers.clone(),
            ));
        }
    }
    for _ in 0..MOVES {
        change_leader(&cluster).await;
    }
    stopped.store(true, Ordering::SeqCst);
    clients.join_all().await;
    assert!(answers.load(Ordering::SeqCst) > 0);
}
