use super::test_scheduler::{scheduler, scheduler_without_offers};
use crate::engine::tests::memory::QuorumState;
use http::StatusCode;
use insta::assert_snapshot;
use serde_json::{Value, json};

#[tokio::test]
async fn an_app_is_created_scaled_restarted_and_deleted() {
    let scheduler = scheduler();
    let app = json!({ "id": "/shop/web", "cmd": "serve", "cpus": 0.5, "mem": 32, "instances": 2,
        "labels": { "team": "blue" }, "constraints": [["hostname", "LIKE", "h.*"]] });
    let created = scheduler.send("POST", "/v2/apps", &app).await;
    assert_snapshot!("created", created.with_placeholders());
    assert_eq!(created.headers["location"], "/shop/web");
    let deployment = created.json()["deployments"][0]["id"].clone();
    assert_eq!(created.headers["marathon-deployment-id"].to_str().unwrap(), deployment);
    assert_eq!(created.headers["x-marathon-leader"], "http://h1:8080");
    scheduler.await_deployments().await;
    assert_snapshot!("running", scheduler.get("/v2/apps/shop/web").await.with_placeholders());
    let scaled = scheduler.send("PUT", "/v2/apps/shop/web", json!({ "instances": 1 })).await;
    assert_snapshot!("scaled", scaled.with_placeholders());
    scheduler.await_deployments().await;
    let restarted = scheduler.send("POST", "/v2/apps/shop/web/restart", "").await;
    assert_eq!(restarted.status, StatusCode::OK);
    scheduler.await_deployments().await;
    let versions = scheduler.get("/v2/apps/shop/web/versions").await.json();
    assert_eq!(versions["versions"].as_array().unwrap().len(), 3);
    let deleted = scheduler.send("DELETE", "/v2/apps/shop/web", "").await;
    assert_eq!(deleted.status, StatusCode::OK);
    scheduler.await_deployments().await;
    assert_snapshot!("deleted", scheduler.get("/v2/apps/shop/web").await.with_placeholders());
}

#[tokio::test]
async fn put_creates_and_updates() {
    let scheduler = scheduler();
    let created = scheduler.send("PUT", "/v2/apps//web/", json!({ "cmd": "x" })).await;
    assert_eq!(created.status, StatusCode::CREATED);
    scheduler.await_deployments().await;
    let updated = scheduler.send("PUT", "/v2/apps/web", json!({ "cmd": "y" })).await;
    assert_eq!(updated.status, StatusCode::OK);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps/web").await.json()["app"]["cmd"], "y");
    let patched = scheduler.send("PATCH", "/v2/apps/nope", json!({ "cmd": "y" })).await;
    assert_eq!(patched.status, StatusCode::NOT_FOUND);
    let full_update_path = "/v2/apps/web?partialUpdate=false";
    let replaced = scheduler.send("PUT", full_update_path, json!({ "args": ["sleep", "5"] })).await;
    assert_eq!(replaced.status, StatusCode::OK);
    scheduler.await_deployments().await;
    assert!(scheduler.get("/v2/apps/web").await.json()["app"]["cmd"].is_null());
}

#[tokio::test]
async fn port_mappings_in_an_update_belong_to_the_apps_networks() {
    let scheduler = scheduler();
    let mut container = json!({ "docker": { "image": "nginx" } });
    let app = json!({ "id": "/web", "container": container, "instances": 0,
        "networks": [{ "mode": "container/bridge" }] });
    assert_eq!(scheduler.send("POST", "/v2/apps", app).await.status, StatusCode::CREATED);
    container["portMappings"] = json!([{ "containerPort": 80 }]);
    // With `partialUpdate=false`, `networks` is reset, so the app uses the host's network, which
    // has no port mappings.
    for (query, has_warning) in [("", false), ("&partialUpdate=false", true)] {
        let path = format!("/v2/apps/web?force=true{query}");
        let updated = scheduler.send("PUT", &path, json!({ "container": container })).await;
        let warning = updated.headers.get("warning");
        assert_eq!((updated.status, warning.is_some()), (StatusCode::OK, has_warning), "{path}");
    }
}

#[tokio::test]
async fn a_list_of_apps_is_changed_in_one_deployment() {
    let scheduler = scheduler();
    let apps = json!([{ "id": "/a", "cmd": "x" }, { "id": "/b", "cmd": "x" }]);
    let response = scheduler.send("PUT", "/v2/apps", apps).await;
    assert_eq!(response.status, StatusCode::OK);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps").await.json()["apps"].as_array().unwrap().len(), 2);
}

/// The records of 200 apps do not fit in one transaction.
#[tokio::test]
async fn a_list_of_apps_from_get_is_accepted_by_put() {
    let scheduler = scheduler();
    let app = |n: usize| {
        json!({ "id": format!("/team-{}/app-{n}", n % 7), "cmd": "serve", "cpus": 0.1, "mem": 1,
            "instances": u32::from(n.is_multiple_of(10)),
            "labels": { "number": n.to_string() }, "healthChecks": [{ "path": "/health" }] })
    };
    let apps: Vec<Value> = (0..200).map(app).collect();
    assert_eq!(scheduler.send("PUT", "/v2/apps", json!(apps)).await.status, StatusCode::OK);
    scheduler.await_deployments().await;
    let saved = scheduler.get("/v2/apps").await;
    let writes = scheduler.store.writes();
    for query in ["", "?partialUpdate=false"] {
        let same = scheduler.send("PUT", &format!("/v2/apps{query}"), &saved.body).await;
        assert_eq!(
            (same.status, scheduler.store.writes()),
            (StatusCode::OK, writes),
            "{}",
            same.body
        );
    }
    for team in 0..7 {
        let deleted =
            scheduler.send("DELETE", &format!("/v2/groups/team-{team}?force=true"), "").await;
        assert_eq!(deleted.status, StatusCode::OK, "{}", deleted.body);
    }
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps").await.json(), json!({ "apps": [] }));
    let restored = scheduler.send("PUT", "/v2/apps", &saved.body).await;
    assert_eq!(restored.status, StatusCode::OK, "{}", restored.body);
    scheduler.await_deployments().await;
    let definitions = |response: &super::test_scheduler::TestResponse| {
        let mut shown = response.json();
        for app in shown["apps"].as_array_mut().unwrap() {
            let fields = app.as_object_mut().unwrap();
            fields.remove("version");
            fields.remove("versionInfo");
        }
        shown
    };
    assert_eq!(definitions(&scheduler.get("/v2/apps").await), definitions(&saved));
}

#[tokio::test]
async fn errors_in_a_list_are_reported_with_the_index_of_the_app() {
    let scheduler = scheduler();
    // The missing command of `/b` is only found if all values have valid types.
    let apps = json!([{ "id": "/a", "cmd": "x" }, { "id": "/b" }, { "id": "/c", "cpus": "much" }]);
    let paths = |response: super::test_scheduler::TestResponse| {
        let details = response.json()["details"].as_array().unwrap().clone();
        details.iter().map(|d| d["path"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(paths(scheduler.send("PUT", "/v2/apps", apps).await), ["(2)/cpus"]);
    let apps = json!([{ "id": "/a", "cmd": "x" }, { "id": "/b" }, { "id": "/c", "cpus": -1 }]);
    let paths = paths(scheduler.send("PUT", "/v2/apps", apps).await);
    assert!(
        paths.iter().all(|path| path.starts_with("(1)") || path.starts_with("(2)")),
        "{paths:?}"
    );
    // Nothing is stored, except perhaps the framework id.
    assert!(scheduler.store.records().len() <= 1);
}

#[tokio::test]
async fn invalid_definitions_are_refused_with_all_their_mistakes() {
    let scheduler = scheduler();
    let app = json!({ "id": "/Web", "cpus": -1, "cmd": "", "gpus": 1, "mem": "much" });
    assert_snapshot!("mistakes", scheduler.send("POST", "/v2/apps", app).await.with_placeholders());
    let no_json = scheduler.send("POST", "/v2/apps", "{").await;
    assert_eq!(
        (no_json.status, no_json.message()),
        (StatusCode::BAD_REQUEST, "Invalid JSON".into())
    );
    let no_id = scheduler.send("POST", "/v2/apps", json!({ "cmd": "x" })).await;
    assert_eq!(no_id.status, StatusCode::UNPROCESSABLE_ENTITY);
    // Nothing is stored, except perhaps the framework id.
    assert!(scheduler.store.records().len() <= 1);
}

#[tokio::test]
async fn a_refused_change_of_a_locked_app_names_the_deployments() {
    let scheduler = scheduler_without_offers();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    let locked = scheduler.send("PUT", "/v2/apps/web", json!({ "cmd": "y" })).await;
    assert_snapshot!("locked", locked.with_placeholders());
    let forced = scheduler.send("PUT", "/v2/apps/web?force=true", json!({ "cmd": "y" })).await;
    assert_eq!(forced.status, StatusCode::OK);
    let exists = scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    assert_snapshot!("exists", exists.with_placeholders());
}

#[tokio::test]
async fn deployments_are_shown_and_undone() {
    let scheduler = scheduler_without_offers();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    let list = scheduler.get("/v2/deployments").await;
    assert_snapshot!("deployments", list.with_placeholders());
    let id = list.json()[0]["id"].as_str().unwrap().to_owned();
    let undone = scheduler.send("DELETE", &format!("/v2/deployments/{id}"), "").await;
    assert_eq!(undone.status, StatusCode::OK);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps/web").await.status, StatusCode::NOT_FOUND);
    let unknown = scheduler.send("DELETE", "/v2/deployments/nope", "").await;
    assert_eq!(unknown.message(), "DeploymentPlan nope does not exist");
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    let id = scheduler.get("/v2/deployments").await.json()[0]["id"].as_str().unwrap().to_owned();
    let removed = scheduler.send("DELETE", &format!("/v2/deployments/{id}?force=true"), "").await;
    assert_eq!(removed.status, StatusCode::ACCEPTED);
}

#[tokio::test]
async fn tasks_are_killed_with_and_without_scaling_down() {
    let scheduler = scheduler();
    let app = json!({ "id": "/web", "cmd": "x", "instances": 2 });
    scheduler.send("POST", "/v2/apps", app).await;
    scheduler.await_deployments().await;
    let tasks = scheduler.get("/v2/apps/web/tasks").await.json();
    let first = tasks["tasks"][0]["id"].as_str().unwrap().to_owned();
    let killed = scheduler.send("DELETE", &format!("/v2/apps/web/tasks/{first}"), "").await;
    assert_eq!(killed.json()["task"]["id"], first.as_str());
    let unknown = scheduler.send("DELETE", "/v2/apps/web/tasks/nope", "").await;
    assert_eq!(unknown.message(), "Task 'nope' does not exist");
    let scale_and_wipe =
        scheduler.send("DELETE", "/v2/apps/web/tasks?scale=true&wipe=true", "").await;
    assert_eq!(scale_and_wipe.status, StatusCode::BAD_REQUEST);
    let scaled = scheduler.send("DELETE", "/v2/apps/web/tasks?scale=true", "").await;
    assert!(scaled.json()["deploymentId"].is_string());
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps/web").await.json()["app"]["instances"], 0);
    let invalid = scheduler.send("POST", "/v2/tasks/delete", json!({ "ids": ["x"] })).await;
    assert_eq!(
        (invalid.status, invalid.message()),
        (StatusCode::BAD_REQUEST, "Invalid task id 'x'.".into())
    );
}

#[tokio::test]
async fn without_a_majority_changes_are_refused_and_have_no_effect() {
    let scheduler = scheduler();
    scheduler.store.set_quorum_state(QuorumState::NoMajority);
    let refused = scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    assert_snapshot!("no_majority", refused.with_placeholders());
    assert!(!scheduler.store.records().keys().any(|key| key.contains("web")));
}

#[tokio::test]
async fn an_unknown_outcome_is_reported() {
    let scheduler = scheduler();
    scheduler.store.set_quorum_state(QuorumState::AnswerLost);
    let unknown = scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    assert_snapshot!("unknown", unknown.with_placeholders());
    // The engine has stopped, since it does not know whether the key-value store has applied the
    // write.
    let next = scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    assert_eq!(next.status, StatusCode::SERVICE_UNAVAILABLE);
}
