//! HTTP/2 frames that no client library would send.

use crate::support::TestServer;
use mesoform_http::Limits;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Much longer than any time-out of these tests.
const TEST_TIMEOUT: Duration = Duration::from_secs(90);
/// Longer than a busy machine needs to send all frames of a test.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const CONTINUATION: u8 = 9;

const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// The error code of a stream that the client does not need any more.
const CANCEL: u32 = 8;

struct Frame {
    kind: u8,
    stream: u32,
    payload: Vec<u8>,
}

async fn api(limits: Limits) -> TestServer {
    TestServer::start_plain_http(limits).await
}

async fn connect(server: &TestServer, settings: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    stream.write_all(PREFACE).await.unwrap();
    stream.write_all(&frame(SETTINGS, 0, 0, settings)).await.unwrap();
    stream
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let mut bytes = (payload.len() as u32).to_be_bytes()[1..].to_vec();
    bytes.extend([kind, flags]);
    bytes.extend(stream.to_be_bytes());
    bytes.extend(payload);
    bytes
}

/// The header block of `GET path`, with indexes into HPACK's static table.
fn get(path: &str) -> Vec<u8> {
    // `:method: GET`, `:scheme: http`, and the name `:path` before its value.
    let mut block = vec![0x82, 0x86, 0x04, path.len() as u8];
    block.extend(path.bytes());
    // The name `:authority` before its value of 9 bytes.
    block.extend([0x01, 9]);
    block.extend(b"localhost");
    block
}

/// Returns `None` after the server has closed the connection.
async fn read_frame(stream: &mut TcpStream) -> Option<Frame> {
    let mut head = [0; 9];
    timeout(TEST_TIMEOUT, stream.read_exact(&mut head)).await.unwrap().ok()?;
    let length = u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize;
    let mut payload = vec![0; length];
    stream.read_exact(&mut payload).await.ok()?;
    let number = u32::from_be_bytes([head[5], head[6], head[7], head[8]]);
    Some(Frame { kind: head[3], stream: number, payload })
}

async fn wait_until_closed(stream: &mut TcpStream) {
    while read_frame(stream).await.is_some() {}
}

#[tokio::test]
async fn a_request_is_answered() {
    let api = api(Limits::default()).await;
    let mut stream = connect(&api, &[]).await;
    stream.write_all(&frame(HEADERS, END_HEADERS | END_STREAM, 1, &get("/ping"))).await.unwrap();
    loop {
        let frame = read_frame(&mut stream).await.unwrap();
        if frame.kind == DATA && !frame.payload.is_empty() {
            assert_eq!((frame.stream, &frame.payload[..]), (1, &b"pong"[..]));
            return;
        }
    }
}

#[tokio::test]
async fn rapid_resets_end_the_connection() {
    let api = api(Limits::default()).await;
    let mut stream = connect(&api, &[]).await;
    let (mut reader, mut writer) = stream.split();
    let mut bytes = Vec::new();
    for number in 0..20_000_u32 {
        let stream = number * 2 + 1;
        bytes.extend(frame(HEADERS, END_HEADERS | END_STREAM, stream, &get("/endless")));
        bytes.extend(frame(RESET, 0, stream, &CANCEL.to_be_bytes()));
    }
    let mut received = Vec::new();
    let exchange =
        async { tokio::join!(writer.write_all(&bytes), reader.read_to_end(&mut received)) };
    // `read_to_end` returns only when the server closes the connection.
    drop(timeout(TEST_TIMEOUT, exchange).await.unwrap());
    let other = crate::support::plain().get(api.http("/ping")).send().await.unwrap();
    assert_eq!(other.status(), 200);
}

#[tokio::test]
async fn endless_headers_end_the_connection() {
    let api = api(Limits { header_timeout: SHORT_TIMEOUT, ..Limits::default() }).await;
    let mut stream = connect(&api, &[]).await;
    // The header block has no end, and no further frames follow.
    stream.write_all(&frame(HEADERS, END_STREAM, 1, &get("/ping"))).await.unwrap();
    wait_until_closed(&mut stream).await;
    // The header block has no end, and further frames follow.
    let mut flood = connect(&api, &[]).await;
    let (mut reader, mut writer) = flood.split();
    let mut bytes = frame(HEADERS, END_STREAM, 1, &get("/ping"));
    // The header `x: y`, 1000 times.
    let filler = [0x40, 1, b'x', 1, b'y'].repeat(1000);
    (0..500).for_each(|_| bytes.extend(frame(CONTINUATION, 0, 1, &filler)));
    let mut received = Vec::new();
    let exchange =
        async { tokio::join!(writer.write_all(&bytes), reader.read_to_end(&mut received)) };
    drop(timeout(TEST_TIMEOUT, exchange).await.unwrap());
}

#[tokio::test]
async fn pings_do_not_keep_an_idle_connection_open() {
    let api = api(Limits {
        anonymous_idle_timeout: SHORT_TIMEOUT,
        drain_timeout: SHORT_TIMEOUT,
        ..Limits::default()
    })
    .await;
    let mut stream = connect(&api, &[]).await;
    stream.write_all(&frame(HEADERS, END_HEADERS | END_STREAM, 1, &get("/ping"))).await.unwrap();
    let (mut reader, mut writer) = stream.into_split();
    let pinging = tokio::spawn(async move {
        while writer.write_all(&frame(PING, 0, 0, &[0; 8])).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    let mut received = Vec::new();
    let _ = timeout(TEST_TIMEOUT, reader.read_to_end(&mut received)).await.unwrap();
    pinging.abort();
}

/// With a flow-control window of a few bytes, the server can never send the whole response.
#[tokio::test]
async fn a_client_that_sends_no_window_update_is_disconnected() {
    let api = api(Limits {
        stall_timeout: SHORT_TIMEOUT,
        anonymous_idle_timeout: SHORT_TIMEOUT,
        drain_timeout: SHORT_TIMEOUT,
        ..Limits::default()
    })
    .await;
    // SETTINGS_INITIAL_WINDOW_SIZE (4) is 2 bytes.
    let tiny_window = [0, 4, 0, 0, 0, 2];
    for path in ["/ping", "/endless"] {
        let mut stream = connect(&api, &tiny_window).await;
        stream.write_all(&frame(HEADERS, END_HEADERS | END_STREAM, 1, &get(path))).await.unwrap();
        wait_until_closed(&mut stream).await;
    }
}
