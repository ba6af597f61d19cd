//! Drained hosts, as `mesoform drain` and `mesoform status` read them.

use super::test_scheduler::scheduler;
use http::StatusCode;
use serde_json::json;

#[tokio::test]
async fn a_drained_host_shows_its_remaining_instances() {
    let scheduler = scheduler();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x", "cpus": 0.1 })).await;
    scheduler.await_deployments().await;
    let path = "/mesoform/drained/h2";
    assert_eq!(scheduler.get(path).await.message(), "h2 is not drained");
    assert_eq!(scheduler.send("PUT", path, "").await.status, StatusCode::OK);
    // No other host can run the instance.
    let drained = scheduler.get(path).await.json();
    assert_eq!(drained["instances"].as_array().unwrap().len(), 1, "{drained}");
    assert_eq!(drained["waiting"][0]["app"], "/web", "{drained}");
    assert!(drained["waiting"][0]["reason"].is_string(), "{drained}");
    let status = scheduler.get("/mesoform/status").await.json();
    let expected = json!([{ "host": "h2", "since": drained["since"], "instances": 1 }]);
    assert_eq!(status["drained"], expected);
    assert_eq!(scheduler.send("DELETE", path, "").await.status, StatusCode::NO_CONTENT);
    assert_eq!(scheduler.get("/mesoform/status").await.json()["drained"], json!([]));
}
