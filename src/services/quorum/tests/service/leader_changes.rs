//! Moving the leadership to another member, and errors without a leader.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

use crate::common::{Client, Cluster, TEST_TIMEOUT};
use mesoform_etcd::pb::MoveLeaderRequest;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tonic::{Code, Status};

/// The election timeout. It is much longer than a leadership transfer, so that the tests can
/// distinguish a transfer from an election after a timeout.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(15);

/// The leader and a follower.
async fn leader_and_follower(cluster: &Cluster) -> (u8, u8) {
    let leader = cluster.leader_seen_by(1).await;
    let follower = if leader == 1 { 2 } else { 1 };
    cluster.client(follower).ready().await;
    (leader, follower)
}

async fn id_of(client: &mut Client, slot: u8) -> u64 {
    let members = client.members().await;
    members.iter().find(|member| member.name == format!("h{slot}")).unwrap().id
}

async fn move_leader(client: &mut Client, target_id: u64) -> Result<(), Status> {
    client.maintenance.move_leader(MoveLeaderRequest { target_id }).await.map(|_| ())
}

/// Makes a member the leader, and returns the duration of the transfer. Retries on errors, since a transfer can time out
/// on a busy machine.
async fn transfer_to(cluster: &Cluster, to: u8) -> Duration {
    let transfer = async {
        loop {
            let mut leader = cluster.client(cluster.leader_seen_by(to).await);
            let target = id_of(&mut leader, to).await;
            let start = Instant::now();
            match move_leader(&mut leader, target).await {
                Ok(()) => return start.elapsed(),
                Err(status) => eprintln!("the transfer failed, trying again: {status}"),
            }
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, transfer)
        .await
        .expect("the member does not become the leader")
}

/// The test makes several attempts, since a transfer can time out on a busy machine.
#[tokio::test]
async fn stopping_leader_transfers_leadership() {
    let mut puts = Vec::new();
    while puts.len() < 5 {
        match stop_leader_during_writes().await {
            Ok(longest) if longest < ELECTION_TIMEOUT / 2 => return,
            other => puts.push(other),
        }
    }
    panic!("the longest puts: {puts:?}");
}

/// Stops the leader while a client writes. Returns the longest duration of a put, or its error.
async fn stop_leader_during_writes() -> Result<Duration, Status> {
    let mut cluster = Cluster::up_with_election_timeout(3, ELECTION_TIMEOUT).await;
    let (leader, follower) = leader_and_follower(&cluster).await;
    let mut client = cluster.client(follower);
    let leader_stopped = Arc::new(AtomicBool::new(false));
    let stopped = leader_stopped.clone();
    let writer_task = tokio::spawn(async move {
        let (mut longest, mut accepted_puts) = (Duration::ZERO, 0);
        loop {
            let is_last_put = stopped.load(Ordering::SeqCst);
            let start = Instant::now();
            client.put(&format!("k{accepted_puts}"), "v").await?;
            longest = longest.max(start.elapsed());
            accepted_puts += 1;
            if is_last_put {
                return Ok::<_, Status>((longest, accepted_puts));
            }
        }
    });
    cluster.stop(leader).await;
    leader_stopped.store(true, Ordering::SeqCst);
    let (longest, accepted_puts) = writer_task.await.unwrap()?;
    let mut client = cluster.client(follower);
    client.ready().await;
    assert_eq!(client.count().await.unwrap(), accepted_puts);
    Ok(longest)
}

#[tokio::test]
async fn leadership_moves_to_the_requested_voter() {
    let cluster = Cluster::up_with_election_timeout(3, ELECTION_TIMEOUT).await;
    let (leader, follower) = leader_and_follower(&cluster).await;
    let mut client = cluster.client(leader);
    let target = id_of(&mut client, follower).await;
    let revision = client.put("a", "1").await.unwrap();
    let took = transfer_to(&cluster, follower).await;
    assert!(took < ELECTION_TIMEOUT / 2, "the transfer took {took:?}");
    // The status shows the new leader only after a majority has responded to that leader.
    assert_eq!(cluster.leader_seen_by(follower).await, follower);
    assert_eq!(client.put("a", "2").await.unwrap(), revision + 1);
    let own = id_of(&mut client, leader).await;
    let refused = move_leader(&mut client, own).await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::FailedPrecondition, "etcdserver: not leader")
    );
    let mut new_leader = cluster.client(follower);
    let unknown_id = 1;
    let refused = move_leader(&mut new_leader, unknown_id).await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::FailedPrecondition, "etcdserver: bad leader transferee")
    );
    // A transfer to the current leader succeeds.
    move_leader(&mut new_leader, target).await.unwrap();
    transfer_to(&cluster, leader).await;
    assert_eq!(cluster.leader_seen_by(leader).await, leader);
}

#[tokio::test]
async fn lease_does_not_lose_time_when_the_leader_moves() {
    let cluster = Cluster::up_with_election_timeout(3, ELECTION_TIMEOUT).await;
    let (leader, follower) = leader_and_follower(&cluster).await;
    let mut client = cluster.client(leader);
    let lease = client.grant(600).await.unwrap();
    transfer_to(&cluster, follower).await;
    // The new leader restarts the lease's TTL.
    assert!(client.time_to_live(lease).await.unwrap() >= 540);
}

#[tokio::test]
async fn watches_are_complete_and_ordered_across_leader_changes() {
    let mut cluster = Cluster::up(3).await;
    let (leader, follower) = leader_and_follower(&cluster).await;
    let mut writer = cluster.client(follower);
    let first = writer.put("w", "first").await.unwrap();
    let mut watch = writer.watch("w", first).await;
    let puts = 60;
    let writer_task = tokio::spawn(async move {
        for n in 0..puts {
            writer.retry_put("w", &n.to_string()).await;
        }
        writer
    });
    // Two transfers, and then a crash of the leader.
    transfer_to(&cluster, follower).await;
    transfer_to(&cluster, leader).await;
    cluster.kill(leader);
    let mut writer = writer_task.await.unwrap();
    writer.retry_put("w", "last").await;
    let last = writer.status().await.header.unwrap().revision;
    let mut revisions = Vec::new();
    while revisions.last().is_none_or(|revision| *revision != last) {
        let events = watch.next().await.events;
        revisions.extend(events.iter().map(|event| event.kv.as_ref().unwrap().mod_revision));
    }
    // There were no other writes, so the events must have all revisions in order.
    assert_eq!(revisions, (first..=last).collect::<Vec<_>>());
    assert!(revisions.len() > puts);
    // Past events can still be watched.
    let mut past = writer.watch("w", first + 10).await;
    assert!(past.events(1).await[0].ends_with(&format!("@{}", first + 10)));
}

#[tokio::test]
async fn leader_without_majority_fails_requests_soon() {
    let mut cluster = Cluster::up(3).await;
    let (leader, follower) = leader_and_follower(&cluster).await;
    let mut client = cluster.client(leader);
    client.put("a", "1").await.unwrap();
    for slot in cluster.slots().into_iter().filter(|slot| *slot != leader) {
        cluster.kill(slot);
    }
    client.wait_until_leaderless("a").await;
    cluster.start(follower).await;
    client.retry_put("b", "1").await;
}

#[tokio::test]
async fn follower_without_majority_fails_requests_soon() {
    let mut cluster = Cluster::up(3).await;
    let (_, follower) = leader_and_follower(&cluster).await;
    let mut client = cluster.client(follower);
    client.put("a", "1").await.unwrap();
    for slot in cluster.slots().into_iter().filter(|slot| *slot != follower) {
        cluster.kill(slot);
    }
    client.wait_until_leaderless("a").await;
}

/// The host of a crashed leader refuses connections to its port, so the other voters need not wait
/// for the election timeout.
#[tokio::test]
async fn dead_leader_is_replaced_at_once() {
    let mut cluster = Cluster::up_with_election_timeout(3, ELECTION_TIMEOUT).await;
    for _ in 0..5 {
        let (leader, follower) = leader_and_follower(&cluster).await;
        for slot in cluster.slots() {
            cluster.client(slot).ready().await;
        }
        let mut client = cluster.client(follower);
        let start = Instant::now();
        cluster.kill(leader);
        while client.put("a", "1").await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        if start.elapsed() < ELECTION_TIMEOUT {
            return;
        }
        // On a busy machine, the election timeout may have passed first.
        cluster.start(leader).await;
    }
    panic!("no new leader before the election timeout");
}
