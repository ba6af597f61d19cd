//! Restoring a quorum from a backup, or from the data of a single member.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

use crate::common::{self, Client, Cluster, TEST_TIMEOUT};
use mesoform_etcd::pb::{MemberPromoteRequest, SnapshotRequest};
use std::fs::File;
use std::io::{Seek, Write};
use std::time::Duration;

/// Whether to replace the data that a member has.
const OVERWRITE: bool = true;

/// Saves a backup like `etcdctl snapshot save`.
async fn save_backup(client: &mut Client) -> File {
    let mut file = tempfile::tempfile().unwrap();
    let mut stream = client.maintenance.snapshot(SnapshotRequest {}).await.unwrap().into_inner();
    while let Some(chunk) = stream.message().await.unwrap() {
        file.write_all(&chunk.blob).unwrap();
    }
    file
}

/// Promotes learners until there are `voters` voting members.
async fn promote_to(client: &mut Client, voters: usize) {
    let promotion = async {
        loop {
            let members = client.members().await;
            if members.iter().filter(|member| !member.is_learner).count() == voters {
                return;
            }
            for member in members.iter().filter(|member| member.is_learner) {
                // The quorum refuses to promote learners that are not in sync.
                let _ = client.cluster.member_promote(MemberPromoteRequest { id: member.id }).await;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, promotion).await.expect("learners are not promoted");
}

#[tokio::test]
async fn quorum_is_restored_from_a_backup() {
    let mut cluster = Cluster::up(3).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let lease = client.grant(600).await.unwrap();
    client.put("kept", "1").await.unwrap();
    client.put("kept", "2").await.unwrap();
    let with_lease = mesoform_etcd::pb::PutRequest {
        key: common::b("held"),
        value: common::b("x"),
        lease,
        ..Default::default()
    };
    let saved_at = client.put_with(with_lease).await.unwrap();
    let mut backup = save_backup(&mut client).await;
    let info = mesoform_quorum::check_backup(&mut backup).unwrap();
    assert_eq!((info.revision, info.cluster.as_str()), (saved_at, "test"));
    let lost = client.put("lost", "after the backup").await.unwrap();
    let old = client.status().await.header.unwrap();
    for slot in cluster.slots() {
        cluster.stop(slot).await;
        cluster.wipe(slot);
    }

    backup.rewind().unwrap();
    let earlier = mesoform_quorum::stage_backup(&cluster.settings(1), &mut backup).unwrap();
    backup.rewind().unwrap();
    let staged = mesoform_quorum::stage_backup(&cluster.settings(1), &mut backup).unwrap();
    assert!(staged.revision > earlier.revision, "two restores repeat no revision");
    assert_eq!(staged.leased_keys, ["held"]);
    mesoform_quorum::activate_staged_data(&cluster.settings(1), !OVERWRITE).unwrap();
    for slot in cluster.slots() {
        cluster.start(slot).await;
    }
    let mut client = cluster.client(1);
    client.ready().await;
    promote_to(&mut client, 3).await;
    let mut other = cluster.client(3);
    other.ready().await;
    assert_eq!(other.get("kept").await.unwrap().as_deref(), Some("2"));
    assert_eq!(other.get("lost").await.unwrap(), None);
    // The new quorum has another cluster id, and its revisions are higher than all revisions of the
    // old quorum.
    let new = other.status().await.header.unwrap();
    assert_eq!(new.cluster_id, staged.cluster_id);
    assert_ne!(new.cluster_id, old.cluster_id);
    let next = other.put("next", "1").await.unwrap();
    assert!(next > lost + 1_000_000, "{next} {lost}");
    // Old watches are cancelled, and old leases are gone.
    let mut watch = other.watch("kept", lost).await;
    let response = watch.next().await;
    assert!(response.canceled && response.compact_revision >= staged.revision, "{response:?}");
    assert_eq!(other.time_to_live(lease).await.unwrap(), -1);
    assert_eq!(other.get("held").await.unwrap(), None);
}

#[tokio::test]
async fn backups_of_the_releases_are_restored() {
    restore_fixture("c2e32be", (19, "local"), "exec sleep 600").await;
    restore_fixture("6e12f08e", (26, "test"), "example/webapp:v1").await;
    restore_fixture("90fa4a5d", (56, "hosts"), "readinessChecks").await;
}

/// `origin` is the revision and the cluster of the backup; `in_app` is a part of an app's record.
async fn restore_fixture(commit: &str, origin: (i64, &str), in_app: &str) {
    let path = format!("{}/tests/fixtures/{commit}.backup", env!("CARGO_MANIFEST_DIR"));
    let mut backup = File::open(path).unwrap();
    let info = mesoform_quorum::check_backup(&mut backup).unwrap();
    assert_eq!((info.format, (info.revision, info.cluster.as_str())), (3, origin));

    let mut cluster = Cluster::new(1).await;
    backup.rewind().unwrap();
    mesoform_quorum::stage_backup(&cluster.settings(1), &mut backup).unwrap();
    mesoform_quorum::activate_staged_data(&cluster.settings(1), !OVERWRITE).unwrap();
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.get("story/a").await.unwrap().as_deref(), Some("second"));
    let app = client.get("/mesoform/scheduler/apps/shop/web").await.unwrap().unwrap();
    assert!(app.contains(in_app), "{app}");
}

#[tokio::test]
async fn one_of_three_voters_starts_a_new_quorum() {
    let mut cluster = Cluster::up(3).await;
    let mut client = cluster.client(2);
    client.ready().await;
    for n in 0..50 {
        client.retry_put(&format!("k{n}"), "v").await;
    }
    cluster.client(1).ready().await;
    for slot in cluster.slots() {
        cluster.kill(slot);
    }
    let settings = cluster.settings(2);
    let staged = async {
        loop {
            match mesoform_quorum::stage_own_data(&settings) {
                Ok(_) => return,
                // The killed member may still hold the lock on its data.
                Err(error) => eprintln!("{error}"),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, staged).await.expect("the data cannot be staged");
    let error =
        mesoform_quorum::activate_staged_data(&settings, !OVERWRITE).unwrap_err().to_string();
    assert!(error.contains("--overwrite"), "{error}");
    mesoform_quorum::activate_staged_data(&settings, OVERWRITE).unwrap().unwrap();
    cluster.start(2).await;
    let mut client = cluster.client(2);
    client.ready().await;
    assert_eq!(client.members().await.len(), 1);
    assert_eq!(client.count().await.unwrap(), 50);
    // The other members join with empty data.
    for slot in [1, 3] {
        mesoform_quorum::set_data_aside(&cluster.settings(slot)).unwrap().unwrap();
        cluster.start(slot).await;
    }
    promote_to(&mut client, 3).await;
    cluster.kill(2);
    let mut client = cluster.client(1);
    client.retry_put("after", "1").await;
    assert_eq!(client.count().await.unwrap(), 51);
}
