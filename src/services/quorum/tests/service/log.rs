//! The size of the log file is limited.

// Only tests use this code.
#![allow(clippy::unwrap_used)]

use crate::common::Cluster;
use mesoform_quorum::Tuning;

const KIB: u64 = 1024;
const MIB: u64 = 1024 * KIB;

/// The size at which the log is purged.
const PURGE_THRESHOLD: u64 = 512 * KIB;
const VALUE_BYTES: u64 = 128 * KIB;
const VALUE_COUNT: u64 = 80;

/// The maximum size of the log file, also on a slow disk. No entries are added to a log of more
/// than twice [`PURGE_THRESHOLD`], except for the 4 entries that may be pending. An entry uses up
/// to twice its size, since redb rounds up to a power of two. redb also doubles the file when it is
/// full, and a new file already has 1 MiB.
const MAX_FILE_BYTES: u64 = 2 * 2 * (2 * PURGE_THRESHOLD + 4 * VALUE_BYTES) + MIB;

#[tokio::test]
async fn log_file_is_limited() {
    let tuning = Tuning {
        bytes_to_snapshot: PURGE_THRESHOLD,
        bytes_to_keep: VALUE_BYTES,
        ..Tuning::default()
    };
    let mut cluster = Cluster::tuned(1, tuning).await;
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let value = "v".repeat(VALUE_BYTES.try_into().unwrap());
    let log = cluster.settings(1).data_dir.join("log.redb");
    let mut largest = 0;
    for n in 0..VALUE_COUNT {
        // On a slow disk, puts may be refused at first.
        client.retry_put(&format!("k{}", n % 3), &value).await;
        largest = largest.max(std::fs::metadata(&log).unwrap().len());
    }
    let written_bytes = VALUE_COUNT * VALUE_BYTES;
    println!("{written_bytes} bytes were written, and the log's file had {largest} at most");
    assert!(
        largest <= MAX_FILE_BYTES,
        "{written_bytes} bytes were written, and the log's file has {largest}"
    );
    cluster.kill(1);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.count().await.unwrap(), 3);
    assert_eq!(client.get("k2").await.unwrap().map(|value| value.len()), Some(value.len()));
    cluster.stop(1).await;
}
