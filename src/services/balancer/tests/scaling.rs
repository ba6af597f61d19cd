//! Apps that are scaled to zero, and the reports for the autoscaler.

use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};

const URL: &str = "http://web.example.com/";
const FROM_ZERO: [(&str, &str); 2] =
    [("MESOFORM_SCALE_METRIC", "requests"), ("MESOFORM_SCALE_MIN", "0")];

#[tokio::test]
#[ignore = "needs curl"]
async fn requests_are_reported_and_held_until_an_instance_listens() {
    let balancer = TestBalancer::serving([app("/web", &FROM_ZERO, &[])]).await;
    assert!(balancer.traffic().is_empty());
    let instance = TestInstance::web("first").await;
    let start = async {
        let are_both_open = async || {
            balancer.traffic().get("/web").is_some_and(|traffic| traffic.open_requests == 2.0)
        };
        eventually("both requests are reported", are_both_open).await;
        balancer.set_apps([app("/web", &FROM_ZERO, &[&instance])]).await;
    };
    let post = ["--data", "a body", URL];
    let (get, post, ()) = tokio::join!(balancer.get(URL), balancer.curl(&post), start);
    assert_contains(&get, "first");
    assert_contains(&post, "first");
    eventually("the app is idle", async || balancer.traffic().is_empty()).await;
}

#[tokio::test]
#[ignore = "needs curl"]
async fn the_time_and_the_number_of_held_requests_are_limited() {
    let mut balancer = TestBalancer::new();
    balancer.limits.held_requests = 1;
    balancer.start(Vec::new());
    let short = [FROM_ZERO[0], FROM_ZERO[1], ("MESOFORM_SCALE_HOLD_SECONDS", "1")];
    let apps = [app("/web", &FROM_ZERO, &[]), app("/short", &short, &[]), app("/plain", &[], &[])];
    balancer.set_apps(apps).await;
    assert_contains(&balancer.get("http://plain.example.com/").await, "no running, healthy");
    assert_contains(&balancer.get("http://short.example.com/").await, "did not start within 1s");
    let second = async {
        eventually("one is held", async || balancer.traffic().contains_key("/web")).await;
        balancer.get(URL).await
    };
    tokio::select! {
        first = balancer.get(URL) => panic!("the first request was not held: {first}"),
        second = second => assert_contains(&second, "too many open requests"),
    }
}
