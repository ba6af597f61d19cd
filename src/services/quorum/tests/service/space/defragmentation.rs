//! Defragmentation returns the space of deleted keys to the disk.

use super::{MIB, delete_and_compact, put_until_accepted};
use crate::common::{Client, Cluster, TEST_TIMEOUT};
use mesoform_etcd::pb::{DefragmentRequest, StatusResponse};
use mesoform_quorum::{FreeSpace, Tuning};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

async fn put_until_refused(client: &mut Client) {
    let start = Instant::now();
    while client.put("again", "v").await.is_ok() {
        assert!(start.elapsed() < TEST_TIMEOUT, "writes are still accepted");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Waits until the voter's status shows that its file is mostly free. This can take a moment, since
/// the voter does not measure its free pages for each request.
async fn wait_until_mostly_free(client: &mut Client) -> StatusResponse {
    let start = Instant::now();
    loop {
        let full = client.status().await;
        if full.db_size_in_use < full.db_size / 4 {
            return full;
        }
        assert!(start.elapsed() < TEST_TIMEOUT, "{full:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn defragmentation_frees_deleted_space() {
    let mut cluster = Cluster::new(1).await;
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    client.retry_put("stays", "1").await;
    for key in 0..80 {
        client.retry_put(&format!("k{key}"), &"v".repeat(256 * 1024)).await;
    }
    delete_and_compact(&mut client, "k").await;
    let full = wait_until_mostly_free(&mut client).await;
    client.maintenance.defragment(DefragmentRequest {}).await.unwrap();
    let status = client.status().await;
    assert!(status.db_size < full.db_size / 4, "{full:?} {status:?}");
    assert!(status.db_size_in_use <= status.db_size, "{status:?}");
    assert_eq!(client.get("stays").await.unwrap().as_deref(), Some("1"));
    client.retry_put("after", "2").await;
    cluster.kill(1);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.count().await.unwrap(), 2);
    cluster.stop(1).await;
}

#[tokio::test]
async fn member_with_full_disk_defragments_itself() {
    let free = Arc::new(AtomicU64::new(1000 * MIB));
    let shared = free.clone();
    let free_space = FreeSpace::of_small_disk(move |_| shared.load(Ordering::Relaxed));
    let mut cluster = Cluster::tuned(1, Tuning { free_space, ..Tuning::default() }).await;
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    for key in 0..160 {
        client.retry_put(&format!("k{key}"), &"v".repeat(256 * 1024)).await;
    }
    delete_and_compact(&mut client, "k").await;
    let full = wait_until_mostly_free(&mut client).await;
    // The reserve is 16 MiB here. Reusable pages of the file count as space, too, but at most as many bytes as are free
    // on the disk: 7 + 7 MiB are not enough for writes.
    free.store(7 * MIB, Ordering::Relaxed);
    put_until_refused(&mut client).await;
    let start = Instant::now();
    while client.status().await.db_size > full.db_size / 4 {
        assert!(start.elapsed() < TEST_TIMEOUT, "{full:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    free.store(1000 * MIB, Ordering::Relaxed);
    put_until_accepted(&mut client).await;
    cluster.stop(1).await;
}
