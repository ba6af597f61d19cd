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
        { "containerPath": "var/data", "mode": "RO", "persistent": { "size": 1 } },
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
    assert!(retained["state"] == "retained" && retained["deleteAt"].is_null(), "{retained}");
    assert_eq!(scheduler.send("DELETE", &path, "").await.status, StatusCode::ACCEPTED);
    let mut view = scheduler.view.clone();
    let is_deleted = view.wait_for(|view| view.state.stopped.is_empty());
    tokio::time::timeout(std::time::Duration::from_secs(90), is_deleted).await.unwrap().unwrap();
}

#[tokio::test]
async fn one_entry_with_an_absolute_path_is_enough() {
    let (scheduler, mut app) = (scheduler(), database());
    app["container"]["volumes"] =
        json!([{ "containerPath": "/var/db", "persistent": { "size": 9 } }]);
    assert_eq!(scheduler.send("POST", "/v2/apps", &app).await.status, StatusCode::CREATED);
    scheduler.await_deployments().await;
    let shown = scheduler.get("/v2/apps/shop/db").await.json()["app"].take();
    assert_eq!(shown["tasks"][0]["localVolumes"][0]["containerPath"], "/var/db");
    for again in [app, shown] {
        let plan = scheduler.send("POST", "/mesoform/deploy", again).await.json();
        assert_eq!((&plan["apps"][0]["action"], &plan["warnings"]), (&json!("none"), &json!([])));
    }
}

#[tokio::test]
async fn writable_mounts_of_the_sandbox_get_a_warning() {
    let scheduler = scheduler();
    for (source, mode, is_lost) in [
        ("pg-data", "RW", true),
        ("pgdata2", "RW", true),
        ("./pgdata/wal", "RW", false),
        ("/srv", "RW", false),
        ("conf", "RO", false),
    ] {
        let mut app = database();
        let mount = json!({ "containerPath": "/db", "hostPath": source, "mode": mode });
        app["container"]["volumes"].as_array_mut().unwrap().push(mount);
        let plan = scheduler.send("POST", "/mesoform/deploy?dryRun=true", app).await.body;
        let warning = "lost at the next start; did you mean the persistent volume 'pgdata'?";
        assert_eq!(plan.contains(warning), is_lost, "{source}: {plan}");
    }
}

#[tokio::test]
async fn plans_and_status_name_volumes_that_lose_their_app() {
    let scheduler = with_database().await;
    let drain = scheduler.get("/mesoform/drained/h2?dryRun=true").await.json();
    assert_eq!(drain["apps"][0]["effect"], "waits");
    let expect_in_plan = async |definition: &Value, fate: &str| {
        let plan = scheduler.send("POST", "/mesoform/deploy?dryRun=true", definition).await.json();
        let text = plan["apps"][0]["unusedVolumes"][0].as_str().unwrap_or_default();
        assert!(
            text.starts_with("the volume pgdata of /shop/db") && text.ends_with(fate),
            "{plan}"
        );
    };
    let group = json!({ "id": "/shop", "apps": [] });
    expect_in_plan(&group, "is kept until it is wiped").await;
    scheduler.send("POST", "/mesoform/deploy", group).await;
    scheduler.await_deployments().await;
    let status = scheduler.get("/mesoform/status").await.json();
    assert_eq!(status["unused_volumes"][0]["path"], "pgdata");
    assert_eq!(status["app_problems"], json!([]));

    let mut renamed = database();
    renamed["container"]["volumes"][0]["containerPath"] = "other".into();
    renamed["cpus"] = 1000.into();
    expect_in_plan(&renamed, "the app starts without this data").await;
    let created = scheduler.send("POST", "/v2/apps", renamed).await;
    assert!(created.headers["warning"].to_str().unwrap().contains("the volume pgdata"));
}
