use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use crate::routing::Routing;
use mesoform_endpoints::{Health, Table};
use mesoform_settings::RouteSettings;
use std::sync::Arc;

#[tokio::test]
#[ignore = "needs curl"]
async fn healthy_instances_take_turns_and_are_counted() {
    let [a, b, c] =
        [TestInstance::web("a").await, TestInstance::web("b").await, TestInstance::web("c").await];
    let mut www = app("/www", &[], &[&a, &b, &c]);
    Arc::make_mut(www.instances.get_mut("c").unwrap()).health = Health::Unhealthy;
    let balancer = TestBalancer::serving([www]).await;
    assert_eq!(balancer.get("www.example.com/[1-4]").await, "abab");
    assert_eq!(balancer.curl(&["-H", "Host: WWW.Example.com.:80", "other"]).await, "a");
    assert_eq!(balancer.curl(&["--request-target", "http://www.example.com/", "other"]).await, "b");
    let metrics = balancer.metrics().await;
    assert_contains(&metrics, "balancer_requests_total{app=\"/www\",code=\"2xx\"} 6\n");
    assert_contains(&metrics, "balancer_response_seconds_bucket{app=\"/www\",le=\"+Inf\"} 6\n");
    assert_contains(&metrics, "balancer_instances{app=\"/www\"} 2\n");
}

#[tokio::test]
#[ignore = "needs curl"]
async fn errors_say_what_is_missing() {
    let (web, silent) = (TestInstance::web("web").await, TestInstance::silent("silent"));
    let mut balancer = TestBalancer::new();
    balancer.start(Vec::new());
    assert_contains(&balancer.get("www.example.com").await, "has not received the list of apps");
    balancer
        .set_apps([
            app("/empty", &[], &[]),
            app("/silent", &[], &[&silent]),
            app("/slow", &[("MESOFORM_TIMEOUT_SECONDS", "1")], &[&web]),
            app("/private", &[("MESOFORM_EXPOSE", "false")], &[&web]),
            app("/guarded", &[("HAPROXY_0_AUTH", "realm:user:no hash")], &[&web]),
        ])
        .await;
    for (host, start) in [
        ("other", "404 Not Found\n\nNo app has this host name."),
        ("private", "404"),
        ("guarded", "404"),
        ("empty", "503 Service Unavailable\n\nThe app has no running, healthy instance."),
        ("silent", "502 Bad Gateway\n\nNo instance of the app accepts connections."),
        ("slow", "504 Gateway Timeout\n\nThe app did not answer within 1s"),
    ] {
        let answer = balancer.get(&format!("{host}.example.com/hold")).await;
        assert!(answer.starts_with(start), "{host}: {answer}");
    }
}

#[tokio::test]
#[ignore = "needs curl"]
async fn longest_path_wins_however_it_is_spelt() {
    let (site, admin) = (TestInstance::web("site").await, TestInstance::web("admin").await);
    let balancer = TestBalancer::serving([
        app("/site", &[("HAPROXY_0_VHOST", "site.org,*.site.org")], &[&site]),
        app(
            "/admin",
            &[("HAPROXY_0_VHOST", "site.org"), ("HAPROXY_0_PATH", "-i /admin")],
            &[&admin],
        ),
    ])
    .await;
    for (url, start) in [
        ("site.org/", "site"),
        ("any.site.org/admin", "site"),
        ("site.org/x?/admin", "site"),
        ("site.org/Admin/x", "admin"),
        ("site.org//%61dmin", "admin"),
        ("site.org/x/../admin", "400"),
        ("site.org/admin/%2e%2e%2fx", "400"),
        ("site.org/admin/..;/x", "400"),
        ("admin.example.com/x", "404"),
    ] {
        let answer = balancer.get(url).await;
        assert!(answer.starts_with(start), "{url}: {answer}");
    }
}

#[tokio::test]
#[ignore = "needs curl"]
async fn session_stays_with_its_instance_while_that_exists() {
    let (a, b) = (TestInstance::web("a").await, TestInstance::web("b").await);
    let sticky = [("HAPROXY_0_STICKY", "true")];
    let balancer = TestBalancer::serving([app("/www", &sticky, &[&a, &b])]).await;
    let jar = balancer.dir.path().join("cookies").display().to_string();
    let browse = ["-b", &jar, "-c", &jar, "www.example.com/[1-4]"];
    assert_eq!(balancer.curl(&browse).await, "aaaa");
    balancer.set_apps([app("/www", &sticky, &[&b])]).await;
    assert_eq!(balancer.curl(&browse).await, "bbbb");
    balancer.set_apps([app("/www", &sticky, &[&a, &b])]).await;
    assert_eq!(balancer.curl(&browse).await, "bbbb");
    balancer.set_apps([app("/www", &[("HAPROXY_0_BALANCE", "source")], &[&a, &b])]).await;
    assert!(["aaaa", "bbbb"].contains(&&*balancer.get("www.example.com/[1-4]").await));
}

#[tokio::test]
#[ignore = "needs curl"]
async fn leastconn_avoids_the_busy_instance() {
    let (a, b) = (TestInstance::web("a").await, TestInstance::web("b").await);
    let balancer =
        TestBalancer::serving([app("/www", &[("HAPROXY_0_BALANCE", "leastconn")], &[&a, &b])])
            .await;
    let others = async {
        a.await_held_request().await;
        let answers = balancer.get("www.example.com/[1-4]").await;
        a.release();
        answers
    };
    assert_eq!(
        tokio::join!(balancer.get("www.example.com/hold"), others),
        ("a".into(), "bbbb".into())
    );
}

#[tokio::test]
#[ignore = "needs curl"]
async fn only_trusted_proxies_can_name_the_client() {
    let web = TestInstance::web("web").await;
    let labels = [
        ("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.0/8"),
        ("HAPROXY_0_REDIRECT_TO_HTTPS", "true"),
    ];
    let request = async |balancer: &TestBalancer, clients: &str, scheme: &str| {
        let headers =
            [format!("X-Forwarded-For: {clients}"), format!("X-Forwarded-Proto: {scheme}")];
        balancer.curl(&["-H", &headers[0], "-H", &headers[1], "www.example.com/echo"]).await
    };
    let direct = TestBalancer::serving([app("/www", &labels, &[&web])]).await;
    assert_contains(&request(&direct, "10.0.0.1", "https").await, "403 Forbidden");
    let mut behind = TestBalancer::new();
    behind.settings.trusted_proxies = vec!["127.0.0.0/8".parse().unwrap()];
    behind.start(Vec::new());
    behind.set_apps([app("/www", &labels, &[&web])]).await;
    assert_contains(
        &request(&behind, "10.0.0.1", "https").await,
        "x-forwarded-for: 10.0.0.1, 127.0.0.1\n",
    );
    assert_contains(&request(&behind, "10.0.0.1", "http").await, "https://www.example.com:");
    assert_contains(&request(&behind, "10.0.0.1, 192.0.2.1", "https").await, "403 Forbidden");
}

#[tokio::test]
async fn an_instance_that_needs_a_password_gets_no_request_from_the_previous_router() {
    let (open, closed) = (TestInstance::web("open").await, TestInstance::web("closed").await);
    let host = ("HAPROXY_0_VHOST", "a.example");
    let password = ("HAPROXY_0_AUTH", "Staff:staff:$1$history$qfLfC.igNHWWz9jjrYiZu/");
    let entries =
        [app("/www", &[host], &[&open]), app("/www", &[host, password], &[&open, &closed])];
    let mut routing = Routing::new(RouteSettings {
        domain: None,
        groups: Vec::new(),
        http_port: 80,
        https_port: None,
        ..RouteSettings::default()
    });
    let routers = entries.map(|entry| {
        routing.finish();
        routing.apply(&Table::from_iter([entry])).unwrap()
    });
    let sizes = || routers.each_ref().map(|router| router.backends()[0].pool.size());
    assert_eq!(sizes(), [1, 1]);
    routing.finish();
    assert_eq!(sizes()[1], 2);
}

#[tokio::test]
async fn the_previous_router_serves_until_that_with_moved_ports_is_in_use() {
    let web = TestInstance::web("web").await;
    let old = app("/www", &[("HAPROXY_0_VHOST", "a.example")], &[&web]);
    let mut new = app("/www", &[("HAPROXY_1_VHOST", "a.example")], &[&web]);
    Arc::make_mut(&mut new.app).ports.push(Default::default());
    Arc::make_mut(new.instances.get_mut("web").unwrap()).ports.insert(0, Default::default());
    let mut routing = Routing::new(RouteSettings {
        domain: None,
        groups: Vec::new(),
        http_port: 80,
        https_port: None,
        ..RouteSettings::default()
    });
    let routers = [old, new].map(|entry| routing.apply(&Table::from_iter([entry])).unwrap());
    let sizes = || routers.each_ref().map(|router| router.backends()[0].pool.size());
    assert_eq!(sizes(), [1, 1]);
    routing.finish();
    assert!(routing.busy_tasks().is_empty());
    assert_eq!(sizes(), [0, 1]);
}

#[tokio::test]
#[ignore = "needs curl"]
async fn hidden_and_restricted_routes_reach_no_other_app() {
    let (any, own) = (TestInstance::web("any").await, TestInstance::web("own").await);
    let (private, host) = (("MESOFORM_EXPOSE", "false"), "HAPROXY_0_VHOST");
    let balancer = TestBalancer::serving([
        app("/any", &[(host, "*.site.org,site.org"), ("MESOFORM_DEFAULT_APP", "true")], &[&any]),
        app("/private", &[(host, "private.site.org"), private], &[&own]),
        app("/admin", &[(host, "site.org"), ("HAPROXY_0_PATH", "/admin"), private], &[&own]),
        app("/typo", &[(host, "typo.site.org"), ("HAPROXY_0_AUTH", "alice")], &[&own]),
        app(
            "/office",
            &[(host, "office.site.org"), ("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.0/8")],
            &[&own],
        ),
        app("/root", &[(host, "root.site.org")], &[&own]),
        app("/below", &[(host, "root.site.org"), ("HAPROXY_0_PATH", "/below")], &[&own]),
        app("/stopped", &[(host, "stopped.site.org")], &[]),
        app("/api", &[(host, "api.site.org"), ("HAPROXY_0_PATH", "/v1")], &[&own]),
    ])
    .await;
    for (url, start) in [
        ("private.site.org", "404"),
        ("private.example.com", "404"),
        ("site.org/admin/users", "404"),
        ("site.org//%61dmin", "404"),
        ("typo.site.org", "404"),
        ("office.site.org", "403"),
        ("stopped.site.org", "503"),
        ("site.org/", "any"),
        ("api.site.org/v1", "own"),
        ("api.site.org/v2", "any"),
        ("other.org", "any"),
    ] {
        let answer = balancer.get(url).await;
        assert!(answer.starts_with(start), "{url}: {answer}");
    }
    let options = balancer.curl(&["-X", "OPTIONS", "--request-target", "*", "root.site.org"]).await;
    assert_eq!(options, "own");
}

#[tokio::test]
#[ignore = "needs curl"]
async fn no_spelling_of_a_header_gets_past_its_rule() {
    let web = TestInstance::web("web").await;
    let labels = [("MESOFORM_REQUEST_HEADERS", "X-Admin:||X-User: anon")];
    let balancer = TestBalancer::serving([app("/www", &labels, &[&web])]).await;
    let answer =
        balancer.curl(&["-H", "X_Admin: root", "-H", "X_User: root", "www.example.com/echo"]).await;
    assert!(answer.contains("x-user: anon\n") && !answer.contains("root"), "{answer}");
}
