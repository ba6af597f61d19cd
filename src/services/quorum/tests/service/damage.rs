//! Damaged, missing or wrong data files are detected at the start.

// Only tests use this code.
#![allow(clippy::unwrap_used, clippy::expect_used)]

use crate::common::{self, Cluster};
use mesoform_quorum::{QuorumError, Tuning};
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// A stopped single member with some data.
struct StoppedMember(Cluster);

impl StoppedMember {
    async fn new() -> Self {
        let tuning = Tuning { entries_to_snapshot: 20, entries_to_keep: 5, ..Tuning::default() };
        let mut cluster = Cluster::tuned(1, tuning).await;
        cluster.start(1).await;
        let mut client = cluster.client(1);
        client.ready().await;
        for n in 0..60 {
            client.put(&format!("k{}", n % 7), &"v".repeat(500)).await.unwrap();
        }
        Self(cluster).stop().await
    }

    async fn stop(mut self) -> Self {
        self.0.stop(1).await;
        self.wait_until_closed().await;
        self
    }

    /// Waits until the databases are closed, by asking for the file locks that redb holds while
    /// they are open. A separate thread closes the databases after the member has stopped.
    async fn wait_until_closed(&self) {
        for name in ["log.redb", "state.redb"] {
            let Ok(file) = fs::File::open(self.file(name)) else { continue };
            while is_locked(&file) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
    }

    fn dir(&self) -> PathBuf {
        self.0.settings(1).data_dir
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    /// The error with which the member refuses to start.
    async fn start_error(&self) -> QuorumError {
        let port = || TcpListener::bind("127.0.0.1:0");
        let (peer, client) = (port().await.unwrap(), port().await.unwrap());
        let (settings, shutdown) = (self.0.settings(1), CancellationToken::new());
        let run = mesoform_quorum::serve(settings, Tuning::default(), peer, client, shutdown);
        let result = tokio::time::timeout(common::TEST_TIMEOUT, run).await;
        self.wait_until_closed().await;
        result.expect("the member should have refused to start").expect_err("expected an error")
    }

    async fn expect_start(mut self) -> Self {
        self.0.start(1).await;
        let mut client = self.0.client(1);
        client.ready().await;
        assert_eq!(client.count().await.unwrap(), 7);
        self.stop().await
    }
}

/// Whether any part of the file has a lock.
fn is_locked(file: &fs::File) -> bool {
    let mut lock = libc::flock {
        l_type: libc::F_WRLCK as _,
        l_whence: libc::SEEK_SET as _,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    fcntl(file, FcntlArg::F_OFD_GETLK(&mut lock)).unwrap();
    i32::from(lock.l_type) != libc::F_UNLCK
}

/// Changes a file, and returns its previous content.
fn edit_file(path: &Path, change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let before = fs::read(path).unwrap();
    let mut bytes = before.clone();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
    before
}

#[tokio::test]
async fn damaged_files_are_refused() {
    let voter = StoppedMember::new().await.expect_start().await;
    for name in ["log.redb", "state.redb"] {
        let path = voter.file(name);
        // Damage the file's header, where every change is detected.
        let good = edit_file(&path, |bytes| bytes[64..320].iter_mut().for_each(|byte| *byte ^= 4));
        let error = voter.start_error().await;
        assert!(matches!(error, QuorumError::Database { .. }), "{error}");
        assert!(error.to_string().contains(name), "{error}");
        fs::write(&path, &good[..good.len() / 2]).unwrap();
        let error = voter.start_error().await;
        assert!(matches!(error, QuorumError::Database { .. }), "{error}");
        fs::write(&path, "not a database").unwrap();
        let error = voter.start_error().await;
        assert!(matches!(error, QuorumError::Database { .. }), "{error}");
        fs::write(&path, good).unwrap();
    }
    voter.expect_start().await;
}

#[tokio::test]
async fn changed_member_record_is_detected() {
    let voter = StoppedMember::new().await;
    let path = voter.file("voter.json");
    let length = fs::read(&path).unwrap().len();
    let mut undetected = 0;
    for position in 0..length {
        // The highest bit is never changed, so the text remains ASCII.
        let good = edit_file(&path, |bytes| bytes[position] ^= 1 << (position % 7));
        let text = fs::read_to_string(&path).unwrap();
        // A record without a checksum is accepted, since the oldest versions wrote none. So a
        // flipped bit in the key `checksum` is not detected.
        if text.contains("\"checksum\":") {
            let error = voter.start_error().await;
            let message = error.to_string();
            // A voter that stops early still records format 1, which one bit turns into 0.
            let is_expected_error = matches!(
                error,
                QuorumError::DataDir { .. }
                    | QuorumError::OtherCluster { .. }
                    | QuorumError::NewerFormat { .. }
                    | QuorumError::OlderFormat { found: 0, .. }
            );
            assert!(is_expected_error, "byte {position}: {message}");
        } else {
            undetected += 1;
        }
        fs::write(&path, good).unwrap();
    }
    assert!(undetected < 12, "{undetected}");
    voter.expect_start().await;
}

#[tokio::test]
async fn missing_file_is_reported() {
    let voter = StoppedMember::new().await;
    for name in ["voter.json", "log.redb", "state.redb"] {
        let aside_path = voter.dir().with_extension("aside");
        fs::rename(voter.file(name), &aside_path).unwrap();
        let error = voter.start_error().await;
        assert!(
            matches!(&error, QuorumError::MissingFile { path } if path.ends_with(name)),
            "{error}"
        );
        assert!(!voter.file(name).exists(), "{name} was created");
        fs::rename(&aside_path, voter.file(name)).unwrap();
    }
    voter.expect_start().await;
}

#[tokio::test]
async fn files_of_another_voter_are_refused() {
    let voter = StoppedMember::new().await;
    let other = StoppedMember::new().await;
    for name in ["log.redb", "state.redb"] {
        let own = fs::read(voter.file(name)).unwrap();
        fs::copy(other.file(name), voter.file(name)).unwrap();
        let error = voter.start_error().await;
        assert!(matches!(error, QuorumError::OtherOwner { .. }), "{error}");
        fs::write(voter.file(name), own).unwrap();
    }
    voter.expect_start().await;
}

#[tokio::test]
async fn state_older_than_log_is_refused() {
    let mut voter = StoppedMember::new().await;
    let old = fs::read(voter.file("state.redb")).unwrap();
    voter.0.start(1).await;
    let mut client = voter.0.client(1);
    client.ready().await;
    for n in 0..100 {
        client.put(&format!("k{}", n % 7), "new").await.unwrap();
    }
    let voter = voter.stop().await;
    let new = fs::read(voter.file("state.redb")).unwrap();
    fs::write(voter.file("state.redb"), old).unwrap();
    let error = voter.start_error().await;
    assert!(
        matches!(&error, QuorumError::Gap { path, .. } if path.ends_with("log.redb")),
        "{error}"
    );
    fs::write(voter.file("state.redb"), new).unwrap();
    voter.expect_start().await;
}
