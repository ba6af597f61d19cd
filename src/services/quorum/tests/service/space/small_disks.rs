//! Voters on small file systems.

use super::{MIB, alarms, assert_no_space, delete_and_compact, put_until_accepted};
use crate::common::{Client, Cluster, TEST_TIMEOUT};
use mesoform_quorum::{FreeSpace, QuorumError, Tuning};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// A small file system, which is unmounted on drop.
struct SmallFileSystem(PathBuf);

impl SmallFileSystem {
    /// Returns `None` without root, since only root may mount.
    fn mount_small(folder: &Path) -> Option<Self> {
        Self::mount_with_options(folder, "size=96m,mode=700")
    }

    fn mount_with_options(folder: &Path, options: &str) -> Option<Self> {
        mesoform_skip::needs("root");
        if !nix::unistd::geteuid().is_root() {
            mesoform_skip::skip("only root can mount a small file system");
            return None;
        }
        fs::create_dir_all(folder).unwrap();
        let kind = Some("tmpfs");
        mount(kind, folder, kind, MsFlags::empty(), Some(options)).unwrap();
        Some(Self(folder.to_owned()))
    }

    fn resize(&self, options: &str) {
        let kind = Some("tmpfs");
        mount(kind, &self.0, kind, MsFlags::MS_REMOUNT, Some(options)).unwrap();
    }

    fn free(&self) -> u64 {
        let stat = nix::sys::statvfs::statvfs(&self.0).unwrap();
        stat.blocks_available() * stat.fragment_size()
    }

    fn fill(&self, bytes: u64) -> PathBuf {
        // Before its first start, a voter accepts only hidden files in its data folder.
        let filler = self.0.join(".filler");
        fs::write(&filler, vec![7; usize::try_from(bytes).unwrap()]).unwrap();
        filler
    }
}

impl Drop for SmallFileSystem {
    fn drop(&mut self) {
        umount2(&self.0, MntFlags::MNT_DETACH).unwrap();
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn full_disk_refuses_writes_and_recovers() {
    let mut cluster = Cluster::new(1).await;
    let Some(disk) = SmallFileSystem::mount_small(&cluster.settings(1).data_dir) else { return };
    let filler = disk.fill(40 * MIB);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let accepted_puts = fill(&mut client, "k").await;
    assert!(accepted_puts > 5, "{accepted_puts}");
    assert_eq!(client.count().await.unwrap(), accepted_puts);
    let id = client.status().await.header.unwrap().member_id;
    assert_eq!(alarms(&mut client).await, [id]);
    fs::remove_file(filler).unwrap();
    put_until_accepted(&mut client).await;
    // There is still enough space for a restart.
    cluster.kill(1);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.count().await.unwrap(), accepted_puts + 1);
    cluster.stop(1).await;
}

/// Puts values of 256 KiB until one is refused. Returns how many were accepted.
async fn fill(client: &mut Client, prefix: &str) -> i64 {
    let value = "v".repeat(256 * 1024);
    let mut accepted_puts = 0;
    loop {
        match client.put(&format!("{prefix}{accepted_puts}"), &value).await {
            Ok(_) => accepted_puts += 1,
            Err(refused) => {
                assert_no_space(&refused);
                return accepted_puts;
            }
        }
        assert!(accepted_puts < 1000);
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn compaction_frees_space_without_a_restart() {
    let mut cluster = Cluster::new(1).await;
    let Some(_disk) = SmallFileSystem::mount_small(&cluster.settings(1).data_dir) else { return };
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let accepted_puts = fill(&mut client, "k").await;
    assert!(accepted_puts > 5, "{accepted_puts}");
    delete_and_compact(&mut client, "k").await;
    put_until_accepted(&mut client).await;
    assert!(alarms(&mut client).await.is_empty());
    // Writes succeed again, and a restart finds all of them.
    let accepted_puts = fill(&mut client, "again").await;
    cluster.kill(1);
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    assert_eq!(client.count().await.unwrap(), accepted_puts + 1);
    cluster.stop(1).await;
}

#[tokio::test]
#[ignore = "needs root"]
async fn voter_gets_snapshot_once_it_has_disk_space() {
    // Keep few entries, so that the third voter needs a snapshot.
    let tuning = Tuning { entries_to_snapshot: 40, entries_to_keep: 5, ..Tuning::default() };
    let mut cluster = Cluster::tuned(3, tuning).await;
    let data_dir = cluster.settings(3).data_dir;
    let Some(disk) = SmallFileSystem::mount_with_options(&data_dir, "size=40m,mode=700") else {
        return;
    };
    for slot in cluster.slots() {
        cluster.start(slot).await;
    }
    cluster.client(3).ready().await;
    cluster.stop(3).await;
    let mut client = cluster.client(1);
    client.ready().await;
    let value = "v".repeat(256 * 1024);
    for key in 0..150 {
        client.retry_put(&format!("k{key}"), &value).await;
    }
    cluster.start(3).await;
    let mut third = cluster.client(3);
    // The third voter has no space for the snapshot. It must keep running without the snapshot.
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(5) {
        let stale = third.get_stale("k149").await;
        assert_ne!(stale.unwrap_or_default().as_deref(), Some(value.as_str()));
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    // About 8 MiB, half of the reserve, stay free while data are received.
    assert!(disk.free() > 6 * MIB, "{} are left", disk.free());
    disk.resize("size=400m");
    let start = Instant::now();
    while third.get_stale("k149").await.unwrap_or_default().as_deref() != Some(value.as_str()) {
        assert!(start.elapsed() < TEST_TIMEOUT * 4, "the member does not get the state");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    third.retry_put("again", "v").await;
    cluster.stop(3).await;
}

#[tokio::test]
#[ignore = "needs root"]
async fn full_disk_ends_the_process_without_data_loss() {
    // The fake probe reports free space, so that the voter writes until the disk is really full.
    let free_space = FreeSpace::from_fn(u64::MAX, |_| u64::MAX);
    let tuning = Tuning { free_space, ..Tuning::default() };
    let mut cluster = Cluster::new(1).await;
    let settings = cluster.settings(1);
    let Some(disk) = SmallFileSystem::mount_small(&settings.data_dir) else { return };
    let port = || TcpListener::bind("127.0.0.1:0");
    let (peer_port, client_port) = (port().await.unwrap(), port().await.unwrap());
    let address = client_port.local_addr().unwrap().to_string();
    let mut client = Client::connect(&cluster.operator_keys(), &address);
    let shutdown = CancellationToken::new();
    let run = mesoform_quorum::serve(settings, tuning, peer_port, client_port, shutdown);
    let server_task = tokio::spawn(run);
    client.ready().await;
    let filler = disk.fill(80 * MIB);
    let mut accepted_puts = 0;
    let value = "v".repeat(256 * 1024);
    while client.put(&format!("k{accepted_puts}"), &value).await.is_ok() {
        accepted_puts += 1;
        assert!(accepted_puts < 1000);
    }
    let result = tokio::time::timeout(TEST_TIMEOUT, server_task).await.unwrap().unwrap();
    let error = result.unwrap_err();
    assert!(matches!(error, QuorumError::Raft { .. }), "{error}");
    assert!(error.to_string().contains("No space left on device"), "{error}");
    fs::remove_file(filler).unwrap();
    cluster.start(1).await;
    let mut client = cluster.client(1);
    client.ready().await;
    // The last, unacknowledged write may or may not have been stored.
    let found = client.count().await.unwrap();
    assert!((accepted_puts..=accepted_puts + 1).contains(&found), "{found} of {accepted_puts}");
    cluster.stop(1).await;
}
