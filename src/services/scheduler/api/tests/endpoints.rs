//! The table of endpoints, from the API through mutual TLS to a follower.

use super::cluster::Cluster;
use super::test_scheduler::{TestScheduler, api_server, candidate, elected, scheduler_with_feed};
use crate::api::Role as SchedulerRole;
use crate::engine::tests::memory::QuorumState;
use http::StatusCode;
use mesoform_endpoints::{Acknowledgement, App, Feed, FeedStatus, Health, Privacy, Role, Table};
use mesoform_settings::{DiscoverySettings, Expose, FeedSettings, NameSettings, RouteSettings};
use serde_json::json;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

const LIMIT: Duration = Duration::from_secs(30);

fn with_balancer() -> DiscoverySettings {
    let domain = Some("example.com".to_owned());
    DiscoverySettings {
        names: Some(NameSettings { zone: "weave.local".to_owned() }),
        routes: Some(RouteSettings {
            domain,
            groups: Vec::new(),
            http_port: 80,
            https_port: None,
            ..RouteSettings::default()
        }),
        balancers: vec!["h1".to_owned()],
        overlay: None,
        ..DiscoverySettings::default()
    }
}

fn settings(cluster: &Cluster, role: Role, schedulers: &[&str], dir: &Path) -> FeedSettings {
    FeedSettings {
        cluster: "demo".to_owned(),
        address: "192.0.2.1".to_owned(),
        services: [("agent".to_owned(), 5051)].into(),
        schedulers: schedulers.iter().map(|address| (*address).to_owned()).collect(),
        pki: cluster.pki(role),
        data_dir: dir.to_owned(),
    }
}

async fn table_where(feed: &mut Feed, condition: impl Fn(&Table) -> bool) -> Arc<Table> {
    let found = feed.tables.wait_for(|table| table.as_deref().is_some_and(&condition));
    timeout(LIMIT, found).await.unwrap().unwrap().clone().unwrap()
}

fn servable(table: &Table) -> usize {
    let instances = table.apps.values().flat_map(|entry| entry.instances.values());
    instances.filter(|instance| instance.is_servable()).count()
}

async fn create_web(scheduler: &TestScheduler, health_path: &str) {
    let app = json!({
        "id": "/web", "cmd": "serve", "cpus": 0.1, "instances": 2, "env": { "PASSWORD": "s3cret" },
        "healthChecks": [{ "path": health_path, "gracePeriodSeconds": 0, "maxConsecutiveFailures": 0 }],
    });
    assert_eq!(scheduler.send("POST", "/v2/apps", app).await.status, StatusCode::CREATED);
}

#[tokio::test]
async fn follower_finds_the_leader_and_keeps_the_table_after_its_restart() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let scheduler = scheduler_with_feed(DiscoverySettings::default());
    let leader = cluster.serve(Role::Scheduler, scheduler.router.clone()).await;
    let (_role, roles) = watch::channel(SchedulerRole::Standby { leader: Some(elected(&leader)) });
    let standby = api_server(roles, candidate("h2:8080"), QuorumState::Available).router();
    let standby = cluster.serve(Role::Scheduler, standby).await;
    let (settings, stop) =
        (settings(&cluster, Role::Dns, &[&standby], dir.path()), CancellationToken::new());
    let mut feed = Feed::start(&settings, Role::Dns, &stop).await.unwrap();

    create_web(&scheduler, "/").await;
    let table = table_where(&mut feed, |table| servable(table) == 2).await;
    let instance = table.apps["/web"].instances.values().next().unwrap();
    assert_eq!(instance.endpoint(0).unwrap().ip().to_string(), "192.0.2.2");
    assert_eq!(table.hosts["h1"].services["agent"], 5051);
    assert_eq!(table.leaders.scheduler.as_ref().unwrap().host, "h1");
    assert!(!format!("{table:?}").contains("s3cret"));
    let status = FeedStatus::query(dir.path()).await.unwrap();
    assert_eq!((status.scheduler, status.apps, status.instances), (Some(leader), 1, 2));

    scheduler.abdicated.cancel();
    let restarted = async {
        loop {
            let stop = CancellationToken::new();
            let feed = Feed::start(&settings, Role::Dns, &stop).await.unwrap();
            stop.cancel();
            // The first follower writes its copy at most once a second.
            if let Some(copy) = feed.tables.borrow().clone().filter(|copy| servable(copy) == 2) {
                return copy;
            }
        }
    };
    assert_eq!(timeout(LIMIT, restarted).await.unwrap().apps, table.apps);
    assert_eq!(feed.tables.borrow().as_ref().unwrap().apps, table.apps);
}

#[tokio::test]
async fn instances_are_killed_when_the_balancer_has_released_them() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let scheduler = scheduler_with_feed(with_balancer());
    let leader = cluster.serve(Role::Scheduler, scheduler.router.clone()).await;
    let settings = settings(&cluster, Role::Balancer, &[&leader], dir.path());
    let mut feed = Feed::start(&settings, Role::Balancer, &CancellationToken::new()).await.unwrap();
    create_web(&scheduler, "/").await;
    table_where(&mut feed, |table| servable(table) == 2).await;
    scheduler.await_deployments().await;

    scheduler.send("DELETE", "/v2/apps/web", "").await;
    let table = table_where(&mut feed, |table| servable(table) == 0).await;
    let tasks: Vec<_> = table.apps["/web"].instances.keys().cloned().collect();
    assert_eq!(tasks.len(), 2);
    let busy = [tasks[0].clone()].into();
    feed.acknowledgement.send_replace(Some(Acknowledgement { position: table.position, busy }));
    let table = table_where(&mut feed, |table| table.apps["/web"].instances.len() == 1).await;
    assert!(table.apps["/web"].instances.contains_key(&tasks[0]));

    let idle = Acknowledgement { position: table.position, ..Acknowledgement::default() };
    feed.acknowledgement.send_replace(Some(idle));
    let gone = table_where(&mut feed, |table| table.apps.is_empty());
    timeout(Duration::from_secs(20), gone).await.expect("before the time limit of the drain");
}

#[tokio::test]
async fn failing_instances_are_not_servable() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let scheduler = scheduler_with_feed(DiscoverySettings::default());
    let leader = cluster.serve(Role::Scheduler, scheduler.router.clone()).await;
    let settings = settings(&cluster, Role::Dns, &[&leader], dir.path());
    let mut feed = Feed::start(&settings, Role::Dns, &CancellationToken::new()).await.unwrap();
    create_web(&scheduler, "/fails").await;
    let table = table_where(&mut feed, |table| {
        assert_eq!(servable(table), 0);
        let mut instances = table.apps.values().flat_map(|entry| entry.instances.values());
        instances.any(|instance| instance.health == Health::Unhealthy)
    });
    table.await;
}

#[tokio::test]
async fn certificates_of_followers_open_only_the_feed_and_no_others_open_it() {
    let cluster = Cluster::new();
    let scheduler = scheduler_with_feed(DiscoverySettings::default());
    let leader = cluster.serve(Role::Scheduler, scheduler.router.clone()).await;
    for (role, method, path) in [
        (Role::Dns, "GET", "/v2/apps"),
        (Role::Dns, "GET", "/mesoform/status"),
        (Role::Balancer, "POST", "/v2/apps"),
        (Role::Balancer, "GET", "/metrics"),
        (Role::Overlay, "POST", "/mesoform/endpoints"),
        (Role::Quorum, "POST", "/mesoform/endpoints"),
    ] {
        let tls = cluster.identity(role).client_config(&[b"http/1.1"]).unwrap();
        let client =
            reqwest::Client::builder().no_proxy().tls_backend_preconfigured((*tls).clone());
        let request = client
            .build()
            .unwrap()
            .request(method.parse().unwrap(), format!("https://{leader}{path}"));
        assert_eq!(request.send().await.unwrap().status(), StatusCode::FORBIDDEN, "{role} {path}");
    }
}

#[tokio::test]
async fn app_becomes_public_only_after_its_private_instances_have_ended() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let expose = Some(Expose::Labelled);
    let scheduler =
        scheduler_with_feed(DiscoverySettings { expose, balancers: Vec::new(), ..with_balancer() });
    let leader = cluster.serve(Role::Scheduler, scheduler.router.clone()).await;
    let settings = settings(&cluster, Role::Dns, &[&leader], dir.path());
    let mut feed = Feed::start(&settings, Role::Dns, &CancellationToken::new()).await.unwrap();
    for (step, (path, is_labelled, expected)) in [
        ("/1", false, Privacy::Private),
        ("/fails", true, Privacy::Private),
        ("/2", true, Privacy::Public),
        ("/2", false, Privacy::Private),
        ("/2", true, Privacy::Public),
        ("/fails", true, Privacy::Public),
    ]
    .into_iter()
    .enumerate()
    {
        let marker = (step + 1).to_string();
        let labels = json!({
            "MESOFORM_EXPOSE": if is_labelled { "true" } else { "" },
            "MESOFORM_TIMEOUT_SECONDS": marker, "MESOFORM_MIN_RUN_SECONDS": "0",
        });
        let checks = json!([{ "protocol": "HTTP", "path": path, "intervalSeconds": 2, "timeoutSeconds": 1 }]);
        let app = json!({ "cmd": "serve", "cpus": 0.1, "healthChecks": checks, "labels": labels });
        scheduler.send("PUT", "/v2/apps/web?force=true", app).await;
        if path != "/fails" {
            scheduler.await_deployments().await;
        }
        let is_expected =
            |app: &App| app.labels["MESOFORM_TIMEOUT_SECONDS"] == marker && app.privacy == expected;
        table_where(&mut feed, |table| table.apps.values().any(|it| is_expected(&it.app))).await;
        let addresses = scheduler.get("/mesoform/addresses/web").await.json();
        assert_eq!(addresses["private"], expected == Privacy::Private, "{step}: {addresses}");
    }
}

#[tokio::test]
async fn label_is_proposed_only_if_it_gives_a_url() {
    let expose = Some(Expose::Labelled);
    let scheduler = scheduler_with_feed(DiscoverySettings { expose, ..with_balancer() });
    for (labels, is_proposed) in
        [(json!({}), true), (json!({ "HAPROXY_0_ENABLED": "false" }), false)]
    {
        let app = json!({ "cmd": "serve", "instances": 0, "labels": labels });
        scheduler.send("PUT", "/v2/apps/web?force=true", app).await;
        let hint = scheduler.get("/mesoform/addresses/web").await.json()["url_hint"].to_string();
        assert_eq!(hint.contains("MESOFORM_EXPOSE=true"), is_proposed, "{hint}");
    }
}

#[tokio::test]
async fn api_shows_urls_names_and_warnings() {
    let scheduler = scheduler_with_feed(with_balancer());
    let labels = json!({ "MESOFORM_DRAIN_DELAY_SECONDS": "soon" });
    let app = json!({ "id": "/shop/web", "cmd": "serve", "instances": 0, "labels": labels });
    scheduler.send("POST", "/v2/apps", app).await;
    let addresses = scheduler.get("/mesoform/addresses/shop/web").await.json();
    assert_eq!(addresses["urls"], json!(["http://web-shop.example.com"]));
    assert_eq!(addresses["names"][0], "web-shop.marathon.mesos");
    assert!(addresses["warnings"][0].as_str().unwrap().contains("MESOFORM_DRAIN_DELAY_SECONDS"));
    let all = scheduler.get("/mesoform/addresses").await.json();
    assert_eq!(all, json!({ "apps": { "/shop/web": addresses }, "is_labelled": false }));
    assert_eq!(scheduler.get("/mesoform/addresses/shop").await.status, StatusCode::NOT_FOUND);
}
