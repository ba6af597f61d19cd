//! `/mesoform/deploy` and `/mesoform/overview`.

use super::test_scheduler::scheduler;
use http::StatusCode;
use serde_json::{Value, json};

const DEPLOY: &str = "/mesoform/deploy";
const DRY_RUN: &str = "/mesoform/deploy?dryRun=true";

#[tokio::test]
async fn apps_and_groups_are_deployed_together_and_only_once() {
    let scheduler = scheduler();
    let web = json!({ "id": "/web", "cmd": "x", "cpus": 0.1, "dependencies": ["/shop"] });
    let all = json!([web, { "id": "/shop", "apps": [{ "id": "db", "cmd": "x", "cpus": 0.1 }] }]);
    let first = scheduler.send("POST", DEPLOY, &all).await.json();
    assert!(first["deploymentId"].is_string(), "{first}");
    assert_eq!(first["changedGroups"], json!({ "/shop": "create" }));
    scheduler.await_deployments().await;
    let second = scheduler.send("POST", DEPLOY, &all).await.json();
    assert_eq!(second["deploymentId"], Value::Null);
    assert_eq!(second["apps"][1]["action"], "none");
    assert_eq!(second["apps"][1]["version"], first["apps"][1]["version"]);
    let overview = scheduler.get("/mesoform/overview?id=/shop&instances=true").await;
    insta::assert_snapshot!(
        overview
            .with_placeholders()
            .lines()
            .filter(|line| !line.contains("seconds"))
            .collect::<Vec<_>>()
            .join("\n")
    );
}

#[tokio::test]
async fn a_dry_run_shows_differences_without_secrets() {
    let scheduler = scheduler();
    let app = json!({ "id": "/web", "cmd": "x", "mem": 64, "env": { "A": "old", "B": "same" } });
    scheduler.send("POST", DEPLOY, app).await;
    scheduler.await_deployments().await;
    let app = json!({
        "id": "/web", "cmd": "x", "cpus": 5, "cpu": 1, "env": { "A": "new", "B": "same" },
        "uris": ["https://user:password@files.example/a"],
    });
    insta::assert_snapshot!(scheduler.send("POST", DRY_RUN, app).await.with_placeholders());
    assert_eq!(scheduler.get("/v2/apps/web").await.json()["app"]["mem"], 64.0);
}

#[tokio::test]
async fn all_mistakes_are_reported_and_nothing_changes() {
    let scheduler = scheduler();
    let all = json!([
        { "id": "/ok", "cmd": "x" },
        { "id": "/ok", "cmd": "y" },
        { "id": "/bad", "cmd": "x", "mem": "much" },
        { "apps": [] },
        { "id": "/shop", "apps": [{ "id": "a" }] },
    ]);
    let response = scheduler.send("POST", DEPLOY, all).await;
    assert_eq!(response.status, StatusCode::UNPROCESSABLE_ENTITY);
    let details = response.json()["details"].as_array().unwrap().clone();
    let paths: Vec<&str> = details.iter().map(|detail| detail["path"].as_str().unwrap()).collect();
    assert_eq!(paths, ["(1)/id", "(2)/mem", "(3)/id", "(4)/apps(0)"]);
    assert_eq!(scheduler.get("/mesoform/overview").await.json(), json!({ "apps": [] }));
}
