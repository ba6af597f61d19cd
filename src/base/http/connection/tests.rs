//! A connection over an in-memory pipe, with tokio's paused clock. The expected times are those of
//! `Limits::default()`: 10 s for the head of a request, 15 s between requests (120 s for
//! authenticated clients), 20 s without progress, and 5 s for open requests after the shutdown.

use super::{Connection, ServerContext};
use crate::guard::AccessPolicy;
use crate::slots::{ClientKind, ConnectionSlot, ConnectionSlots};
use crate::wire_protocol::WireProtocol;
use crate::{Credentials, Limits, credential_line};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::routing::{get, post};
use base64::Engine;
use futures::StreamExt;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

const GET: &str = "GET /who HTTP/1.1\r\nhost: h\r\n\r\n";
/// Capacity of the pipe, like that of a socket's buffers.
const PIPE_CAPACITY: usize = 4 << 10;

/// A client's connection to a server in the same process.
struct TestConnection {
    client: DuplexStream,
    stop: CancellationToken,
    /// Returns the time at which the connection ended.
    server_task: JoinHandle<Instant>,
    started_at: Instant,
}

impl TestConnection {
    async fn new(credentials: Option<Credentials>, client_kind: ClientKind) -> Self {
        let policy =
            AccessPolicy::Api { credentials, tokens: None, loopback_only: false, host: None };
        let (client, server_end) = duplex(PIPE_CAPACITY);
        let stop = CancellationToken::new();
        let limits = Limits { max_body_bytes: 10_000, ..Limits::default() };
        let context =
            ServerContext::new(WireProtocol::Plain, policy, routes(), limits, stop.clone());
        let connection = Connection::new(context, "10.0.0.1:1".parse().unwrap(), slot().await);
        connection.slot.assign(client_kind.clone()).unwrap();
        let authenticated = client_kind != ClientKind::Anonymous;
        let server_task = tokio::spawn(async move {
            connection.serve_http(server_end, None, authenticated).await;
            Instant::now()
        });
        Self { client, stop, server_task, started_at: Instant::now() }
    }

    async fn anonymous() -> Self {
        Self::new(None, ClientKind::Anonymous).await
    }

    async fn send(&mut self, message: impl AsRef<[u8]>) {
        self.client.write_all(message.as_ref()).await.unwrap();
    }

    /// Reads one response, or only its head if it has no `content-length`. Returns its status code
    /// and its body.
    async fn read_response(&mut self) -> (u16, String) {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(self.client.read_u8().await.unwrap());
        }
        let head = String::from_utf8(head).unwrap();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        self.client.read_exact(&mut body).await.unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), String::from_utf8(body).unwrap())
    }

    /// Seconds from the start of the connection until the server closed it.
    async fn seconds_until_closed(self) -> u64 {
        let Self { mut client, server_task, started_at, .. } = self;
        let mut rest = Vec::new();
        let _ = client.read_to_end(&mut rest).await;
        (server_task.await.unwrap() - started_at).as_secs()
    }
}

async fn slot() -> ConnectionSlot {
    ConnectionSlots::new(8, "10.0.0.2:80".parse().unwrap()).acquire([10, 0, 0, 1].into()).await
}

fn routes() -> Router {
    let send_slowly = || async {
        let ticks = futures::stream::repeat(()).then(|()| sleep(Duration::from_secs(100)));
        Body::from_stream(ticks.map(|()| Ok::<_, std::io::Error>("tick")))
    };
    let flood = || async {
        let all = futures::stream::repeat(Bytes::from_static(&[b'x'; 1000]));
        Body::from_stream(all.map(Ok::<_, std::io::Error>))
    };
    Router::new()
        .route("/who", get(|| async { "you" }))
        .route("/large", get(|| async { "x".repeat(1_000_000) }))
        .route("/slow", get(|| async { sleep(Duration::from_secs(1000)).await }))
        .route("/size", post(|body: String| async move { body.len().to_string() }))
        .route("/ticks", get(send_slowly))
        .route("/flood", get(flood))
}

#[tokio::test(start_paused = true)]
async fn the_first_and_the_next_request_have_deadlines() {
    assert_eq!(TestConnection::anonymous().await.seconds_until_closed().await, 10);
    let mut slow_request = TestConnection::anonymous().await;
    for letter in GET[..9].chars() {
        slow_request.send(letter.to_string()).await;
        sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(slow_request.seconds_until_closed().await, 10);
    let mut idle = TestConnection::anonymous().await;
    for _ in 0..3 {
        idle.send(GET).await;
        assert_eq!(idle.read_response().await, (200, "you".to_owned()));
        sleep(Duration::from_secs(14)).await;
    }
    assert_eq!(idle.seconds_until_closed().await, 14 + 14 + 15);
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_head_of_a_later_request_times_out_after_10_seconds() {
    let mut member =
        TestConnection::new(None, ClientKind::ClusterMember { agent_host: None }).await;
    member.send(GET).await;
    member.read_response().await;
    sleep(Duration::from_secs(100)).await;
    member.send(&GET[..9]).await;
    assert_eq!(member.seconds_until_closed().await, 110);
}

#[tokio::test(start_paused = true)]
async fn authenticated_clients_have_a_longer_idle_timeout() {
    let mut member =
        TestConnection::new(None, ClientKind::ClusterMember { agent_host: None }).await;
    member.send(GET).await;
    member.read_response().await;
    assert_eq!(member.seconds_until_closed().await, 120);

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("credentials");
    std::fs::write(&path, credential_line("admin", "secret", b"salt")).unwrap();
    std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).unwrap();
    let with_credentials =
        || TestConnection::new(Some(Credentials::load(&path).unwrap()), ClientKind::Anonymous);
    let mut anonymous = with_credentials().await;
    anonymous.send(GET).await;
    assert_eq!(anonymous.read_response().await.0, 401);
    assert_eq!(anonymous.seconds_until_closed().await, 15);
    let mut user = with_credentials().await;
    let pair = base64::prelude::BASE64_STANDARD.encode("admin:secret");
    user.send(format!("GET /who HTTP/1.1\r\nhost: h\r\nauthorization: Basic {pair}\r\n\r\n")).await;
    assert_eq!(user.read_response().await.0, 200);
    assert_eq!(user.seconds_until_closed().await, 120);
}

#[tokio::test(start_paused = true)]
async fn slow_responses_and_idle_streams_stay_open() {
    let mut slow = TestConnection::anonymous().await;
    slow.send("GET /slow HTTP/1.1\r\nhost: h\r\n\r\n").await;
    assert_eq!(slow.read_response().await.0, 200);
    assert_eq!(slow.started_at.elapsed().as_secs(), 1000);
    let mut stream = TestConnection::anonymous().await;
    stream.send("GET /ticks HTTP/1.1\r\nhost: h\r\n\r\n").await;
    stream.read_response().await;
    for _ in 0..10 {
        let mut chunk = [0; 9];
        stream.client.read_exact(&mut chunk).await.unwrap();
        assert_eq!(&chunk, b"4\r\ntick\r\n");
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stops_reading_is_disconnected() {
    for path in ["/large", "/flood"] {
        let mut reader = TestConnection::anonymous().await;
        reader.send(format!("GET {path} HTTP/1.1\r\nhost: h\r\n\r\n")).await;
        for _ in 0..5 {
            sleep(Duration::from_secs(19)).await;
            reader.client.read_exact(&mut [0; 8 * PIPE_CAPACITY]).await.unwrap();
        }
        // `seconds_until_closed` would read the rest of the response.
        let TestConnection { server_task, started_at, .. } = reader;
        let ended = server_task.await.unwrap() - started_at;
        assert_eq!(ended.as_secs(), 5 * 19 + 20, "{path}");
    }
}

#[tokio::test(start_paused = true)]
async fn slow_bodies_have_a_deadline() {
    let head = "POST /size HTTP/1.1\r\nhost: h\r\ncontent-length: 5000\r\n\r\n";
    let mut stalled = TestConnection::anonymous().await;
    stalled.send(head).await;
    assert_eq!(stalled.read_response().await.0, 408);
    assert_eq!(stalled.started_at.elapsed().as_secs(), 20);
    assert_eq!(stalled.seconds_until_closed().await, 20, "the connection is closed, too");
    let mut slow_request = TestConnection::anonymous().await;
    slow_request.send(head).await;
    for _ in 0..10 {
        sleep(Duration::from_millis(1900)).await;
        slow_request.send("x").await;
    }
    assert_eq!(slow_request.read_response().await.0, 408);
    assert_eq!(
        slow_request.started_at.elapsed().as_secs(),
        20,
        "ten bytes do not extend the time limit"
    );
    let mut steady = TestConnection::anonymous().await;
    steady.send(head).await;
    for _ in 0..5 {
        sleep(Duration::from_secs(4)).await;
        steady.send([b'x'; 1000]).await;
    }
    assert_eq!(steady.read_response().await, (200, "5000".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn large_bodies_are_read_and_refused() {
    for head in ["content-length: 20000", "transfer-encoding: chunked"] {
        let mut client = TestConnection::anonymous().await;
        client.send(format!("POST /size HTTP/1.1\r\nhost: h\r\n{head}\r\n\r\n")).await;
        for _ in 0..2 {
            if head.contains("chunked") {
                // The length of the chunk: 10,000 in hex.
                client.send(b"2710\r\n").await;
            }
            client.send([b'x'; 10_000]).await;
            if head.contains("chunked") {
                client.send(b"\r\n").await;
            }
        }
        if head.contains("chunked") {
            client.send(b"0\r\n\r\n").await;
        }
        assert_eq!(client.read_response().await.0, 413, "{head}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_shutdown_closes_idle_connections_and_drains_open_requests() {
    let idle = TestConnection::anonymous().await;
    idle.stop.cancel();
    assert_eq!(idle.seconds_until_closed().await, 0);
    let mut stream = TestConnection::anonymous().await;
    stream.send("GET /ticks HTTP/1.1\r\nhost: h\r\n\r\n").await;
    stream.read_response().await;
    stream.stop.cancel();
    assert_eq!(stream.seconds_until_closed().await, 5);
    let mut uploading = TestConnection::anonymous().await;
    uploading.send("POST /size HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nx").await;
    sleep(Duration::from_secs(1)).await;
    uploading.stop.cancel();
    sleep(Duration::from_secs(1)).await;
    uploading.send("x").await;
    assert_eq!(uploading.read_response().await, (200, "2".to_owned()));
    assert_eq!(uploading.seconds_until_closed().await, 2);
}
