//! Tests in which the free disk space is faked, so that the disk of one voter or of a majority is
//! full.

use super::{MIB, alarms, assert_no_space, put_until_accepted};
use crate::common::{Client, Cluster, TEST_TIMEOUT};
use mesoform_etcd::pb::{CompactionRequest, LeaseGrantRequest};
use mesoform_quorum::{FreeSpace, Tuning};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code, Status};

/// Three voters and a client for each. The test sets how many bytes are free on each voter's disk.
struct Disks {
    free: Arc<[AtomicU64; 3]>,
    cluster: Cluster,
    clients: Vec<Client>,
    ids: Vec<u64>,
}

impl Disks {
    async fn start_voters() -> Self {
        let free = Arc::new([(); 3].map(|()| AtomicU64::new(1000 * MIB)));
        let shared = free.clone();
        let free_bytes = move |folder: &Path| {
            let is_slot =
                |slot: &usize| folder.iter().any(|part| part == format!("h{}", slot + 1).as_str());
            let slot = (0..3).find(is_slot).unwrap();
            shared[slot].load(Ordering::Relaxed)
        };
        let free_space = FreeSpace::from_fn(1000 * MIB, free_bytes);
        let mut cluster = Cluster::tuned(3, Tuning { free_space, ..Tuning::default() }).await;
        for slot in cluster.slots() {
            cluster.start(slot).await;
        }
        let mut clients: Vec<Client> =
            cluster.slots().into_iter().map(|slot| cluster.client(slot)).collect();
        let mut ids = Vec::new();
        for client in &mut clients {
            client.ready().await;
            client.retry_put("before", "1").await;
            ids.push(client.status().await.header.unwrap().member_id);
        }
        Self { free, cluster, clients, ids }
    }

    fn set_free_space(&self, index: usize, free: u64) {
        self.free[index].store(free, Ordering::Relaxed);
    }
}

/// Waits until exactly these members have an alarm, according to the member of `client`.
async fn expect_alarms(client: &mut Client, expected: &[u64]) {
    let start = Instant::now();
    loop {
        let found = alarms(client).await;
        if found == expected {
            return;
        }
        assert!(start.elapsed() < TEST_TIMEOUT, "{found:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Waits until the status of a voter reports exactly these errors.
async fn expect_errors(client: &mut Client, expected: &[String]) {
    let start = Instant::now();
    loop {
        let found = client.status().await.errors;
        if found == expected {
            return;
        }
        assert!(start.elapsed() < TEST_TIMEOUT, "{found:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Repeats a put until it is refused for lack of disk space. Earlier puts may fail for other
/// reasons: replication to a full voter may be paused, or a full leader may transfer the
/// leadership.
async fn put_until_no_space(client: &mut Client) -> Status {
    let start = Instant::now();
    loop {
        match client.put("again", "v").await {
            Err(refused) if refused.code() == Code::ResourceExhausted => return refused,
            put => assert!(start.elapsed() < TEST_TIMEOUT, "{put:?}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn majority_continues_without_a_full_voter() {
    let mut disks = Disks::start_voters().await;
    // First a follower's disk is full, then the leader's.
    let leader = usize::from(disks.cluster.leader_seen_by(1).await) - 1;
    for full in [(leader + 1) % 3, leader] {
        let other = (full + 1) % 3;
        let alarm = format!("memberID:{} alarm:NOSPACE ", disks.ids[full]);
        disks.set_free_space(full, 10 * MIB);
        expect_errors(&mut disks.clients[full], &["etcdserver: no leader".to_owned(), alarm]).await;
        expect_alarms(&mut disks.clients[full], &[disks.ids[full]]).await;
        for _ in 0..20 {
            disks.clients[other].retry_put("goes on", "v").await;
        }
        expect_errors(&mut disks.clients[other], &[]).await;
        expect_alarms(&mut disks.clients[other], &[]).await;
        assert_ne!(disks.clients[other].status().await.leader, disks.ids[full]);
        // Replication to the full voter is paused, so it answers as if it had no leader. It still
        // serves stale reads.
        let refused = disks.clients[full].put("x", "v").await.unwrap_err();
        assert_eq!(
            (refused.code(), refused.message()),
            (Code::Unavailable, "etcdserver: no leader")
        );
        assert_eq!(disks.clients[full].get("before").await.unwrap_err().code(), Code::Unavailable);
        let stale = disks.clients[full].get_stale("before").await.unwrap();
        assert_eq!(stale.as_deref(), Some("1"));

        disks.set_free_space(full, 1000 * MIB);
        expect_errors(&mut disks.clients[full], &[]).await;
        disks.clients[full].retry_put("again", "v").await;
        assert_eq!(disks.clients[full].get("goes on").await.unwrap().as_deref(), Some("v"));
    }
}

#[tokio::test]
async fn writes_are_refused_until_a_majority_has_space() {
    let disks = &mut Disks::start_voters().await;
    assert!(alarms(&mut disks.clients[0]).await.is_empty());
    let mut full = vec![disks.ids[1], disks.ids[2]];
    full.sort_unstable();
    // Less than the reserve, which is 64 MiB.
    (1..3).for_each(|index| disks.set_free_space(index, 60 * MIB));
    for client in &mut disks.clients {
        let refused = put_until_no_space(client).await;
        assert_no_space(&refused);
        expect_alarms(client, &full).await;
        let alarm = |id: &u64| format!("memberID:{id} alarm:NOSPACE ");
        expect_errors(client, &full.iter().map(alarm).collect::<Vec<_>>()).await;
        assert_no_space(&client.grant(60).await.unwrap_err());
        // Reads and deletions still work.
        assert_eq!(client.get("before").await.unwrap().as_deref(), Some("1"));
        client.delete("nothing").await.unwrap();
    }
    // Less than half of the reserve is left: only compactions are accepted.
    (1..3).for_each(|index| disks.set_free_space(index, 10 * MIB));
    let start = Instant::now();
    while disks.clients[0].delete("nothing").await.is_ok() {
        assert!(start.elapsed() < TEST_TIMEOUT, "deletions are still accepted");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    for client in &mut disks.clients {
        assert_no_space(&client.delete("before").await.unwrap_err());
        let revision = client.status().await.header.unwrap().revision;
        let compaction = CompactionRequest { revision, physical: true };
        // The first compaction succeeds, and the later ones fail because the revision is already
        // compacted.
        let done = client.kv.compact(compaction).await;
        assert!(done.is_ok() || done.unwrap_err().code() == Code::OutOfRange);
    }
    (1..3).for_each(|index| disks.set_free_space(index, 1000 * MIB));
    for client in &mut disks.clients {
        put_until_accepted(client).await;
        expect_alarms(client, &[]).await;
        expect_errors(client, &[]).await;
        assert_eq!(client.get("before").await.unwrap().as_deref(), Some("1"));
    }
    let grant = LeaseGrantRequest { ttl: 60, id: 0 };
    disks.clients[0].lease.lease_grant(grant).await.unwrap();
}
