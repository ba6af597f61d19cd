use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use super::{eventually, exchange, read_to_end};
use crate::Limits;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;

const GET: &str = "GET / HTTP/1.1\r\nHost: www.example.com\r\n\r\n";
const SHORT: Duration = Duration::from_millis(300);

async fn limited(web: &TestInstance, change: fn(&mut Limits)) -> TestBalancer {
    let mut balancer = TestBalancer::new();
    change(&mut balancer.limits);
    balancer.start(Vec::new());
    balancer.set_apps([app("/www", &[("MESOFORM_MAX_BODY_MB", "1")], &[web])]).await;
    balancer
}

#[tokio::test]
#[ignore = "needs curl"]
async fn oversized_requests_are_refused() {
    let web = TestInstance::web("web").await;
    let balancer = limited(&web, |_| {}).await;
    let header = |size| format!("X-Large: {}", "x".repeat(size));
    assert_eq!(balancer.curl(&["-H", &header(30_000), "www.example.com"]).await, "web");
    assert_contains(
        &balancer.curl(&["-H", &header(40_000), "www.example.com"]).await,
        "431 Request Header",
    );
    let file = balancer.dir.path().join("body");
    let upload = ["-T", file.to_str().unwrap(), "www.example.com/echo"];
    std::fs::write(&file, "x".repeat(1 << 20)).unwrap();
    assert!(balancer.curl(&upload).await.len() > 1 << 20);
    std::fs::write(&file, "x".repeat((1 << 20) + 1)).unwrap();
    for header in ["Expect: 100-continue", "Expect:", "Transfer-Encoding: chunked"] {
        let answer = balancer.curl(&[&["-H", header], &upload[..]].concat()).await;
        assert_contains(&answer, "larger than 1048576 bytes");
    }
}

#[tokio::test]
async fn slow_clients_are_disconnected() {
    let web = TestInstance::web("web").await;
    let balancer = limited(&web, |limits| limits.first_request = SHORT).await;
    for start in ["", "GET / HTTP/1.1\r\nHost:", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"] {
        let mut stream = balancer.connect().await;
        exchange(&mut stream, start, "").await;
        assert!(!read_to_end(&mut stream).await.contains("web"));
    }
    let balancer =
        limited(&web, |limits| (limits.keep_alive, limits.body_pause) = (SHORT, SHORT)).await;
    let mut stream = balancer.connect().await;
    exchange(&mut stream, GET, "web").await;
    exchange(&mut stream, "GET / HT", "").await;
    assert_eq!(read_to_end(&mut stream).await, "");

    // No pause is too long, but the rate is too low.
    let (mut from, mut to) = balancer.connect().await.into_split();
    to.write_all(b"POST /echo HTTP/1.1\r\nHost: www.example.com\r\nContent-Length: 9999\r\n\r\n")
        .await
        .unwrap();
    tokio::spawn(async move {
        while to.write_all(b"x").await.is_ok() {
            tokio::time::sleep(SHORT / 5).await;
        }
    });
    let mut status = [0; 12];
    tokio::io::AsyncReadExt::read_exact(&mut from, &mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 408");
}

#[tokio::test]
#[ignore = "needs curl"]
async fn response_that_stalls_is_aborted() {
    let mut stalling = TestInstance::silent("stalling");
    stalling
        .serve(async |mut stream| {
            exchange(&mut stream, "", "\r\n\r\n").await;
            exchange(
                &mut stream,
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n",
                "",
            )
            .await;
            read_to_end(&mut stream).await;
        })
        .await;
    let balancer = limited(&stalling, |limits| limits.response = Duration::from_secs(1)).await;
    assert_contains(&balancer.get("www.example.com").await, "xcurl: (18)");
}

#[tokio::test]
#[ignore = "needs curl"]
async fn client_gets_only_its_share_of_connections() {
    let web = TestInstance::web("web").await;
    let balancer = limited(&web, |limits| limits.connections_per_client = 1).await;
    let mut first = balancer.connect().await;
    exchange(&mut first, GET, "web").await;
    assert_eq!(read_to_end(&mut balancer.connect().await).await, "");
    assert_eq!(balancer.curl(&["--interface", "127.0.0.2", "www.example.com"]).await, "web");
    assert_contains(&balancer.metrics().await, "balancer_refused_connections_total 1\n");
    drop(first);
    eventually("the slot is free", async || balancer.get("www.example.com").await == "web").await;
}
