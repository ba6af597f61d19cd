//! The scheduler's routes for the web UI.

use super::test_scheduler::scheduler;
use axum::body::Body;
use futures::StreamExt as _;
use http::Request;
use serde_json::json;
use tower::ServiceExt as _;

#[tokio::test]
async fn instances_are_read_in_pages() {
    let scheduler = scheduler();
    let app = json!({ "id": "/shop/web", "cmd": "x", "cpus": 0.1, "instances": 5 });
    scheduler.send("POST", "/v2/apps", app).await;
    scheduler.await_deployments().await;
    let mut all = scheduler.get("/v2/tasks").await.json()["tasks"].take();
    all.as_array_mut().unwrap().iter_mut().for_each(|task| task["address"] = json!(null));
    let page = scheduler.get("/mesoform/instances?app=/shop/web&offset=3&limit=9").await.json();
    assert_eq!(page, json!({ "total": 5, "offset": 3, "items": [all[3], all[4]] }));
    let page = scheduler.get("/mesoform/instances?q=running+h2&sort=-id&limit=1").await.json();
    assert_eq!(page, json!({ "total": 5, "offset": 0, "items": [all[4]] }));
    assert_eq!(scheduler.get("/mesoform/instances?app=/shop").await.status, 404);
    assert_eq!(scheduler.get("/mesoform/instances?sort=size").await.status, 400);
}

#[tokio::test]
async fn changes_name_only_their_topics() {
    let scheduler = scheduler();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    scheduler.await_deployments().await;
    let request = Request::get("/mesoform/changes/scheduler").body(Body::empty()).unwrap();
    let response = scheduler.router.clone().oneshot(request).await.unwrap();
    let mut events = response.into_body().into_data_stream();
    let mut next = async || events.next().await.unwrap().unwrap();
    let change = |topics: &str| format!("event: change\ndata: {{\"topics\":[{topics}]}}\n\n");
    assert_eq!(next().await, change(r#""apps","deployments","jobs","agents""#));
    scheduler.send("PUT", "/v2/apps/web", json!({ "env": { "KEY": "secret" } })).await;
    scheduler.await_deployments().await;
    assert_eq!(next().await, change(r#""apps","deployments""#));
    scheduler.send("PUT", "/mesoform/drained/h9", "").await;
    assert!(next().await.ends_with(b"\"agents\"]}\n\n"));
}

#[tokio::test]
async fn the_overview_says_which_apps_have_no_memory_limit() {
    let scheduler = scheduler();
    for (id, limit) in [("/free", json!("unlimited")), ("/limited", json!(512))] {
        let app = json!({ "id": id, "cmd": "x", "cpus": 0.1, "resourceLimits": { "mem": limit } });
        scheduler.send("POST", "/v2/apps", app).await;
    }
    let apps = scheduler.get("/mesoform/overview").await.json()["apps"].take();
    assert_eq!([&apps[0]["unlimitedMem"], &apps[1]["unlimitedMem"]], [&json!(true), &json!(null)]);
}
