//! Changes and faults that must cost no request.

use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use super::{eventually, exchange, read_to_end};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

#[tokio::test]
#[ignore = "needs curl"]
async fn draining_instance_is_busy_until_its_last_response() {
    let (old, new) = (TestInstance::web("old").await, TestInstance::web("new").await);
    let balancer = TestBalancer::serving([app("/www", &[], &[&old])]).await;
    let deployment = async {
        old.await_held_request().await;
        let mut www = app("/www", &[("version", "2")], &[&old, &new]);
        Arc::make_mut(www.instances.get_mut("old").unwrap()).is_draining = true;
        balancer.set_apps([www]).await;
        assert_eq!(balancer.get("www.example.com/[1-2]").await, "newnew");
        assert_eq!(balancer.busy_tasks(), ["old"]);
        old.release();
    };
    assert_eq!(tokio::join!(balancer.get("www.example.com/hold"), deployment).0, "old");
    eventually("the instance is idle", async || balancer.busy_tasks().is_empty()).await;
}

#[tokio::test]
#[ignore = "needs curl"]
async fn dead_instance_is_avoided_until_it_returns() {
    let (mut a, b) = (TestInstance::web("a").await, TestInstance::web("b").await);
    let balancer = TestBalancer::serving([app("/www", &[], &[&a, &b])]).await;
    assert_eq!(balancer.get("www.example.com/[1-2]").await, "ab");
    a.kill();
    assert_eq!(balancer.get("www.example.com/[1-4]").await, "bbbb");
    assert_eq!(balancer.curl(&["-d", "data", "www.example.com/[1-4]"]).await, "bbbb");
    a.serve_web().await;
    eventually("a answers again", async || balancer.get("www.example.com").await == "a").await;
}

#[tokio::test]
#[ignore = "needs curl"]
async fn only_idempotent_requests_are_delivered_twice() {
    let (mut instance, received) = (TestInstance::silent("closing"), Arc::new(AtomicUsize::new(0)));
    let counter = received.clone();
    // Closes each connection when its second request has arrived.
    instance
        .serve(move |mut stream| {
            let counter = counter.clone();
            async move {
                for response in ["", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"] {
                    exchange(&mut stream, response, "\r\n\r\n").await;
                    counter.fetch_add(1, SeqCst);
                }
            }
        })
        .await;
    let mut balancer = TestBalancer::new();
    balancer.limits.threads = 1;
    balancer.start(Vec::new());
    balancer.set_apps([app("/www", &[], &[&instance])]).await;
    assert_eq!(balancer.get("www.example.com/[1-3]").await, "okokok");
    assert_eq!(received.swap(0, SeqCst), 5);
    // On a slow machine, the first one finds no recent connection.
    let answers = balancer.curl(&["-X", "POST", "www.example.com/[1-2]"]).await;
    assert_contains(&answers, "502 Bad Gateway");
    assert_eq!(received.load(SeqCst), 2);
}

#[tokio::test]
#[ignore = "needs curl"]
async fn request_waits_for_a_new_instance_without_health_check() {
    let mut instance = TestInstance::silent("new");
    let mut www = app("/www", &[], &[&instance]);
    Arc::make_mut(&mut www.app).has_health_checks = false;
    let mut balancer = TestBalancer::new();
    balancer.limits.instance_start = Duration::from_secs(60);
    balancer.start(Vec::new());
    balancer.set_apps([www]).await;
    let start = async {
        let is_waiting = async || balancer.metrics().await.contains("in_flight{app=\"/www\"} 1");
        eventually("the request waits", is_waiting).await;
        instance.serve_web().await;
    };
    let (answer, ()) = tokio::join!(balancer.curl(&["-d", "data", "www.example.com/echo"]), start);
    assert!(answer.ends_with("\ndata"), "{answer}");
}

#[tokio::test]
async fn old_balancer_finishes_its_requests_beside_the_new_one() {
    const GET: &str = "GET / HTTP/1.1\r\nHost: www.example.com\r\n\r\n";
    let web = TestInstance::web("web").await;
    let mut balancer = TestBalancer::new();
    balancer.limits.last_keep_alive = Duration::from_secs(60);
    balancer.set_apps([app("/www", &[], &[&web])]).await;
    let kept_by_systemd = TcpListener::bind(balancer.http.address()).unwrap();
    balancer.start(vec![kept_by_systemd.try_clone().unwrap()]);
    let (mut busy, mut idle) = (balancer.connect().await, balancer.connect().await);
    exchange(&mut busy, &GET.replace(" / ", " /hold "), "").await;
    web.await_held_request().await;

    balancer.stop.cancel();
    let old = balancer.serving.take().unwrap();
    let is_told = async || exchange(&mut idle, GET, "web").await.contains("connection: close");
    eventually("the client is told to reconnect", is_told).await;
    let mut waiting = balancer.connect().await;
    balancer.start(vec![kept_by_systemd]);
    assert_contains(&exchange(&mut waiting, GET, "web").await, "200 OK");
    assert!(!old.is_finished());
    web.release();
    assert_contains(&read_to_end(&mut busy).await, "200 OK");
    old.await.unwrap();
}

#[tokio::test]
#[ignore = "needs curl"]
async fn frozen_instance_holds_only_a_few_requests() {
    let (mut frozen, web) = (TestInstance::silent("frozen"), TestInstance::web("web").await);
    frozen.serve(async |_open| std::future::pending().await).await;
    let balancer = TestBalancer::serving([app("/www", &[], &[&frozen, &web])]).await;
    let mut waiting = Vec::new();
    for _ in 0..4 {
        waiting.push(balancer.connect().await);
        exchange(
            waiting.last_mut().unwrap(),
            "GET / HTTP/1.1\r\nHost: www.example.com\r\n\r\n",
            "",
        )
        .await;
        let in_flight = format!("in_flight{{app=\"/www\"}} {}", waiting.len());
        eventually("the request waits", async || balancer.metrics().await.contains(&in_flight))
            .await;
        assert_eq!(balancer.get("www.example.com").await, "web");
    }
    assert_eq!(balancer.get("www.example.com/[1-9]").await, "web".repeat(9));
}
