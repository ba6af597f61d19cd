//! `/v2/pods`, and pods in the other routes.

use super::test_scheduler::{TestScheduler, scheduler, scheduler_without_offers};
use http::StatusCode;
use serde_json::{Value, json};

fn pod(id: &str) -> Value {
    let container = |name: &str| {
        json!({
            "name": name, "exec": { "command": { "shell": "run" } },
            "resources": { "cpus": 0.1, "mem": 16 }, "endpoints": [{ "name": name }],
        })
    };
    json!({
        "id": id, "containers": [container("web"), container("log")],
        "executorResources": { "disk": 0 },
    })
}

async fn scheduler_with_pod() -> TestScheduler {
    let scheduler = scheduler();
    let created = scheduler.send("POST", "/v2/pods", pod("/shop/web")).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    assert!(created.headers.contains_key("marathon-deployment-id"));
    scheduler.await_deployments().await;
    scheduler
}

#[tokio::test]
async fn a_pod_is_created_changed_and_deleted() {
    let scheduler = scheduler_with_pod().await;
    insta::assert_snapshot!(scheduler.get("/v2/pods/shop/web::status").await.with_placeholders());
    let again = scheduler.send("POST", "/v2/pods", pod("/shop/web")).await;
    assert_eq!(again.message(), "A pod with id [/shop/web] already exists.");
    let elsewhere = scheduler.send("PUT", "/v2/pods/other", pod("/shop/web")).await;
    assert_eq!(elsewhere.status, StatusCode::BAD_REQUEST);

    let first = scheduler.get("/v2/pods").await.json()[0].clone();
    let instances = async || scheduler.get("/v2/pods/::status").await.json()[0]["instances"].take();
    let old = instances().await[0]["id"].as_str().unwrap().to_owned();
    let mut scaled = first.clone();
    scaled["scaling"]["instances"] = 2.into();
    let changed = scheduler.send("PUT", "/v2/pods//shop/web", &scaled).await;
    assert_eq!((changed.status, changed.headers.get("warning")), (StatusCode::OK, None));
    scheduler.await_deployments().await;
    assert!(instances().await.to_string().contains(&old), "scaling replaces no instance");

    let versions = scheduler.get("/v2/pods/shop/web::versions").await.json();
    let oldest = format!("/v2/pods/shop/web::versions/{}", versions[1].as_str().unwrap());
    assert_eq!(scheduler.get(&oldest).await.json(), first);

    let killed = scheduler.send("DELETE", "/v2/pods/shop/web::instances", json!([old])).await;
    assert_eq!(killed.json()[0]["instanceId"], old);
    let deleted = scheduler.send("DELETE", "/v2/pods/shop/web", "").await;
    assert_eq!(deleted.status, StatusCode::ACCEPTED);
    scheduler.await_deployments().await;
    assert_eq!(
        scheduler.get("/v2/pods/shop/web").await.message(),
        "Pod '/shop/web' does not exist"
    );
}

#[tokio::test]
async fn the_routes_of_apps_leave_out_pods() {
    let scheduler = scheduler_with_pod().await;
    assert_eq!(scheduler.get("/v2/apps").await.json()["apps"], json!([]));
    assert_eq!(scheduler.get("/v2/tasks").await.json()["tasks"], json!([]));
    let app = json!({ "id": "/shop/web", "cmd": "x" });
    for (method, path, body, status) in [
        ("GET", "/v2/apps/shop/web", &Value::Null, 404),
        ("DELETE", "/v2/apps/shop/web", &Value::Null, 404),
        ("POST", "/v2/apps", &app, 409),
        ("PUT", "/v2/apps/shop/web", &app, 409),
        ("PUT", "/v2/apps", &json!([app]), 422),
        ("PUT", "/v2/groups/shop", &json!({ "apps": [app] }), 422),
        ("PATCH", "/mesoform/apps/shop/web", &json!({ "instances": 2 }), 200),
    ] {
        assert_eq!(scheduler.send(method, path, body).await.status, status, "{method} {path}");
    }
    let listed = scheduler.get("/mesoform/apps").await.json();
    assert_eq!(listed["apps"][0]["scaling"]["instances"], 2);
}

#[tokio::test]
async fn a_group_keeps_its_pods_unless_a_request_lists_others() {
    let scheduler = scheduler_with_pod().await;
    let pods_after = async |method: &str, path: &str, pods: Value| {
        let group = json!({ "id": "/shop", "apps": [], "pods": pods });
        assert_eq!(scheduler.send(method, path, group).await.status, StatusCode::OK);
        scheduler.await_deployments().await;
        let pods = scheduler.get("/v2/groups/shop").await.json()["pods"].take();
        pods.as_array().unwrap().iter().map(|pod| pod["id"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(pods_after("PUT", "/v2/groups", json!([])).await, ["/shop/web"]);
    assert_eq!(pods_after("PUT", "/v2/groups", json!([pod("db")])).await, ["/shop/db"]);
    assert!(pods_after("POST", "/mesoform/deploy", json!([])).await.is_empty());
}

#[tokio::test]
async fn the_queue_and_deployments_name_pods_as_such() {
    let scheduler = scheduler_without_offers();
    scheduler.send("POST", "/v2/pods", pod("/web")).await;
    assert_eq!(scheduler.get("/v2/queue").await.json()["queue"][0]["pod"]["id"], "/web");
    let deployment = scheduler.get("/v2/deployments").await.json()[0].take();
    assert_eq!(deployment["affectedPods"], json!(["/web"]));
    assert_eq!(deployment["steps"][0]["actions"], json!([{ "action": "StartPod", "pod": "/web" }]));
    assert_eq!(scheduler.get("/v2/pods/web::status").await.json()["status"], "DEGRADED");
    assert_eq!(scheduler.send("DELETE", "/v2/pods/web", "").await.status, StatusCode::CONFLICT);
}

#[tokio::test]
async fn all_mistakes_of_a_pod_are_reported_together() {
    let pod = json!({
        "id": "/Web",
        "environment": { "KEY": { "secret": "missing" } },
        "volumes": [{ "name": "unused" }, { "name": "both", "host": "/a", "secret": "b" }],
        "scheduling": {
            "upgrade": { "minimumHealthCapacity": 2 },
            "placement": { "constraints": [{ "fieldName": "rack", "operator": "NEAR" }] },
        },
        "containers": [{
            "name": "a_b", "resources": { "cpus": 1, "mem": 64, "gpus": 1 }, "resourceLimits": { "mem": 1 },
            "endpoints": [{ "name": "http", "containerPort": 80 }],
            "healthCheck": { "tcp": { "endpoint": "https" } },
            "volumeMounts": [{ "name": "both", "mountPath": "../b" }, { "name": "c", "mountPath": "c" }],
        }, {
            "name": "a_b", "exec": { "command": { "argv": [] } }, "imag": {},
            "endpoints": [{ "name": "http" }],
        }],
    });
    insta::assert_snapshot!(scheduler().send("POST", "/v2/pods", pod).await.with_placeholders());
}

#[tokio::test]
async fn published_pods_are_accepted() {
    for file in ["specs/marathon/v2/examples/pod.json", "apps/public/079-bookinfo-details-pod.json"]
    {
        let Some(path) = mesoform_skip::shared(file) else { return };
        let scheduler = scheduler_without_offers();
        let created =
            scheduler.send("POST", "/v2/pods", std::fs::read_to_string(path).unwrap()).await;
        assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
        let unchanged = scheduler.send("POST", "/mesoform/deploy", &created.body).await.json();
        assert_eq!(unchanged["apps"][0]["action"], "none", "{unchanged}");
    }
}
