//! Malformed and unusual requests. Each gets a response or a clean end of the connection.

use crate::support::TestServer;
use mesoform_http::Limits;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Much longer than any timeout in these tests.
const TEST_TIMEOUT: Duration = Duration::from_secs(90);

async fn api() -> TestServer {
    // Longer than a busy machine needs to send all requests of a test.
    let short = Duration::from_secs(5);
    let limits = Limits {
        header_timeout: short,
        anonymous_idle_timeout: short,
        stall_timeout: short,
        max_body_bytes: 1000,
        ..Limits::default()
    };
    TestServer::start_plain_http(limits).await
}

/// Whether the client closes its sending direction after the request.
const HALF_CLOSE: bool = true;
const KEEP_OPEN: bool = false;

/// Sends `bytes`, and returns everything up to the end of the connection.
async fn send(server: &TestServer, bytes: &[u8], half_close: bool) -> Vec<u8> {
    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    // The server may close the connection before it has read everything.
    let _ = stream.write_all(bytes).await;
    if half_close {
        let _ = stream.shutdown().await;
    }
    let mut all = Vec::new();
    let read = timeout(TEST_TIMEOUT, stream.read_to_end(&mut all)).await;
    assert!(read.is_ok(), "no end of the response to {:?}", String::from_utf8_lossy(bytes));
    all
}

/// The status codes of all responses to `request`, in which `|` stands for a line break.
async fn send_and_get_codes(server: &TestServer, request: &str) -> Vec<u16> {
    let bytes = request.replace('|', "\r\n").into_bytes();
    status_codes_in(&send(server, &bytes, KEEP_OPEN).await)
}

/// Runs all cases concurrently, since each may take as long as the idle time-out.
async fn expect_codes(server: &TestServer, cases: Vec<(String, Vec<u16>)>) {
    let requests = cases.iter().map(|(request, _)| send_and_get_codes(server, request));
    let responses = futures::future::join_all(requests).await;
    for ((request, expected), codes) in cases.iter().zip(responses) {
        let start: String = request.chars().take(200).collect();
        assert_eq!(codes, *expected, "{start}");
    }
}

fn status_codes_in(response: &[u8]) -> Vec<u16> {
    let text = String::from_utf8_lossy(response).into_owned();
    let starts = text.match_indices("HTTP/1.").map(|(at, _)| &text[at + 9..at + 12]);
    starts.map(|code| code.parse().unwrap()).collect()
}

#[tokio::test]
async fn ambiguous_body_lengths_smuggle_no_request() {
    let api = api().await;
    let post = "POST /size HTTP/1.1|host: localhost|";
    let smuggled = "GET /ping HTTP/1.1|host: localhost||";
    let mut cases = Vec::new();
    for (headers, body, expected) in [
        // After a body with `Transfer-Encoding`, the server closes the connection and ignores the second request.
        ("content-length: 4|transfer-encoding: chunked", "0||", vec![200]),
        ("transfer-encoding: chunked|content-length: 4", "0||", vec![200]),
        ("transfer-encoding: chunked", "0||", vec![200]),
        ("transfer-encoding: chunked|transfer-encoding: identity", "0||", vec![400]),
        ("transfer-encoding: chunked, identity", "0||", vec![400]),
        ("transfer-encoding: gzip", "0||", vec![400]),
        ("transfer-encoding : chunked", "0||", vec![400]),
        ("content-length: 1|content-length: 2", "x", vec![400]),
        ("content-length: 1|content-length: 1", "x", vec![200, 200]),
        ("content-length: 1", "x", vec![200, 200]),
        ("content-length: 1, 1", "x", vec![400]),
        ("content-length: +1", "x", vec![400]),
        ("content-length: -1", "x", vec![400]),
        ("content-length: 0x1", "x", vec![400]),
        ("content-length: 99999999999999999999", "x", vec![400]),
        ("content-length: 1001", "x", vec![413]),
        ("transfer-encoding: chunked", "fffffffffffffffff|x|0||", vec![400]),
        ("transfer-encoding: chunked", "zz|x|0||", vec![400]),
        ("transfer-encoding: chunked", "-1|x|0||", vec![400]),
    ] {
        cases.push((format!("{post}{headers}||{body}{smuggled}"), expected));
    }
    expect_codes(&api, cases).await;
}

#[tokio::test]
async fn unusual_requests_get_an_error_response() {
    let api = api().await;
    let long = |n: usize| "a".repeat(n);
    let many = "x: y|".repeat(200);
    let cases = [
        ("GET /ping HTTP/1.1||".to_owned(), vec![400]),
        ("GET /ping HTTP/1.1|host: localhost|host: localhost||".to_owned(), vec![400]),
        ("GET /ping HTTP/1.1|host: evil.example||".to_owned(), vec![403]),
        ("GET http://evil.example/ping HTTP/1.1|host: localhost||".to_owned(), vec![403]),
        ("GET http://localhost/ping HTTP/1.1|host: localhost||".to_owned(), vec![200]),
        ("GET ping HTTP/1.1|host: localhost||".to_owned(), vec![400]),
        ("GET /ping HTTP/3.7|host: localhost||".to_owned(), vec![400]),
        ("GET /ping||".to_owned(), vec![400]),
        ("GET /ping HTTP/1.1|no colon||".to_owned(), vec![400]),
        ("GET /ping HTTP/1.1|host: localhost|a: b| folded||".to_owned(), vec![400]),
        ("GET /ping HTTP/1.1|host: local\0host||".to_owned(), vec![400]),
        ("get /ping HTTP/1.1|host: localhost||".to_owned(), vec![405]),
        ("CONNECT localhost:80 HTTP/1.1|host: localhost||".to_owned(), vec![405]),
        ("TRACE /ping HTTP/1.1|host: localhost||".to_owned(), vec![405]),
        ("OPTIONS * HTTP/1.1|host: localhost||".to_owned(), vec![204]),
        ("OPTIONS /ping HTTP/1.1|host: localhost||".to_owned(), vec![405]),
        ("HEAD /ping HTTP/1.1|host: localhost||".to_owned(), vec![200]),
        ("GET /%ff/%2f HTTP/1.1|host: localhost||".to_owned(), vec![404]),
        (format!("GET /{} HTTP/1.1|host: localhost||", long(20_000)), vec![414]),
        (format!("GET /{} HTTP/1.1|host: localhost||", long(300_000)), vec![431]),
        (format!("GET / HTTP/1.1|host: localhost|x: {}||", long(100_000)), vec![431]),
        (format!("GET / HTTP/1.1|host: localhost|{many}|"), vec![431]),
        (
            "GET /ping HTTP/1.1|host: localhost|upgrade: h2c|connection: upgrade||".to_owned(),
            vec![200],
        ),
        ("\x01\x02\x03||".to_owned(), vec![400]),
        ("|||||".to_owned(), vec![]),
    ];
    expect_codes(&api, cases.to_vec()).await;
    let raw = send(&api, b"GET /\xff\xfe HTTP/1.1\r\nhost: localhost\r\n\r\n", KEEP_OPEN).await;
    assert!(matches!(status_codes_in(&raw)[..], [400 | 404]), "{raw:?}");
}

#[tokio::test]
async fn http_1_0_and_pipelining_clients_are_served() {
    let api = api().await;
    let get = "GET /ping HTTP/1.1|host: localhost||";
    let simple = "GET /ping HTTP/1.0||";
    let alive = "GET /ping HTTP/1.0|connection: keep-alive||";
    let expecting = "POST /size HTTP/1.1|host: localhost|expect: 100-continue|content-length: ";
    let cases = [
        (get.repeat(3), vec![200, 200, 200]),
        // Load balancers send such health checks.
        (simple.to_owned(), vec![200]),
        (alive.repeat(2), vec![200, 200]),
        ("POST /size HTTP/1.0|transfer-encoding: chunked||0||".to_owned(), vec![400]),
        ("GET /ping HTTP/1.0|host: evil.example||".to_owned(), vec![403]),
        // With `Expect: 100-continue`, the server responds at once if it will reject the request.
        (format!("{expecting}1||x"), vec![100, 200]),
        (format!("{expecting}1001||"), vec![413]),
    ];
    expect_codes(&api, cases.to_vec()).await;
    let body = send(&api, b"HEAD /ping HTTP/1.1\r\nhost: localhost\r\n\r\n", KEEP_OPEN).await;
    assert!(body.ends_with(b"\r\n\r\n"), "a response to HEAD has no body");
}

/// hyper closes the connection without a response if the client's data ends before the response is
/// ready.
#[tokio::test]
async fn half_closed_sockets_get_no_wrong_response() {
    let api = api().await;
    for (request, is_complete) in [
        ("GET /ping HTTP/1.1\r\nhost: localhost\r\n\r\n", true),
        ("GET /ping HT", false),
        ("POST /size HTTP/1.1\r\nhost: localhost\r\ncontent-length: 5\r\n\r\nab", false),
        (
            "POST /size HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n5\r\nab",
            false,
        ),
        ("", false),
    ] {
        let codes = status_codes_in(&send(&api, request.as_bytes(), HALF_CLOSE).await);
        let is_expected =
            if is_complete { codes.iter().all(|code| *code == 200) } else { !codes.contains(&200) };
        assert!(is_expected && !codes.contains(&500), "{request}: {codes:?}");
    }
}

/// A client that sends a large body at once must see the response, and not a reset connection.
#[tokio::test]
async fn a_client_that_sends_a_large_body_sees_the_refusal() {
    let api = api().await;
    for _ in 0..3 {
        let mut request =
            b"POST /size HTTP/1.1\r\nhost: evil.example\r\nconnection: close\r\ncontent-length: 3000000\r\n\r\n"
                .to_vec();
        request.resize(request.len() + 3_000_000, b'x');
        assert_eq!(status_codes_in(&send(&api, &request, KEEP_OPEN).await), [403]);
        let start = request.windows(12).position(|part| part == b"evil.example").unwrap();
        request.splice(start..start + 12, *b"localhost");
        assert_eq!(status_codes_in(&send(&api, &request, KEEP_OPEN).await), [413]);
    }
}

/// The bodies of all requests together are limited; a finished request releases its share.
#[tokio::test]
async fn bodies_share_a_memory_budget() {
    let limits = Limits { max_total_body_bytes: 2500, max_body_bytes: 1000, ..Limits::default() };
    let server = TestServer::start_plain_http(limits).await;
    let head = "POST /size HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1000\r\nconnection: close\r\n\r\n";
    let incomplete = format!("{head}{}", "x".repeat(999));
    let open_incomplete = async || {
        let mut stream = TcpStream::connect(server.addr).await.unwrap();
        stream.write_all(incomplete.as_bytes()).await.unwrap();
        stream
    };
    let mut first = open_incomplete().await;
    let post = format!("{head}{}", "x".repeat(1000));
    let refused = async {
        while status_codes_in(&send(&server, post.as_bytes(), KEEP_OPEN).await) != [503] {
            // If the server read `post` before the incomplete body, it has refused the incomplete
            // request instead. Then send that request again.
            if first.try_read(&mut [0]).is_ok() {
                first = open_incomplete().await;
            }
        }
    };
    timeout(TEST_TIMEOUT, refused).await.unwrap();
    first.write_all(b"x").await.unwrap();
    let mut response = Vec::new();
    timeout(TEST_TIMEOUT, first.read_to_end(&mut response)).await.unwrap().unwrap();
    assert_eq!(status_codes_in(&response), [200]);
    assert_eq!(status_codes_in(&send(&server, post.as_bytes(), KEEP_OPEN).await), [200]);
}
