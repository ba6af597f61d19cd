//! A real balancer on loopback, with a table that the test changes, and with real clients.

mod access_log;
mod acme;
mod acme_limits;
mod comparison;
mod failures;
mod front;
mod instance;
mod limits;
mod protocols;
mod releases;
mod routes;
mod scaling;
mod test_balancer;
mod tls;

use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const PATIENCE: Duration = Duration::from_secs(60);

async fn eventually(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let began = Instant::now();
    while !condition().await {
        assert!(began.elapsed() < PATIENCE, "timed out: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Sends `text`, and reads until the answer ends with `end`.
async fn exchange(stream: &mut TcpStream, text: &str, end: &str) -> String {
    stream.write_all(text.as_bytes()).await.unwrap();
    let mut answer = String::new();
    while !answer.ends_with(end) {
        let byte = tokio::time::timeout(PATIENCE, stream.read_u8()).await.unwrap();
        answer.push(byte.unwrap_or_else(|error| panic!("{error} after {answer:?}")).into());
    }
    answer
}

/// Reads until the balancer closes or resets the connection.
async fn read_to_end(stream: &mut TcpStream) -> String {
    let mut answer = Vec::new();
    let _ = tokio::time::timeout(PATIENCE, stream.read_to_end(&mut answer)).await.unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}
