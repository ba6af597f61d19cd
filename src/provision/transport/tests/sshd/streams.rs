use std::time::Duration;

use mesoform_transport::{Connection, Exit, TransportError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::sshd_or_return;

/// Time limit for each step, long enough for busy machines.
const TIMEOUT: Duration = Duration::from_secs(120);

#[tokio::test]
#[ignore = "needs sshd"]
async fn command_returns_output_and_exit_status() {
    let sshd = sshd_or_return!();
    check_exec(&sshd.connect().await).await;
    check_exec(
        &Connection::open(&mesoform_transport::Target::local("here"), &Default::default())
            .await
            .unwrap(),
    )
    .await;
}

async fn check_exec(connection: &Connection) {
    let output = connection.exec("cat; echo oops >&2; exit 7", b"some input").await.unwrap();
    assert_eq!(output.exit, Exit::Code(7));
    assert_eq!((output.text().as_str(), output.stderr.as_str()), ("some input", "oops\n"));
    let unread = connection.exec("exit 3", &vec![b'x'; 10_000_000]).await.unwrap();
    assert_eq!(unread.exit, Exit::Code(3));
    let killed = connection.exec("kill -9 $$", b"").await.unwrap();
    assert!(matches!(killed.exit, Exit::Signal(_)), "{killed:?}");
}

/// Copies 64 MiB through `cat`. Neither side may block the other.
#[tokio::test]
#[ignore = "needs sshd"]
async fn large_input_and_output_are_concurrent() {
    let sshd = sshd_or_return!();
    let connection = sshd.connect().await;
    let mut channel = connection.stream("cat").await.unwrap();
    let total: usize = 64 << 20;
    let mut stdin = channel.stdin;
    let feeder = tokio::spawn(async move {
        let piece: Vec<u8> = (0..1 << 20).map(|i| (i % 251) as u8).collect();
        for _ in 0..total / piece.len() {
            stdin.write_all(&piece).await.unwrap();
        }
        stdin.shutdown().await.unwrap();
    });
    let mut received = 0;
    let mut buffer = vec![0; 1 << 16];
    loop {
        let read = timeout(TIMEOUT, channel.stdout.read(&mut buffer)).await.unwrap().unwrap();
        if read == 0 {
            break;
        }
        let is_correct = buffer[..read]
            .iter()
            .enumerate()
            .all(|(i, byte)| *byte == (((received + i) % (1 << 20)) % 251) as u8);
        assert!(is_correct, "wrong bytes after {received}");
        received += read;
    }
    assert_eq!(received, total);
    feeder.await.unwrap();
    assert_eq!(channel.end.wait().await.unwrap(), Exit::Code(0));
}

/// If a command does not read, the writer has to wait, since buffers are limited.
#[tokio::test]
#[ignore = "needs sshd"]
async fn slow_reader_causes_backpressure() {
    let sshd = sshd_or_return!();
    let connection = sshd.connect().await;
    // The command ends when the test removes the folder.
    let busy = format!("while [ -d {} ]; do sleep 0.1; done", sshd.path("").display());
    let mut channel = connection.stream(&busy).await.unwrap();
    let piece = vec![b'x'; 1 << 20];
    let mut bytes_written: usize = 0;
    while timeout(Duration::from_millis(500), channel.stdin.write_all(&piece)).await.is_ok() {
        bytes_written += piece.len();
        assert!(bytes_written < 64 << 20, "more than 64 MiB are buffered");
    }
    drop(channel);
    // The connection still works.
    assert_eq!(
        timeout(TIMEOUT, connection.exec("echo on", b"")).await.unwrap().unwrap().text(),
        "on"
    );
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn lost_connection_is_an_error() {
    let sshd = sshd_or_return!();
    let connection = sshd.connect().await;
    let mut channel = connection.stream("echo first; cat").await.unwrap();
    let mut first = [0; 6];
    channel.read_exact(&mut first).await.unwrap();
    sshd.cut_connections();
    let mut rest = Vec::new();
    let read = timeout(TIMEOUT, channel.read_to_end(&mut rest)).await.unwrap();
    assert!(read.is_err(), "{read:?}");
    let end = timeout(TIMEOUT, channel.end.wait()).await.unwrap();
    assert!(
        matches!(&end, Err(error @ TransportError::Lost { .. }) if error.exit_code() == 4),
        "{end:?}"
    );
    let next = timeout(TIMEOUT, connection.exec("true", b"")).await.unwrap();
    assert!(matches!(next, Err(TransportError::Lost { .. })), "{next:?}");
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn dropped_channel_ends_command() {
    let sshd = sshd_or_return!();
    let connection = sshd.connect().await;
    let mark = sshd.path("mark");
    let mut channel = connection
        .stream(&format!("echo $$; cat >/dev/null; echo gone >{}", mark.display()))
        .await
        .unwrap();
    channel.read_u8().await.unwrap();
    drop(channel);
    let marker_exists = async {
        while !mark.exists() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, marker_exists).await.unwrap();
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn channels_share_a_connection() {
    let sshd = sshd_or_return!(&["ed25519"], "MaxSessions 64");
    let connection = sshd.connect().await;
    let all = (0..20).map(|i| {
        let connection = &connection;
        async move { connection.exec(&format!("echo {i}"), b"").await.unwrap().text() }
    });
    let texts = futures::future::join_all(all).await;
    assert_eq!(texts, (0..20).map(|i| i.to_string()).collect::<Vec<_>>());
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn output_size_is_limited() {
    let sshd = sshd_or_return!();
    let connection = sshd.connect().await;
    let flood = timeout(TIMEOUT, connection.exec("yes", b"")).await.unwrap();
    assert!(matches!(flood, Err(TransportError::OutputTooLong { .. })), "{flood:?}");
    assert_eq!(connection.exec("echo on", b"").await.unwrap().text(), "on");
}
