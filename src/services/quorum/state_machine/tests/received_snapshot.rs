//! A received snapshot must not fill the disk.

use super::*;
use std::sync::atomic::{AtomicU64, Ordering};

const MIB: u64 = 1024 * 1024;

/// Receives chunks of 256 KiB. Returns the number of accepted chunks, and the error for the first
/// refused chunk. If all are accepted, the text is the error of the space check for the
/// installation, or `complete`.
async fn receive(
    machine: &mut StateMachine,
    chunks: usize,
    after_each: impl Fn(),
) -> (usize, String) {
    let mut received = machine.begin_receiving_snapshot().await.unwrap();
    let chunk = Bytes::from(vec![7; 256 * 1024]);
    for accepted in 0..chunks {
        if let Err(error) = received.receive(&chunk) {
            return (accepted, error.to_string());
        }
        after_each();
    }
    (chunks, received.check_space().map_or_else(|e| e.to_string(), |()| "complete".to_owned()))
}

#[tokio::test]
async fn snapshot_is_refused_when_the_disk_fills_up() {
    let dir = tempfile::tempdir().unwrap();
    let free = Arc::new(AtomicU64::new(20 * MIB));
    let free_space = free.clone();
    let (mut machine, _) =
        machine_with(dir.path(), headroom(move || free_space.load(Ordering::Relaxed)));
    let shrinks = || {
        free.fetch_sub(256 * 1024, Ordering::Relaxed);
    };
    let (accepted, cause) = receive(&mut machine, 1000, shrinks).await;
    // 12 MiB are available. The free space is measured after each MiB.
    assert!((45..=52).contains(&accepted), "{accepted} chunks");
    assert!(cause.starts_with("not enough disk space for 1 MiB: "), "{cause}");
    assert!(cause.ends_with("of which 8 MiB are reserved; free some space in /data"), "{cause}");
    // The data was received into an unnamed file, which is gone.
    let names = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(names.collect::<Vec<_>>(), ["state.redb"]);
}

#[tokio::test]
async fn snapshot_is_refused_without_disk_space_to_install_it() {
    let dir = tempfile::tempdir().unwrap();
    let (mut machine, _) = machine_with(dir.path(), headroom(|| 16 * MIB));
    // 8 MiB are available. An installation needs twice the size of the snapshot: 8 MiB for the
    // first snapshot, and 10 MiB for the second.
    assert_eq!(receive(&mut machine, 16, || ()).await, (16, "complete".to_owned()));
    let (accepted, cause) = receive(&mut machine, 20, || ()).await;
    assert_eq!(accepted, 20);
    assert!(cause.starts_with("not enough disk space for 10 MiB: "), "{cause}");
}
