use crate::support::{
    BLOCKING_REQUEST_RELEASED, BLOCKING_REQUEST_STARTED, Cluster, LARGE_BODY_BYTES, TestServer,
    plain, settings,
};
use mesoform_http::Limits;
use mesoform_identity::Role;
use mesoform_settings::Scheme;
use reqwest::StatusCode;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Much longer than any time-out of these tests.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

fn short_limits() -> Limits {
    // Still long enough for a busy machine to send its requests.
    let short = Duration::from_secs(2);
    Limits {
        handshake_timeout: short,
        header_timeout: short,
        drain_timeout: short,
        ..Limits::default()
    }
}

/// Whether the server closes the connection after it has received `bytes`.
async fn is_closed(running: &TestServer, bytes: &[u8]) -> bool {
    let mut stream = TcpStream::connect(running.addr).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    let mut rest = Vec::new();
    timeout(TEST_TIMEOUT, stream.read_to_end(&mut rest)).await.is_ok()
}

#[tokio::test]
async fn a_silent_client_is_disconnected() {
    let plain = TestServer::start_plain_http(short_limits()).await;
    let starts = ["", "P", "PRI * HT", "GET / HTTP/1.1\r\nhost: localhost\r\n"];
    let closed = starts.map(|start| is_closed(&plain, start.as_bytes()));
    assert_eq!(futures::future::join_all(closed).await, [true; 4], "{starts:?}");
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Agent);
    let tls =
        TestServer::start(&settings(Scheme::Https, None), Some(&identity), short_limits()).await;
    // The start of a TLS handshake.
    let hello = b"\x16\x03\x01";
    for start in [&b""[..], hello] {
        assert!(is_closed(&tls, start).await);
    }
    let plain_or_tls =
        TestServer::start(&settings(Scheme::Http, None), Some(&identity), short_limits()).await;
    for start in [&b""[..], hello, b"G"] {
        assert!(is_closed(&plain_or_tls, start).await);
    }
}

#[tokio::test]
async fn bodies_above_the_size_limit_are_refused() {
    let limits = Limits { max_body_bytes: 1000, ..Limits::default() };
    let api = TestServer::start_plain_http(limits).await;
    let send = |body: reqwest::Body| plain().post(api.http("/size")).body(body).send();
    assert_eq!(send("x".repeat(1000).into()).await.unwrap().text().await.unwrap(), "1000");
    let announced = send("x".repeat(1001).into()).await.unwrap();
    assert_eq!(announced.status(), StatusCode::PAYLOAD_TOO_LARGE);
    let chunks =
        futures::stream::iter([600, 600].map(|bytes| Ok::<_, std::io::Error>("x".repeat(bytes))));
    let unannounced = send(reqwest::Body::wrap_stream(chunks)).await.unwrap();
    assert_eq!(unannounced.status(), StatusCode::PAYLOAD_TOO_LARGE);
}

#[tokio::test]
async fn streams_are_closed_at_the_end_of_the_shutdown() {
    let api = TestServer::start_plain_http(short_limits()).await;
    let mut slow_response = plain().get(api.http("/endless")).send().await.unwrap();
    // Before the shutdown, a stream has no time limit.
    let opened = Instant::now();
    while opened.elapsed() < short_limits().header_timeout * 2 {
        assert!(slow_response.chunk().await.unwrap().is_some());
    }
    api.request_shutdown();
    let addr = api.addr;
    timeout(TEST_TIMEOUT, api.wait_until_stopped()).await.unwrap();
    while let Ok(Some(_)) = slow_response.chunk().await {}
    assert!(TcpStream::connect(addr).await.is_err(), "the server has stopped listening");
}

#[tokio::test]
async fn a_server_without_open_requests_stops_at_once() {
    let limits = Limits { drain_timeout: TEST_TIMEOUT * 2, ..Limits::default() };
    let api = TestServer::start_plain_http(limits).await;
    let client = plain();
    client.get(api.http("/ping")).send().await.unwrap();
    api.request_shutdown();
    timeout(TEST_TIMEOUT, api.wait_until_stopped()).await.unwrap();
}

#[tokio::test]
async fn a_server_can_have_its_own_threads() {
    let api = TestServer::start_plain_http(Limits::default()).await;
    let response = tokio::spawn(plain().get(api.http("/busy")).send());
    // If the server used the test's only thread, the request would block this loop.
    let started = async {
        while !BLOCKING_REQUEST_STARTED.load(Ordering::SeqCst) {
            tokio::task::yield_now().await;
        }
    };
    timeout(TEST_TIMEOUT, started).await.unwrap();
    BLOCKING_REQUEST_RELEASED.store(true, Ordering::SeqCst);
    let thread_name = response.await.unwrap().unwrap().text().await.unwrap();
    assert_eq!(thread_name, "api");
}

/// Even with a limit of 0, the server keeps the four newest large responses.
#[tokio::test]
async fn above_the_limit_the_oldest_responses_are_aborted() {
    let limits =
        Limits { max_total_response_bytes: 0, stall_timeout: TEST_TIMEOUT, ..Limits::default() };
    let api = TestServer::start_plain_http(limits).await;
    let mut readers = Vec::new();
    for _ in 0..6 {
        let mut reader = TcpStream::connect(api.addr).await.unwrap();
        reader.write_all(b"GET /large HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
        // After the first byte, the response counts towards the limit.
        timeout(TEST_TIMEOUT, reader.read_u8()).await.unwrap().unwrap();
        readers.push(reader);
    }
    let mut complete = Vec::new();
    for mut reader in readers {
        let (mut received, mut buffer) = (0, vec![0; 1 << 20]);
        while received < LARGE_BODY_BYTES
            && let Ok(Ok(bytes @ 1..)) = timeout(TEST_TIMEOUT, reader.read(&mut buffer)).await
        {
            received += bytes;
        }
        complete.push(received >= LARGE_BODY_BYTES);
    }
    assert_eq!(complete, [false, false, true, true, true, true]);
}
