use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use mesoform_transport::{Artifact, Connection, Target, TransportError, UploadMode};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::kit::{current_user, run};
use crate::sshd_or_return;

/// A script that replaces the binary: it prints its arguments and copies its input. Random padding
/// makes it large enough to be sent in several chunks.
pub async fn fake_binary(dir: &Path) -> Artifact {
    let noise: String =
        (0..60_000_u32).map(|i| format!("#{:x}\n", i.wrapping_mul(2_654_435_761))).collect();
    let path = dir.join("fake");
    std::fs::write(&path, format!("#!/bin/sh\necho \"called $*\"\nexec cat\n{noise}")).unwrap();
    Artifact::load(&path).await.unwrap()
}

/// Opens a session, sends data and returns the output.
async fn run_session(
    connection: &Connection,
    versions: &Path,
    artifact: &Artifact,
    mode: UploadMode,
) -> Result<(String, u64), TransportError> {
    let sent = Mutex::new(0);
    let progress = |bytes: u64, total: u64| {
        assert!(bytes <= total);
        *sent.lock().unwrap() = bytes;
    };
    let versions = versions.to_str().unwrap();
    let session = connection.session_in(versions, "apply --session", artifact, mode, &progress);
    let mut channel = tokio::time::timeout(Duration::from_secs(120), session).await.unwrap()?;
    channel.write_all(b"the session's\0input").await.unwrap();
    channel.shutdown().await.unwrap();
    let mut text = String::new();
    channel.read_to_string(&mut text).await.unwrap();
    assert!(channel.end.wait().await.unwrap().success());
    let sent = *sent.lock().unwrap();
    Ok((text, sent))
}

const EXPECTED_OUTPUT: &str = "called apply --session\nthe session's\0input";

#[tokio::test]
#[ignore = "needs sshd"]
async fn missing_or_damaged_binary_is_uploaded() {
    let sshd = sshd_or_return!();
    for connection in [
        sshd.connect().await,
        Connection::open(&Target::local("here"), &Default::default()).await.unwrap(),
    ] {
        let dir = TempDir::new().unwrap();
        let (artifact, versions) =
            (fake_binary(dir.path()).await, dir.path().join("it's versions"));
        let missing =
            run_session(&connection, &versions, &artifact, UploadMode::Never).await.unwrap_err();
        assert!(matches!(missing, TransportError::BinaryMissing { .. }), "{missing}");
        let (text, sent) =
            run_session(&connection, &versions, &artifact, UploadMode::IfMissing).await.unwrap();
        assert_eq!(text, EXPECTED_OUTPUT);
        assert!(sent > 100_000, "{sent}");
        // The host has the binary, so nothing is uploaded.
        for mode in [UploadMode::IfMissing, UploadMode::Never] {
            assert_eq!(
                run_session(&connection, &versions, &artifact, mode).await.unwrap(),
                (EXPECTED_OUTPUT.to_owned(), 0)
            );
        }
        let path = versions.join(artifact.version()).join("mesoform");
        assert_eq!(std::fs::read(&path).unwrap(), std::fs::read(artifact.path()).unwrap());
        // A damaged binary is detected and uploaded again.
        std::fs::write(&path, "#!/bin/sh\necho wrong\n").unwrap();
        assert_eq!(
            run_session(&connection, &versions, &artifact, UploadMode::IfMissing).await.unwrap().0,
            EXPECTED_OUTPUT
        );
        assert_eq!(std::fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
    }
}

#[tokio::test]
async fn compressed_binary_is_cached() {
    let dir = TempDir::new().unwrap();
    let (cache, versions) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let local_connection =
        Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    let artifact = fake_binary(dir.path()).await.with_cache(cache.path());
    run_session(&local_connection, versions.path(), &artifact, UploadMode::IfMissing)
        .await
        .unwrap();
    assert!(cache.path().join(format!("uploads/{}.gz", artifact.version())).exists());
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1, "nothing is beside the binary");
}

#[tokio::test]
async fn damaged_cache_is_used_only_once() {
    let dir = TempDir::new().unwrap();
    let local_connection =
        Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    let artifact = fake_binary(dir.path()).await.with_cache(dir.path());
    let cached = dir.path().join(format!("uploads/{}.gz", artifact.version()));
    std::fs::create_dir(cached.parent().unwrap()).unwrap();
    std::fs::write(cached, "damaged").unwrap();
    let versions = dir.path().join("v");
    assert!(
        run_session(&local_connection, &versions, &artifact, UploadMode::IfMissing).await.is_err()
    );
    let next_run = Artifact::load(&dir.path().join("fake")).await.unwrap().with_cache(dir.path());
    assert!(
        run_session(&local_connection, &versions, &next_run, UploadMode::IfMissing).await.is_ok()
    );
}

#[tokio::test]
#[ignore = "needs root"]
async fn full_disk_is_reported_with_path() {
    if current_user() != "root" {
        return mesoform_skip::skip("only root can mount a small file system");
    }
    let dir = TempDir::new().unwrap();
    let small = dir.path().join("small");
    std::fs::create_dir(&small).unwrap();
    run(std::process::Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=64k", "small"])
        .arg(&small));
    let local_connection =
        Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    let artifact = fake_binary(dir.path()).await;
    let full =
        run_session(&local_connection, &small.join("versions"), &artifact, UploadMode::IfMissing)
            .await;
    let leftover_files =
        std::fs::read_dir(small.join("versions").join(artifact.version())).map(Iterator::count);
    run(std::process::Command::new("umount").arg(&small));
    let full = full.unwrap_err();
    assert!(matches!(full, TransportError::DiskFull { .. }), "{full}");
    assert!(full.to_string().contains("small/versions"), "{full}");
    assert_eq!(leftover_files.unwrap(), 0, "a part of the binary was left behind");
}

#[tokio::test]
async fn changed_binary_is_not_uploaded() {
    let dir = TempDir::new().unwrap();
    let artifact = fake_binary(dir.path()).await;
    std::fs::write(artifact.path(), "another").unwrap();
    let local_connection =
        Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    let changed =
        run_session(&local_connection, &dir.path().join("v"), &artifact, UploadMode::IfMissing)
            .await
            .unwrap_err();
    assert!(changed.to_string().contains("changed during this run"), "{changed}");
}
