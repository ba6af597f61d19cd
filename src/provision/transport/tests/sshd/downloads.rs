//! A host downloads the binary from another host.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use mesoform_transport::{
    Artifact, BinaryStatus, BinaryUrl, Channel, Connection, FetchResult, Target, WaitingHost,
};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::uploads::fake_binary;

const FETCH_TIMEOUT: Duration = Duration::from_secs(20);

/// Answers each request with `content`, like a host that serves its binary, until the test process
/// ends.
fn serve(content: Vec<u8>) -> BinaryUrl {
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let authority = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            answer(stream, &content);
        }
    });
    BinaryUrl { authority, path: "once".to_owned() }
}

fn answer(mut stream: TcpStream, content: &[u8]) {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        // bash opens a test connection first.
        if !matches!(stream.read(&mut byte), Ok(1)) {
            return;
        }
        head.push(byte[0]);
    }
    assert!(head.starts_with(b"GET /once HTTP/1."), "{}", String::from_utf8_lossy(&head));
    let length = content.len();
    let _ =
        write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n");
    let _ = stream.write_all(content);
}

/// A port without a listener.
fn closed_port() -> BinaryUrl {
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    BinaryUrl { authority: listener.local_addr().unwrap().to_string(), path: "once".to_owned() }
}

/// A connection to this machine.
async fn connect_locally() -> Connection {
    Connection::open(&Target::local("here"), &Default::default()).await.unwrap()
}

/// A host that does not have the binary, and waits for an upload or a download URL.
async fn waiting_host<'a>(
    connection: &'a Connection,
    versions: &Path,
    artifact: &'a Artifact,
) -> WaitingHost<'a> {
    let versions = versions.to_str().unwrap();
    match connection.try_session_in(versions, "apply --session", artifact).await.unwrap() {
        BinaryStatus::Missing(host) => host,
        BinaryStatus::Present(_) => panic!("the host has the binary already"),
    }
}

/// Checks that the session receives all its own input, and no bytes of the upload or of the
/// instructions for `bootstrap.sh`, which were sent earlier on the same channel.
async fn expect_session(mut channel: Channel) {
    channel.write_all(b"input").await.unwrap();
    channel.shutdown().await.unwrap();
    let mut text = String::new();
    channel.read_to_string(&mut text).await.unwrap();
    assert_eq!(text, "called apply --session\ninput");
}

/// The cause of a failed download, and the host, which still waits for the binary.
fn failed_download(result: FetchResult<'_>) -> (String, WaitingHost<'_>) {
    match result {
        FetchResult::Failed { why, host } => (why, host),
        FetchResult::Done(_) => panic!("the download has succeeded"),
    }
}

#[tokio::test]
async fn binary_is_downloaded_from_other_host() {
    let dir = TempDir::new().unwrap();
    let (artifact, versions) = (fake_binary(dir.path()).await, dir.path().join("it's versions"));
    let other = serve(std::fs::read(artifact.path()).unwrap());
    let local_connection = connect_locally().await;
    let host = waiting_host(&local_connection, &versions, &artifact).await;
    match host.fetch(&other, FETCH_TIMEOUT).await.unwrap() {
        FetchResult::Done(channel) => expect_session(channel).await,
        FetchResult::Failed { why, .. } => panic!("{why}"),
    }
    match local_connection
        .try_session_in(versions.to_str().unwrap(), "apply --session", &artifact)
        .await
        .unwrap()
    {
        BinaryStatus::Present(channel) => expect_session(channel).await,
        BinaryStatus::Missing(_) => panic!("the host has not kept the binary"),
    }
}

#[tokio::test]
async fn failed_downloads_fall_back_to_upload() {
    let dir = TempDir::new().unwrap();
    let (artifact, versions) = (fake_binary(dir.path()).await, dir.path().join("versions"));
    let original = std::fs::read(artifact.path()).unwrap();
    let mut damaged = original.clone();
    damaged[original.len() / 2] ^= 1;
    let half = original[..original.len() / 2].to_vec();
    let local_connection = connect_locally().await;
    let mut host = waiting_host(&local_connection, &versions, &artifact).await;
    for (other, message) in [
        // "Connection refused" or "Failed to connect".
        (closed_port(), "onnect"),
        (serve(damaged), "the hash of the received file"),
        (serve(half), "the hash of the received file"),
    ] {
        let (cause, still_waiting) =
            failed_download(host.fetch(&other, FETCH_TIMEOUT).await.unwrap());
        assert!(cause.contains(message), "{cause:?}");
        host = still_waiting;
        let leftover_files = std::fs::read_dir(versions.join(artifact.version())).unwrap().count();
        assert_eq!(leftover_files, 0, "a part of the download was left behind");
    }
    expect_session(host.upload(&|_, _| ()).await.unwrap()).await;
}
