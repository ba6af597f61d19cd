use super::test_scheduler::{TestScheduler, scheduler, scheduler_without_offers};
use crate::core::View;
use crate::model::Timestamp;
use http::StatusCode;
use insta::assert_snapshot;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

fn app(id: &str) -> Value {
    json!({ "id": id, "cmd": "run", "cpus": 0.1, "ports": [] })
}

fn shop_group() -> Value {
    json!({ "id": "/shop", "groups": [
        { "id": "data", "apps": [app("db")] },
        { "id": "front", "dependencies": ["../data"], "apps": [app("web"), app("/shop/front/api")] },
    ] })
}

/// Replaces the apps in a group by their ids.
fn with_app_ids(mut group: Value) -> Value {
    for app in group["apps"].as_array_mut().unwrap() {
        *app = app["id"].clone();
    }
    for child in group["groups"].as_array_mut().unwrap() {
        *child = with_app_ids(child.take());
    }
    group
}

async fn scheduler_with_shop() -> TestScheduler {
    let scheduler = scheduler();
    let created = scheduler.send("POST", "/v2/groups", shop_group()).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    assert_eq!(created.headers["location"], "/shop");
    assert!(created.headers.contains_key("marathon-deployment-id"));
    assert!(created.json()["deploymentId"].is_string() && created.json()["version"].is_string());
    scheduler.await_deployments().await;
    scheduler
}

#[tokio::test]
async fn a_group_with_dependencies_is_created_and_shown() {
    let scheduler = scheduler_with_shop().await;
    let mut shown = scheduler.get("/v2/groups/shop").await;
    shown.body = with_app_ids(shown.json()).to_string();
    assert_snapshot!("group", shown.with_placeholders());
    let apps = scheduler.get("/v2/groups/shop/apps").await.json();
    assert_eq!(apps.as_array().unwrap().len(), 3);
    let without_apps = scheduler.get("/v2/groups/shop?embed=group.groups").await.json();
    assert!(without_apps["groups"][0]["apps"].as_array().unwrap().is_empty());
    let counted = scheduler.get("/v2/groups/shop?embed=group.groups&embed=group.apps.counts").await;
    assert_eq!(counted.json()["groups"][0]["apps"][0]["tasksRunning"], 1);
    let again = scheduler.send("POST", "/v2/groups", shop_group()).await;
    assert_eq!(again.status, StatusCode::CONFLICT);
    assert_eq!(again.message(), "Group /shop is already created. Use PUT to change this group.");
}

#[tokio::test]
async fn a_dry_run_shows_the_steps_and_changes_nothing() {
    let scheduler = scheduler_without_offers();
    let steps = scheduler.send("PUT", "/v2/groups?dryRun=true", shop_group()).await;
    assert_snapshot!("steps", steps.with_placeholders());
    assert_eq!(scheduler.get("/v2/groups/shop").await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn groups_are_put_scaled_reverted_and_deleted() {
    let scheduler = scheduler_with_shop().await;
    let versions = scheduler.get("/v2/groups/shop/versions").await.json();
    let version = versions[0].clone();
    let old =
        scheduler.get(&format!("/v2/groups/shop/versions/{}", version.as_str().unwrap())).await;
    assert_eq!(old.json()["groups"][1]["dependencies"], json!(["/shop/data"]), "{}", old.body);
    let put = scheduler.send("PUT", "/v2/groups/shop", json!({ "groups": [] })).await;
    assert_eq!(put.status, StatusCode::OK, "{}", put.body);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/groups/shop").await.json()["groups"], json!([]));
    let back = scheduler.send("PUT", "/v2/groups/shop", json!({ "version": version })).await;
    assert_eq!(back.status, StatusCode::OK, "{}", back.body);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps").await.json()["apps"].as_array().unwrap().len(), 3);
    let scaled = scheduler.send("PUT", "/v2/groups/shop/front", json!({ "scaleBy": 2 })).await;
    assert_eq!(scaled.status, StatusCode::OK);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps/shop/front/web").await.json()["app"]["instances"], 2);
    assert!(scheduler.get("/v2/groups/versions").await.json().as_array().unwrap().len() >= 4);
    let deleted = scheduler.send("DELETE", "/v2/groups/shop", "").await;
    assert_eq!(deleted.status, StatusCode::OK);
    scheduler.await_deployments().await;
    let missing = scheduler.send("DELETE", "/v2/groups/shop", "").await;
    assert_eq!(missing.message(), "Group '/shop' does not exist");
}

/// Reads each listed version of `/shop`, and reverts the group to it. The current version is listed
/// although it is not stored.
async fn expect_listed_versions_to_exist(scheduler: &TestScheduler) {
    let current = scheduler.get("/v2/groups/shop").await.json()["version"].clone();
    let timestamp: Timestamp = current.as_str().unwrap().parse().unwrap();
    assert!(!scheduler.view.borrow().state.group_versions.contains_key(&timestamp));
    let versions = scheduler.get("/v2/groups/shop/versions").await.json();
    let versions = versions.as_array().unwrap();
    assert!(versions.contains(&current), "{versions:?}");
    for version in versions {
        let path = format!("/v2/groups/shop/versions/{}", version.as_str().unwrap());
        let shown = scheduler.get(&path).await;
        assert_eq!((shown.status, &shown.json()["version"]), (StatusCode::OK, version));
        let reverted =
            scheduler.send("PUT", "/v2/groups/shop", json!({ "version": version })).await;
        assert_eq!(reverted.status, StatusCode::OK, "{version}: {}", reverted.body);
        scheduler.await_deployments().await;
    }
}

#[tokio::test]
async fn each_listed_version_can_be_read_and_reverted_to() {
    let scheduler = scheduler_without_offers();
    let web = json!({ "id": "/shop/web", "cmd": "run", "instances": 0 });
    let created = scheduler.send("POST", "/v2/apps", web).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    scheduler.await_deployments().await;
    expect_listed_versions_to_exist(&scheduler).await;
    // Only 25 versions are stored, so these changes evict all earlier ones.
    for number in 0..30 {
        let dependencies = json!({ "dependencies": [format!("/dependency-{number}")] });
        let changed = scheduler.send("PUT", "/v2/groups/other", dependencies).await;
        assert_eq!(changed.status, StatusCode::OK, "{}", changed.body);
    }
    expect_listed_versions_to_exist(&scheduler).await;
}

#[tokio::test]
async fn a_group_from_get_is_accepted_by_put() {
    let scheduler = scheduler_with_shop().await;
    let saved = scheduler.get("/v2/groups").await.body;
    assert_eq!(scheduler.send("DELETE", "/v2/groups/shop", "").await.status, StatusCode::OK);
    scheduler.await_deployments().await;
    let restored = scheduler.send("PUT", "/v2/groups", &saved).await;
    assert_eq!(restored.status, StatusCode::OK, "{}", restored.body);
    scheduler.await_deployments().await;
    assert_eq!(scheduler.get("/v2/apps").await.json()["apps"].as_array().unwrap().len(), 3);
}

/// When the scheduler deletes the oldest version of the root group, it also deletes the versions of apps that no other
/// version refers to. The same change may create such an app again.
#[tokio::test]
async fn a_change_can_create_an_app_again_and_delete_its_old_versions() {
    let scheduler = scheduler_without_offers();
    let put = async |path: &str, body: Value| {
        let response = scheduler.send("PUT", path, body).await;
        assert_eq!(response.status, StatusCode::OK, "{path}: {}", response.body);
        scheduler.await_deployments().await;
    };
    let with_app = json!({ "apps": [{ "id": "old", "cmd": "run", "instances": 0 }] });
    put("/v2/groups/shop", with_app.clone()).await;
    put("/v2/groups/shop", json!({ "apps": [] })).await;
    let is_in_oldest_version = || {
        let view = scheduler.view.borrow().clone();
        let oldest = view.state.group_versions.values().next();
        oldest.is_some_and(|oldest| oldest.apps.keys().any(|app| app.as_str() == "/shop/old"))
    };
    // Each change adds a version of the root group, and removes the oldest one when there are too many.
    for number in 0..100 {
        if !is_in_oldest_version() {
            let dependency = format!("/dependency-{number}");
            put("/v2/groups/other", json!({ "dependencies": [dependency] })).await;
        }
    }
    assert!(is_in_oldest_version());
    // After a change of a single app, the next change of a group stores two versions of the root group.
    let new = json!({ "id": "/new", "cmd": "run", "instances": 0 });
    assert_eq!(scheduler.send("POST", "/v2/apps", new).await.status, StatusCode::CREATED);
    scheduler.await_deployments().await;
    put("/v2/groups/shop", with_app).await;
    assert_eq!(scheduler.get("/v2/apps/shop/old").await.status, StatusCode::OK);
}

#[tokio::test]
async fn mistakes_in_groups_are_reported_with_their_paths() {
    let scheduler = scheduler_without_offers();
    let bad = json!({ "id": "/shop", "enforceRole": "yes", "dependencies": ["Bad"],
        "apps": [app("/other/web"), { "id": "x", "cmd": "x", "cpus": "many" }, { "id": "y" }],
        "groups": [{ "apps": [] }, { "id": "/far/away" }] });
    let refused = scheduler.send("PUT", "/v2/groups", bad).await;
    assert_snapshot!("mistakes", refused.with_placeholders());
    let both = json!({ "version": "2015-01-01T00:00:00.000Z", "apps": [] });
    let both = scheduler.send("PUT", "/v2/groups/shop", both).await;
    assert_eq!(both.status, StatusCode::UNPROCESSABLE_ENTITY);
    assert!(both.body.contains("not allowed in conjunction with other properties."));
}

#[tokio::test]
async fn fields_without_effect_are_reported_in_warning_headers() {
    let scheduler = scheduler_without_offers();
    let group = json!({ "id": "/shop", "app": [], "apps": [
        { "id": "web", "cmd": "run", "cpu": 1 },
    ] });
    let created = scheduler.send("POST", "/v2/groups", group).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    let warnings: Vec<&str> =
        created.headers.get_all("warning").iter().map(|w| w.to_str().unwrap()).collect();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(warnings.iter().any(|warning| warning.contains("/apps(0)/cpu")), "{warnings:?}");
}

/// Groups from clusters that use roles, such as DC/OS, are accepted, and their roles are ignored.
#[tokio::test]
async fn enforced_roles_are_accepted_without_effect() {
    let scheduler = scheduler_without_offers();
    let group = json!({ "id": "/shop", "enforceRole": true, "apps": [app("web")] });
    let created = scheduler.send("POST", "/v2/groups", group).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    let changed = scheduler.send("PATCH", "/v2/groups/shop", json!({ "enforceRole": true })).await;
    assert_eq!((changed.status, changed.body.as_str()), (StatusCode::OK, ""));
    for response in [created, changed] {
        let warning = response.headers["warning"].to_str().unwrap();
        assert!(warning.contains("/enforceRole: has no effect"), "{warning}");
    }
    let shown = scheduler.get("/v2/groups/shop").await.json();
    assert_eq!((&shown["enforceRole"], &shown["apps"][0]["role"]), (&json!(false), &json!("*")));
    let unset = scheduler.send("PATCH", "/v2/groups/shop", json!({ "enforceRole": false })).await;
    assert!(unset.status.is_success() && !unset.headers.contains_key("warning"));
}

#[tokio::test]
async fn the_queue_says_why_an_app_waits() {
    let scheduler = scheduler();
    let app = json!({ "id": "/big", "cmd": "x", "cpus": 9 });
    scheduler.send("POST", "/v2/apps", app).await;
    let mut view = scheduler.view.clone();
    let seen = view.wait_for(|view| view.queue().any(|item| item.offers.unused > 0));
    tokio::time::timeout(Duration::from_secs(90), seen).await.unwrap().unwrap();
    let queue = scheduler.get("/v2/queue?embed=lastUnusedOffers").await;
    let item = queue.json()["queue"][0].clone();
    let parts = ["processedOffersSummary", "lastUnusedOffers"];
    let parts: Value = parts.iter().map(|name| item[name].clone()).collect();
    assert_snapshot!(
        "queue",
        super::test_scheduler::TestResponse { body: parts.to_string(), ..queue }
            .with_placeholders()
    );
    let status = scheduler.get("/mesoform/status").await.json();
    let waiting = &status["waiting"][0];
    assert_eq!((&waiting["app"], &waiting["instances"]), (&json!("/big"), &json!(1)));
    assert!(waiting["reason"].as_str().unwrap().contains("lacks CPUs: 9 asked"), "{waiting}");
}

#[tokio::test]
async fn health_is_shown_with_apps_and_tasks() {
    let scheduler = scheduler();
    let checks = json!([{ "path": "/ok" }]);
    let app = json!({ "id": "/web", "cmd": "x", "instances": 2, "healthChecks": checks });
    scheduler.send("POST", "/v2/apps", app).await;
    scheduler.await_deployments().await;
    let app = scheduler.get("/v2/apps/web").await.json()["app"].clone();
    assert_eq!((&app["tasksHealthy"], &app["tasksUnhealthy"]), (&json!(2), &json!(0)));
    let result = &app["tasks"][0]["healthCheckResults"][0];
    assert_eq!((&result["alive"], &result["consecutiveFailures"]), (&json!(true), &json!(0)));
    assert_eq!(result["taskId"], app["tasks"][0]["id"]);
    assert!(result["firstSuccess"].is_string() && result["lastSuccess"].is_string());
}

/// marathon-lb sends no requests to tasks with an empty list of health check results. If the list
/// is missing, marathon-lb keeps the task's last known health. That matters after each leader
/// change, since a new leader has no results yet.
#[tokio::test]
async fn before_the_first_result_a_task_has_no_list_of_results() {
    let scheduler = scheduler();
    // Failures in the grace period are not recorded as results.
    let app = json!({ "id": "/web", "cmd": "x", "healthChecks": [{ "path": "/fails" }] });
    scheduler.send("POST", "/v2/apps", app).await;
    let mut view = scheduler.view.clone();
    let is_running = |view: &Arc<View>| {
        view.state.instances.values().flat_map(|all| all.values()).any(|i| i.is_running())
    };
    let running = view.wait_for(is_running);
    tokio::time::timeout(Duration::from_secs(90), running).await.unwrap().unwrap();
    let task = scheduler.get("/v2/tasks").await.json()["tasks"][0].clone();
    assert_eq!((&task["appId"], task.get("healthCheckResults")), (&json!("/web"), None));
}
