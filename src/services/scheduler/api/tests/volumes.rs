//! Persistent volumes in Marathon's API, and `/mesoform/volumes`.

use super::test_scheduler::{TestScheduler, scheduler};
use http::StatusCode;
use serde_json::{Value, json};

fn database() -> Value {
    let volume = json!({ "containerPath": "pgdata", "mode": "RW", "persistent": { "size": 100 } });
    json!({ "id": "/shop/db", "cmd": "x", "container": { "type": "MESOS", "volumes": [volume] } })
}

async fn with_database() -> TestScheduler {
    let scheduler = scheduler();
    let created = scheduler.send("POST", "/v2/apps", database()).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    scheduler.await_deployments().await;
    scheduler
}

#[tokio::test]
async fn a_resident_app_has_marathons_defaults_and_can_be_sent_back() {
    let scheduler = with_database().await;
    let app = scheduler.get("/v2/apps/shop/db").await.json()["app"].take();
    let strategy = json!({ "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0.0 });
    assert_eq!(app["upgradeStrategy"], strategy);
    assert_eq!(app["unreachableStrategy"], "disabled");
    assert_eq!(app["residency"]["taskLostBehavior"], "WAIT_FOREVER");
    let persistent = json!({ "type": "root", "size": 100, "constraints": [] });
    assert_eq!(app["container"]["volumes"][0]["persistent"], persistent);
    let volume = &app["tasks"][0]["localVolumes"][0];
    let id = format!("shop_db#pgdata#{}", volume["uuid"].as_str().unwrap());
    assert_eq!(volume["persistenceId"], id);

    let sent_back = scheduler.send("PUT", "/v2/apps/shop/db", &app).await;
    assert!(sent_back.status.is_success() && !sent_back.headers.contains_key("warning"));
    assert_eq!(scheduler.get("/v2/apps/shop/db").await.json()["app"]["version"], app["version"]);
}

#[tokio::test]
async fn mistakes_name_their_fields() {
    let scheduler = with_database().await;
    let volumes = json!([
        { "containerPath": "/data", "mode": "RO", "persistent": { "size": 1 } },
        { "containerPath": "a", "mode": "RW", "persistent": { "size": 1, "type": "ssd" } },
        { "containerPath": "a", "mode": "RW", "persistent": { "size": 0, "type": "mount", "maxSize": 9 } },
        { "containerPath": "b", "mode": "RW", "persistent": {} },
    ]);
    let app = |volumes: &[Value]| {
        json!({
            "id": "/x", "cmd": "x", "container": { "type": "MESOS", "volumes": volumes },
            "upgradeStrategy": { "maximumOverCapacity": 1 }, "unreachableStrategy": {},
            "labels": { "MESOFORM_VOLUME_RETENTION_SECONDS": "1d" },
        })
    };
    let volumes = volumes.as_array().unwrap();
    let mut answers = Vec::new();
    for volumes in [&volumes[..1], &volumes[1..]] {
        answers.push(scheduler.send("POST", "/v2/apps", app(volumes)).await.with_placeholders());
    }
    let without_volume = json!({ "container": { "type": "MESOS" } });
    answers
        .push(scheduler.send("PUT", "/v2/apps/shop/db", without_volume).await.with_placeholders());
    insta::assert_snapshot!(answers.join("\n"));
}

#[tokio::test]
async fn volumes_are_listed_and_deleted_only_without_a_task() {
    let scheduler = with_database().await;
    let list = scheduler.get("/mesoform/volumes?app=/shop/db&host=h2").await;
    insta::assert_snapshot!(list.with_placeholders());
    assert_eq!(scheduler.get("/mesoform/volumes?host=h1").await.json()["volumes"], json!([]));
    let instance = list.json()["volumes"][0]["instance"].take();
    let path = format!("/mesoform/volumes/{}", instance.as_str().unwrap());
    assert_eq!(scheduler.send("DELETE", &path, "").await.status, StatusCode::CONFLICT);
    assert_eq!(
        scheduler.send("DELETE", "/mesoform/volumes/x", "").await.status,
        StatusCode::NOT_FOUND
    );

    scheduler.send("DELETE", "/v2/apps/shop/db", "").await;
    scheduler.await_deployments().await;
    let retained = scheduler.get("/mesoform/volumes").await.json()["volumes"][0].take();
    assert!(retained["state"] == "retained" && retained["deleteAt"].is_string(), "{retained}");
    assert_eq!(scheduler.send("DELETE", &path, "").await.status, StatusCode::ACCEPTED);
    let mut view = scheduler.view.clone();
    let is_deleted = view.wait_for(|view| view.state.stopped.is_empty());
    tokio::time::timeout(std::time::Duration::from_secs(90), is_deleted).await.unwrap().unwrap();
}
