//! `/v2/events`.

use super::test_scheduler::{TestScheduler, scheduler, scheduler_without_offers, send};
use axum::body::{Body, BodyDataStream};
use axum::extract::ConnectInfo;
use futures::StreamExt;
use http::Request;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;
use tower::ServiceExt;

const TEST_TIMEOUT: Duration = Duration::from_secs(90);

fn client() -> ConnectInfo<SocketAddr> {
    ConnectInfo(SocketAddr::from(([10, 0, 0, 9], 4000)))
}

pub async fn subscribe(scheduler: &TestScheduler, query: &str) -> BodyDataStream {
    let request = Request::get(format!("/v2/events{query}")).extension(client());
    let request = request.body(Body::empty()).unwrap();
    let response = scheduler.router.clone().oneshot(request).await.unwrap();
    assert_eq!(response.headers()["content-type"], "text/event-stream");
    response.into_body().into_data_stream()
}

/// Reads until an event of the type `last` has arrived.
pub async fn read_until(stream: &mut BodyDataStream, last: &str) -> Vec<Value> {
    let mut events: Vec<Value> = Vec::new();
    while !events.iter().any(|event| event["eventType"] == last) {
        let chunk = timeout(TEST_TIMEOUT, stream.next()).await.unwrap().unwrap().unwrap();
        let text = String::from_utf8(chunk.to_vec()).unwrap();
        let data = text.lines().filter_map(|line| line.strip_prefix("data: "));
        events.extend(data.map(|data| serde_json::from_str::<Value>(data).unwrap()));
    }
    events
}

fn types(events: &[Value]) -> Vec<&str> {
    events.iter().map(|event| event["eventType"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn a_new_app_causes_events_in_the_order_of_its_deployment() {
    let scheduler = scheduler();
    let mut stream = subscribe(&scheduler, "").await;
    let app = json!({ "id": "/shop/web", "cmd": "x", "healthChecks": [{}] });
    let request = Request::post("/v2/apps?force=true").extension(client());
    let created = send(&scheduler.router, request.body(app.to_string().into()).unwrap()).await;
    let events = read_until(&mut stream, "deployment_success").await;
    let expected = [
        "event_stream_attached",
        "api_post_event",
        "group_change_success",
        "deployment_info",
        "add_health_check_event",
        "status_update_event",
        "instance_changed_event",
        "health_status_changed_event",
        "instance_health_changed_event",
        "deployment_step_success",
        "deployment_success",
    ];
    assert_eq!(types(&events), expected);
    let [attached, changed, _, step, _, status, instance, health, _, _, ended] = &events[..] else {
        unreachable!()
    };
    assert_eq!(
        (&instance["condition"], &instance["runSpecId"]),
        (&json!("Running"), &json!("/shop/web"))
    );
    assert_eq!(attached["remoteAddress"], "10.0.0.9", "marathon-acme stops without this field");
    assert_eq!(changed["appDefinition"]["id"], "/shop/web");
    assert_eq!((&changed["clientIp"], &changed["uri"]), (&json!("10.0.0.9"), &json!("/v2/apps")));
    assert_eq!(step["currentStep"]["actions"][0]["app"], "/shop/web");
    assert_eq!(step["plan"]["original"]["groups"], json!([]));
    assert_eq!(step["plan"]["target"]["groups"][0]["apps"][0]["id"], "/shop/web");
    assert_eq!(status["taskStatus"], "TASK_RUNNING");
    assert_eq!((&status["appId"], &status["host"]), (&json!("/shop/web"), &json!("h2")));
    assert_eq!((&health["alive"], &health["taskId"]), (&json!(true), &status["taskId"]));
    assert_eq!(ended["id"], created.json()["deployments"][0]["id"]);
}

#[tokio::test]
async fn failed_checks_and_the_end_of_an_app_are_events() {
    let scheduler = scheduler();
    let mut stream = subscribe(&scheduler, "?plan-format=light").await;
    let check = json!({ "path": "/fails", "gracePeriodSeconds": 0, "maxConsecutiveFailures": 1 });
    scheduler
        .send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x", "healthChecks": [check] }))
        .await;
    let mut events = read_until(&mut stream, "unhealthy_instance_kill_event").await;
    scheduler.send("DELETE", "/v2/apps/web?force=true", "").await;
    events.extend(read_until(&mut stream, "app_terminated_event").await);
    let first = |name: &str| events.iter().find(|event| event["eventType"] == name).expect(name);
    assert_eq!(first("failed_health_check_event")["healthCheck"]["path"], "/fails");
    assert_eq!(first("unhealthy_instance_kill_event")["reason"], "status 500");
    assert_eq!(
        first("deployment_step_failure")["currentStep"]["actions"][0]["action"],
        "ScaleApplication"
    );
    assert_eq!(first("remove_health_check_event")["appId"], "/web");
}

#[tokio::test]
async fn clients_can_filter_event_types_and_request_light_plans() {
    let scheduler = scheduler_without_offers();
    let query = "?event_type=deployment_info&event_type=deployment_failed&plan-format=light";
    let mut stream = subscribe(&scheduler, query).await;
    let created = scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    scheduler.send("PUT", "/v2/apps/web?force=true", json!({ "cmd": "y" })).await;
    let events = read_until(&mut stream, "deployment_failed").await;
    assert_eq!(types(&events), ["deployment_info", "deployment_info", "deployment_failed"]);
    assert_eq!(events[2]["id"], created.json()["deployments"][0]["id"]);
    let plan = &events[0]["plan"];
    assert!(plan["steps"].is_array() && plan["target"].is_null(), "{plan}");
}

#[tokio::test]
async fn the_stream_ends_with_the_leadership() {
    let scheduler = scheduler_without_offers();
    let mut stream = subscribe(&scheduler, "").await;
    scheduler.send("POST", "/v2/groups", json!({ "id": "/shop" })).await;
    let events = read_until(&mut stream, "group_change_success").await;
    let expected = ["event_stream_attached", "deployment_success", "group_change_success"];
    assert_eq!(types(&events), expected);
    assert_eq!(events[2]["groupId"], "/shop");
    drop(scheduler);
    assert!(timeout(TEST_TIMEOUT, stream.next()).await.unwrap().is_none());
}

#[tokio::test]
async fn the_stream_ends_if_the_client_has_missed_events() {
    let scheduler = scheduler_without_offers();
    let mut stream = subscribe(&scheduler, "").await;
    read_until(&mut stream, "event_stream_attached").await;
    // Each change causes at least two events, and the scheduler keeps 1,000.
    for number in 0..501 {
        let app = json!({ "cmd": format!("run {number}"), "instances": 0 });
        scheduler.send("PUT", "/v2/apps/web?force=true", app).await;
    }
    assert!(timeout(TEST_TIMEOUT, stream.next()).await.unwrap().is_none());
}
