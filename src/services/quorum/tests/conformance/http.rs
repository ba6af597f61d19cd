//! The HTTP/1.1 endpoints on the client port: health, version and metrics. The tests `by_…` are named after the tested
//! server.

use super::engine::Engine;
use crate::common::TEST_TIMEOUT;
use mesoform_identity::{Identity, Role};
use rustls_pki_types::ServerName;
use serde_json::Value;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The metrics that both servers have, with the types that etcd declares.
const METRICS: &[(&str, &str)] = &[
    ("etcd_server_has_leader", "gauge"),
    ("etcd_server_is_leader", "gauge"),
    ("etcd_server_is_learner", "gauge"),
    ("etcd_server_leader_changes_seen_total", "counter"),
    ("etcd_server_proposals_committed_total", "gauge"),
    ("etcd_server_proposals_applied_total", "gauge"),
    ("etcd_server_proposals_pending", "gauge"),
    ("etcd_server_proposals_failed_total", "counter"),
    ("etcd_server_version", "gauge"),
    ("etcd_disk_wal_fsync_duration_seconds", "histogram"),
    ("etcd_disk_backend_commit_duration_seconds", "histogram"),
    ("etcd_mvcc_db_total_size_in_bytes", "gauge"),
    ("etcd_debugging_mvcc_current_revision", "gauge"),
    ("etcd_debugging_mvcc_compact_revision", "gauge"),
];

pub struct HttpResponse {
    pub status: u16,
    head: String,
    pub body: String,
}

/// Sends a request over a new connection.
pub async fn http_request(engine: &Engine, method: &str, path: &str) -> HttpResponse {
    let (address, keys) = engine.http_endpoint();
    let identity = Identity::load(&keys).unwrap();
    let tls = identity.client_config_to(&[Role::Quorum], &[b"http/1.1"]).unwrap();
    let stream = TcpStream::connect(&address).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let mut stream = TlsConnector::from(tls).connect(name, stream).await.unwrap();
    let request =
        format!("{method} {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut text = Vec::new();
    // A missing TLS close_notify is harmless, since the response is complete.
    let _ = stream.read_to_end(&mut text).await;
    let text = String::from_utf8(text).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    let body = match head.to_lowercase().contains("transfer-encoding: chunked") {
        true => unchunk(body),
        false => body.to_owned(),
    };
    HttpResponse { status, head: head.to_lowercase(), body }
}

fn unchunk(mut body: &str) -> String {
    let mut complete = String::new();
    while let Some((size, rest)) = body.split_once("\r\n") {
        let size = usize::from_str_radix(size.trim(), 16).unwrap();
        complete.push_str(&rest[..size]);
        body = rest[size..].trim_start_matches("\r\n");
    }
    complete
}

/// Waits until the metrics are those of an idle member with a leader, and report the role that the member has according
/// to its status.
async fn wait_until_idle(engine: &Engine) -> HttpResponse {
    let start = Instant::now();
    loop {
        let status = engine.client().status().await;
        let is_leader = u8::from(status.leader == status.header.unwrap().member_id);
        let samples = [
            "etcd_server_has_leader 1\n".to_owned(),
            format!("etcd_server_is_leader {is_leader}\n"),
            "etcd_server_proposals_pending 0\n".to_owned(),
        ];
        let metrics = http_request(engine, "GET", "/metrics").await;
        let Some(missing) = samples.iter().find(|sample| !metrics.body.contains(*sample)) else {
            return metrics;
        };
        assert!(start.elapsed() < TEST_TIMEOUT, "{missing} is not in {}", metrics.body);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn check_http_api(engine: Engine) {
    let health = http_request(&engine, "GET", "/health").await;
    assert_eq!((health.status, health.body.contains(r#""health":"true""#)), (200, true));
    assert_eq!(http_request(&engine, "POST", "/health").await.status, 405);
    let version = http_request(&engine, "GET", "/version").await.body;
    let version: Value = serde_json::from_str(&version).unwrap();
    assert!(version["etcdserver"].as_str().unwrap().starts_with("3."));
    assert!(version["etcdcluster"].as_str().unwrap().starts_with("3."));
    assert_eq!(http_request(&engine, "GET", "/nothing").await.status, 404);
    let metrics = wait_until_idle(&engine).await;
    assert_eq!(metrics.status, 200);
    assert!(metrics.head.contains("content-type: text/plain; version=0.0.4"), "{}", metrics.head);
    for (name, kind) in METRICS {
        let declared = format!("# TYPE {name} {kind}\n");
        assert!(metrics.body.contains(&declared), "{declared} is not in {}", metrics.body);
    }
    let buckets = r#"etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} "#;
    assert!(metrics.body.contains(buckets), "{}", metrics.body);
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn by_etcd() {
    if let Some(etcd) = Engine::etcd().await {
        check_http_api(etcd).await;
    }
}

#[tokio::test]
async fn by_one_voter() {
    check_http_api(Engine::one_voter().await).await;
}

#[tokio::test]
async fn by_a_follower() {
    check_http_api(Engine::a_follower().await).await;
}
