//! What proxies, monitors and clients in front of the balancer depend on.

use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use super::{eventually, exchange, read_to_end};
use mesoform_identity::Authority;
use mesoform_skip::Port;
use std::net::{Ipv6Addr, TcpListener};
use tokio::net::TcpStream;

fn behind_proxies() -> TestBalancer {
    let mut balancer = TestBalancer::new();
    balancer.settings.trusted_proxies = vec!["127.0.0.0/8".parse().unwrap()];
    balancer.settings.proxy_protocol = true;
    balancer.start(Vec::new());
    balancer
}

#[tokio::test]
#[ignore = "needs curl"]
async fn apps_get_the_port_of_the_proxy() {
    let (web, balancer) = (TestInstance::web("web").await, behind_proxies());
    balancer.set_apps([app("/www", &[], &[&web])]).await;
    for (header, port) in
        [("Accept: */*", 443), ("Host: www.example.com:8443", 8443), ("X-Forwarded-Port: 444", 444)]
    {
        let answer = balancer
            .curl(&["-H", "X-Forwarded-Proto: https", "-H", header, "www.example.com/echo"])
            .await;
        assert_contains(&answer, &format!("x-forwarded-port: {port}\n"));
    }
}

#[tokio::test]
async fn proxy_protocol_names_the_client_of_a_tcp_port() {
    let (mut instance, port, balancer) =
        (TestInstance::silent("db"), Port::reserve(), behind_proxies());
    instance.serve(async |mut stream| drop(exchange(&mut stream, "hello", "").await)).await;
    let number = port.address().port().to_string();
    let labels = [
        ("HAPROXY_GROUP", "external"),
        ("HAPROXY_0_MODE", "tcp"),
        ("HAPROXY_0_PORT", &number),
        ("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.0/8 127.0.0.1"),
    ];
    balancer.set_apps([app("/db", &labels, &[&instance])]).await;
    for (header, answer) in [
        ("PROXY TCP4 10.0.0.7 10.0.0.1 4711 5432\r\n", "hello"),
        ("PROXY TCP4 192.0.2.7 10.0.0.1 4711 5432\r\n", ""),
        ("PROXY TCP4 nonsense\r\n", ""),
        ("", "hello"),
    ] {
        let mut stream = TcpStream::connect(port.address()).await.unwrap();
        exchange(&mut stream, header, "").await;
        assert_eq!(read_to_end(&mut stream).await, answer, "{header}");
    }
}

/// The feed of these tests has no scheduler.
#[tokio::test]
#[ignore = "needs curl"]
async fn balancer_that_reaches_nothing_is_unhealthy() {
    let (mut web, balancer) = (TestInstance::web("web").await, behind_proxies());
    let health =
        async || balancer.curl(&["-w", "%{http_code}", "any/.well-known/mesoform-health"]).await;
    assert_eq!(health().await, "The load balancer has not received the list of apps yet.\n503");
    balancer.set_apps([app("/www", &[], &[&web])]).await;
    assert_eq!(health().await, "ok\n200");
    web.kill();
    eventually("the balancer is cut off", async || {
        health().await.ends_with("nor an instance.\n503")
    })
    .await;
}

#[tokio::test]
#[ignore = "needs curl"]
async fn balancer_is_unhealthy_only_while_another_one_reaches_an_instance() {
    let authority = Authority::create("test").unwrap();
    let mut balancers = [(); 2].map(|()| TestBalancer::of_cluster(&authority));
    let peers =
        Vec::from_iter(balancers.iter().map(|balancer| balancer.settings.api.advertise.clone()));
    let mut instances = [TestInstance::web("a").await, TestInstance::web("b").await];
    for (balancer, instance) in balancers.iter_mut().zip(&instances) {
        balancer.settings.peers = peers.clone();
        balancer.follow_a_scheduler();
        balancer.start(Vec::new());
        balancer.set_apps([app("/www", &[], &[instance])]).await;
    }
    let health =
        async |number: usize| balancers[number].curl(&["any/.well-known/mesoform-health"]).await;
    assert_eq!(health(0).await, "ok\n");

    instances[0].kill();
    eventually("the first balancer is cut off", async || {
        health(0).await.contains("unlike the other")
    })
    .await;
    assert_eq!(health(1).await, "ok\n");

    instances[1].kill();
    eventually("the app is broken for all", async || {
        assert_eq!(health(1).await, "ok\n");
        health(0).await == "ok\n"
    })
    .await;
}

#[tokio::test]
#[ignore = "needs curl"]
async fn upgraded_cluster_takes_ipv6_only_with_the_setting() {
    if TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_err() {
        return mesoform_skip::skip("this machine has no IPv6");
    }
    let web = TestInstance::web("web").await;
    for (setting, part) in [(None, "curl: (7)"), (Some(true), "x-forwarded-for: ::1\n")] {
        let mut balancer = TestBalancer::new();
        balancer.settings.ipv6 = setting;
        balancer.start(Vec::new());
        balancer.set_apps([app("/www", &[], &[&web])]).await;
        let url = format!("http://[::1]:{}/echo", balancer.http.address().port());
        assert_contains(&balancer.curl(&["-g", "-H", "Host: www.example.com", &url]).await, part);
        assert_eq!(balancer.get("www.example.com").await, "web");
    }
}
