use super::{MemoryQuorum, Pki, TestMaster};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Sends a request on a new connection, which the server must close after the response. Returns status code, head and
/// body of the response.
async fn send_raw(address: &str, line: &str, headers: &str, body: &str) -> (u16, String, String) {
    let length = body.len();
    let request = format!(
        "{line} HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\ncontent-length: \
         {length}\r\n{headers}\r\n{body}"
    );
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut all = Vec::new();
    let read = timeout(Duration::from_secs(90), stream.read_to_end(&mut all)).await;
    assert!(read.is_ok(), "no end of the response to {line}");
    let text = String::from_utf8(all).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    (head[9..12].parse().unwrap(), head.to_owned(), body.to_owned())
}

#[tokio::test]
async fn unusual_and_malformed_requests_get_a_status_and_readable_text() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let json = "content-type: application/json\r\n";
    let deep = "[".repeat(100_000);
    let call = "POST /api/v1/scheduler";
    for (line, headers, body, expected) in [
        ("GET /state", "accept: text/plain\r\n", "", 200),
        ("HEAD /state", "", "", 200),
        ("GET http://127.0.0.1/master/state.json?jsonp=x", "", "", 200),
        ("GET /state/", "", "", 404),
        ("GET /%73tate", "", "", 404),
        ("GET /master/%ff", "", "", 404),
        ("GET /master%2fstate", "", "", 404),
        ("POST /state", "", "", 405),
        ("OPTIONS /state", "", "", 405),
        ("OPTIONS *", "", "", 204),
        ("CONNECT 127.0.0.1:5050", "", "", 405),
        ("TRACE /state", "", "", 405),
        ("GET /api/v1/scheduler", "", "", 405),
        (call, "", "{}", 400),
        (call, "content-type: application/x-protobuf\r\n", "\x0a\x00", 400),
        (call, "content-type: application/json, text/plain\r\n", "{}", 415),
        (call, "content-type: \r\n", "{}", 415),
        (call, "content-type: Application/JSON; charset=utf-8\r\n", "{}", 400),
        (call, json, "", 400),
        (call, json, "null", 400),
        (call, json, "[]", 400),
        (call, json, &deep, 400),
        (call, json, "{\"type\":\"BREW\"}", 400),
        (call, json, "{\"type\":\"SUBSCRIBE\"}", 400),
        (call, json, "{\"type\":\"SUBSCRIBE\",\"subscribe\":{\"framework_info\":{}}}", 400),
        (call, json, "{\"type\":\"TEARDOWN\"}", 400),
        ("POST /teardown", "", "frameworkId=%ff&&=", 400),
    ] {
        let (code, head, body) = send_raw(&master.http, line, headers, body).await;
        assert_eq!(code, expected, "{line} {headers}: {head} {body}");
        let is_text = head.contains("text/plain") || head.contains("application/json");
        assert!(body.is_empty() || is_text, "{line}: {head}");
    }
}
