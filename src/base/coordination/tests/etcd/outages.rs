use crate::support::{Etcd, MINUTE, SECOND, become_leader, put, value_of, with_timeout};
use mesoform_coordination::{CoordinationError, Leadership, Op, Position, WatchEvent, WriteError};
use mesoform_identity::Role;
use std::time::Instant;
use tokio_stream::StreamExt;

#[tokio::test]
#[ignore = "needs etcd"]
async fn leader_that_cannot_reach_the_store_steps_down_before_its_lease_expires() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "one", 30 * SECOND).await;
    let paused_at = Instant::now();
    etcd.pause(0);
    let unknown = leader.write(vec![Op::put("/k", "1")]).await;
    assert!(matches!(unknown, Err(WriteError::Unknown { .. })), "{unknown:?}");
    with_timeout(leader.lost().cancelled()).await;
    assert!(paused_at.elapsed() < 30 * SECOND, "the leader steps down before its lease expires");
    let deposed = leader.write(vec![Op::put("/k", "2")]).await;
    assert!(matches!(deposed, Err(WriteError::Deposed)), "{deposed:?}");
    let error = client.check_consensus().await.unwrap_err();
    assert!(matches!(error, CoordinationError::Unavailable { .. }), "{error}");
    etcd.resume(0);
    with_timeout(async { while client.check_consensus().await.is_err() {} }).await;
    become_leader(&client, "master", "two", 30 * SECOND).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn write_with_unknown_outcome_cannot_overwrite_a_later_write() {
    let Some(etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "one", MINUTE).await;
    etcd.pause(0);
    let unknown = leader.write(vec![Op::put("/k", "1")]).await;
    assert!(matches!(unknown, Err(WriteError::Unknown { .. })), "{unknown:?}");
    // The leader sends no other write until the result of the first one is known.
    let refused = leader.write(vec![Op::put("/k", "2")]).await;
    assert!(matches!(refused, Err(WriteError::Unavailable { .. })), "{refused:?}");
    etcd.resume(0);
    with_timeout(async { while leader.write(vec![Op::put("/k", "3")]).await.is_err() {} }).await;
    for _ in 0..20 {
        assert_eq!(value_of(&client, "/k").await.unwrap().as_deref(), Some("3"));
    }
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn unsent_write_is_known_to_have_failed() {
    let Some(mut etcd) = Etcd::start(1).await else { return };
    let leader = become_leader(&etcd.client(Role::Master), "master", "one", MINUTE).await;
    etcd.kill(0);
    // The first write may still use the old connection. Then its result is unknown.
    let write = || leader.write(vec![Op::put("/k", "1")]);
    let unavailable = async {
        loop {
            match write().await {
                Err(WriteError::Unavailable { cause }) => return cause,
                Err(WriteError::Unknown { .. }) => {}
                other => panic!("{other:?}"),
            }
        }
    };
    let cause = with_timeout(unavailable).await;
    assert!(cause.contains("refused"), "{cause}");
    etcd.restart(0).await;
    with_timeout(async { while write().await.is_err() {} }).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn client_switches_from_a_hanging_voter_to_another_one() {
    let Some(etcd) = Etcd::start(3).await else { return };
    let client = etcd.client(Role::Master);
    for index in 0..3 {
        with_timeout(async { while client.check_consensus().await.is_err() {} }).await;
        etcd.pause(index);
        let start = Instant::now();
        with_timeout(async { while client.check_consensus().await.is_err() {} }).await;
        println!("voter {index} frozen: read again after {:?}", start.elapsed());
        etcd.resume(index);
    }
}

/// A client writes increasing numbers while each member is killed once. A watcher must receive all numbers.
#[tokio::test]
#[ignore = "needs etcd"]
async fn a_watch_misses_nothing_while_voters_die() {
    let Some(mut etcd) = Etcd::start(3).await else { return };
    let (writer, reader) = (etcd.client(Role::Master), etcd.client(Role::Agent));
    let leader = become_leader(&writer, "master", "one", 2 * MINUTE).await;
    let revision = put(&leader, "/count", "start").await;
    let from = Position { quorum_id: leader.quorum_id(), revision }.next();
    let mut watch = reader.watch("/count", from);
    let (count, mut count_receiver) = tokio::sync::watch::channel(0);
    let writing = tokio::spawn(write_numbers(leader, count));
    for index in 0..3 {
        etcd.kill(index);
        wait_for_more_writes(&mut count_receiver).await;
        etcd.restart(index).await;
        wait_for_more_writes(&mut count_receiver).await;
    }
    drop(count_receiver);
    let written = with_timeout(writing).await.unwrap();
    let last = written.last().unwrap().0;
    let mut received = Vec::new();
    while received.last().is_none_or(|(revision, _)| *revision < last) {
        match with_timeout(watch.next()).await.unwrap() {
            WatchEvent::Put(entry) => {
                received.push((entry.mod_revision, String::from_utf8(entry.value).unwrap()));
            }
            other => panic!("{other:?}"),
        }
    }
    assert!(received.is_sorted_by(|a, b| a.0 < b.0), "in order, none twice");
    let missed: Vec<_> = written.iter().filter(|one| !received.contains(one)).collect();
    assert!(missed.is_empty(), "{missed:?}");
    println!("{} numbers written, {} received", written.len(), received.len());
}

/// Waits until 30 more numbers were written.
async fn wait_for_more_writes(count_receiver: &mut tokio::sync::watch::Receiver<u32>) {
    let goal = *count_receiver.borrow() + 30;
    with_timeout(count_receiver.wait_for(|count| *count >= goal)).await.unwrap();
}

/// Writes increasing numbers until the receiver of `count` is dropped. Returns the acknowledged numbers with their
/// revisions.
async fn write_numbers(
    leader: Leadership,
    count: tokio::sync::watch::Sender<u32>,
) -> Vec<(i64, String)> {
    let mut written = Vec::new();
    for n in 1.. {
        if count.is_closed() {
            break;
        }
        match leader.write(vec![Op::put("/count", n.to_string())]).await {
            Ok(revision) => {
                written.push((revision, n.to_string()));
                count.send_modify(|count| *count += 1);
            }
            Err(WriteError::Unknown { .. } | WriteError::Unavailable { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }
    written
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn a_leader_survives_the_loss_of_a_voter() {
    let Some(mut etcd) = Etcd::start(3).await else { return };
    let client = etcd.client(Role::Master);
    let leader = become_leader(&client, "master", "one", 2 * MINUTE).await;
    for index in 0..3 {
        etcd.kill(index);
        let write = async {
            while let Err(error) = leader.write(vec![Op::put("/k", index.to_string())]).await {
                assert!(!matches!(error, WriteError::Deposed), "{error}");
            }
        };
        with_timeout(write).await;
        assert_eq!(value_of(&client, "/k").await.unwrap(), Some(index.to_string()));
        etcd.restart(index).await;
    }
    assert!(leader.is_current());
}

/// etcd restores keys and leases, so only its new cluster id shows that the data was replaced.
#[tokio::test]
#[ignore = "needs etcd"]
async fn a_leadership_ends_when_the_store_is_restored() {
    let Some(mut etcd) = Etcd::start(1).await else { return };
    let client = etcd.client(Role::Master);
    let before = become_leader(&client, "master", "one", 10 * MINUTE).await;
    etcd.restore_from_snapshot().await;
    with_timeout(before.lost().cancelled()).await;
    let after = become_leader(&client, "master", "two", MINUTE).await;
    assert_ne!(after.quorum_id(), before.quorum_id());
}
