use super::test_scheduler::{TestScheduler, scheduler, scheduler_without_offers, send};
use axum::body::Body;
use http::{Request, StatusCode};
use insta::assert_snapshot;
use serde_json::json;
use tower::ServiceExt;

async fn scheduler_with_apps() -> TestScheduler {
    let scheduler = scheduler();
    let apps = json!([
        { "id": "/shop/web", "cmd": "serve web", "cpus": 0.1, "labels": { "env": "prod", "team": "a" } },
        { "id": "/shop/db/main", "cmd": "serve db", "cpus": 0.1, "labels": { "env": "test" }, "ports": [] },
        { "id": "/cron", "cmd": "tick", "cpus": 0.1 },
    ]);
    assert_eq!(scheduler.send("PUT", "/v2/apps", apps).await.status, StatusCode::OK);
    scheduler.await_deployments().await;
    scheduler
}

#[tokio::test]
async fn apps_are_found_by_command_id_and_labels() {
    let scheduler = scheduler_with_apps().await;
    for (query, expected) in [
        ("", vec!["/cron", "/shop/db/main", "/shop/web"]),
        ("?cmd=SERVE", vec!["/shop/db/main", "/shop/web"]),
        ("?id=shop/w", vec!["/shop/web"]),
        ("?label=", vec!["/cron", "/shop/db/main", "/shop/web"]),
        ("?label=env", vec!["/shop/db/main", "/shop/web"]),
        ("?label=env==prod", vec!["/shop/web"]),
        ("?label=env!=prod", vec!["/shop/db/main"]),
        ("?label=env%20in%20(prod,test),team", vec!["/shop/web"]),
        ("?label=env%20notin%20(prod)", vec!["/shop/db/main"]),
    ] {
        let response = scheduler.get(&format!("/v2/apps{query}")).await.json();
        let ids: Vec<&str> = response["apps"]
            .as_array()
            .unwrap()
            .iter()
            .map(|a| a["id"].as_str().unwrap())
            .collect();
        assert_eq!(ids, expected, "{query}");
    }
    for invalid in ["(", "env==a/b", "env!=a/b", "env%20in%20(a/b)"] {
        let response = scheduler.get(&format!("/v2/apps?label={invalid}")).await;
        assert_eq!(response.status, StatusCode::UNPROCESSABLE_ENTITY, "{invalid}");
    }
}

#[tokio::test]
async fn extra_and_encoded_slashes_in_paths_are_accepted() {
    let scheduler = scheduler_with_apps().await;
    for path in [
        "/v2/apps/shop/web",
        "/v2/apps//shop/web/",
        "/v2/apps/%2Fshop%2Fweb",
        "//v2//apps/shop//web",
    ] {
        assert_eq!(scheduler.get(path).await.status, StatusCode::OK, "{path}");
    }
    assert_eq!(scheduler.get("/v2/apps/").await.status, StatusCode::OK);
    assert_eq!(scheduler.get("/v2/apps/No%20App").await.message(), "App '/No App' does not exist");
    assert_eq!(scheduler.get("/v2/nothing").await.status, StatusCode::NOT_FOUND);
    assert_eq!(scheduler.get("/").await.status, StatusCode::NOT_FOUND);
    let group = scheduler.get("/v2/apps/shop/*").await.json();
    assert_eq!(group["*"].as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn groups_are_a_tree() {
    let scheduler = scheduler_with_apps().await;
    let root = scheduler.get("/v2/groups").await.json();
    assert_eq!(root["apps"][0]["id"], "/cron");
    assert_eq!(root["groups"][0]["id"], "/shop");
    assert_eq!(root["groups"][0]["groups"][0]["apps"][0]["id"], "/shop/db/main");
    assert_eq!(scheduler.get("/v2/groups/shop/db").await.json()["apps"][0]["id"], "/shop/db/main");
    assert_eq!(scheduler.get("/v2/groups/nope").await.message(), "Group '/nope' does not exist");
}

#[tokio::test]
async fn tasks_are_shown_as_json_and_as_text() {
    let scheduler = scheduler_with_apps().await;
    assert_snapshot!("tasks", scheduler.get("/v2/apps/cron/tasks").await.with_placeholders());
    let text = Request::get("/v2/tasks").header("accept", "text/plain").body(Body::empty());
    let text = send(&scheduler.router, text.unwrap()).await;
    assert_snapshot!("tasks_text", text.with_placeholders());
    let count = |response: super::test_scheduler::TestResponse| {
        response.json()["tasks"].as_array().unwrap().len()
    };
    assert_eq!(count(scheduler.get("/v2/tasks").await), 3);
    assert_eq!(count(scheduler.get("/v2/tasks?status=RUNNING&status=").await), 3);
    assert_eq!(count(scheduler.get("/v2/tasks?status=staging").await), 0);
    assert_eq!(count(scheduler.get("/v2/tasks?status[]=running&status[]=staging").await), 3);
    assert_eq!(count(scheduler.get("/v2/apps/shop/*/tasks").await), 2);
    assert_eq!(count(scheduler.get("/v2/apps/*/tasks").await), 3);
}

#[tokio::test]
async fn the_queue_shows_missing_instances() {
    let scheduler = scheduler_without_offers();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x", "instances": 3 })).await;
    let queue = scheduler.get("/v2/queue").await.json();
    assert_eq!(
        (&queue["queue"][0]["count"], &queue["queue"][0]["app"]["id"]),
        (&json!(3), &json!("/web"))
    );
    assert_eq!(queue["queue"][0]["delay"], json!({ "timeLeftSeconds": 0, "overdue": true }));
    let fields: Vec<&String> = queue["queue"][0].as_object().unwrap().keys().collect();
    // The Python client rejects unknown fields.
    let known_to_python = ["app", "count", "delay", "since", "processedOffersSummary"];
    assert_eq!(fields, known_to_python);
    assert_eq!(
        scheduler.send("DELETE", "/v2/queue//web/delay", "").await.status,
        StatusCode::NO_CONTENT
    );
    let unknown = scheduler.send("DELETE", "/v2/queue/nope/delay", "").await;
    assert_eq!(unknown.message(), "Application /nope not found in tasks queue.");
}

#[tokio::test]
async fn info_describes_the_scheduler() {
    let scheduler = scheduler_with_apps().await;
    assert_eq!(scheduler.get("/ping").await.body, "pong");
    assert_snapshot!("info", scheduler.get("/v2/info").await.with_placeholders());
    assert_snapshot!("status", scheduler.get("/mesoform/status").await.with_placeholders());
    assert_eq!(scheduler.get("/v2/leader").await.json(), json!({ "leader": "h1:8080" }));
    assert_eq!(scheduler.get("/v2/plugins").await.json(), json!({ "plugins": [] }));
    assert_eq!(scheduler.send("POST", "/ping", "").await.status, StatusCode::METHOD_NOT_ALLOWED);
}

/// marathon_exporter reads the JSON, and Prometheus the text.
#[tokio::test]
async fn metrics_have_the_names_of_marathon() {
    let scheduler = scheduler_with_apps().await;
    let metrics = scheduler.get("/metrics").await.json();
    let text = scheduler.get("/metrics/prometheus").await.body;
    for (kind, field, name, value) in [
        ("gauge", "value", "apps.active.gauge", 3),
        ("gauge", "value", "groups.active.gauge", 3),
        ("gauge", "value", "instances.running.gauge", 3),
        ("counter", "count", "deployments.counter", 1),
        ("counter", "count", "tasks.launched.counter", 3),
    ] {
        let shown = &metrics[format!("{kind}s")][format!("marathon.{name}")][field];
        assert_eq!(*shown, value, "{name}");
        let name = format!("marathon_{}", name.replace('.', "_"));
        assert!(text.contains(&format!("# TYPE {name} {kind}\n{name} {value}\n")), "{text}");
    }
    let used = &metrics["counters"]["marathon.mesos.offers.used.counter"]["count"];
    assert!(used.as_u64() > Some(0), "{metrics}");
    assert!(metrics["gauges"]["marathon.uptime.gauge.seconds"]["value"].is_f64(), "{metrics}");
    for kind in ["histograms", "meters", "timers"] {
        assert!(metrics[kind].is_object(), "{kind}");
    }
}

#[tokio::test]
async fn one_version_of_an_app_is_shown() {
    let scheduler = scheduler_with_apps().await;
    let versions = scheduler.get("/v2/apps/cron/versions").await.json();
    let version = versions["versions"][0].as_str().unwrap().to_owned();
    let shown = scheduler.get(&format!("/v2/apps/cron/versions/{version}")).await.json();
    assert_eq!(shown["cmd"], "tick");
    let other = scheduler.get("/v2/apps/cron/versions/2015-01-01T00:00:00.000Z").await;
    assert_eq!(other.status, StatusCode::NOT_FOUND);
    assert_eq!(scheduler.get("/v2/apps/cron/versions/x").await.status, StatusCode::NOT_FOUND);
}

/// With a separate list for each reader, there would be 100 lists in memory.
#[tokio::test]
async fn readers_of_the_same_list_share_its_memory() {
    let scheduler = scheduler_with_apps().await;
    let read = || async {
        let request = Request::get("/v2/apps").body(Body::empty()).unwrap();
        let response = scheduler.router.clone().oneshot(request).await.unwrap();
        assert_eq!(response.headers()["content-type"], "application/json");
        axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap()
    };
    let lists = futures::future::join_all((0..100).map(|_| read())).await;
    let mut addresses: Vec<_> = lists.iter().map(|list| list.as_ptr()).collect();
    addresses.sort();
    addresses.dedup();
    assert!(addresses.len() < 10, "{} lists for 100 readers", addresses.len());
}
