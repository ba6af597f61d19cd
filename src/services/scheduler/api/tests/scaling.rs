//! The routes of the autoscaler.

use super::test_scheduler::scheduler;
use http::StatusCode;
use serde_json::json;

#[tokio::test]
async fn a_pushed_number_scales_an_app_unless_it_is_paused() {
    let scheduler = scheduler();
    let labels = json!({
        "MESOFORM_SCALE_METRIC": "pushed", "MESOFORM_SCALE_MAX": "9", "MESOFORM_SCALE_TARGET": "10",
    });
    let app = json!({ "id": "/shop/web", "cmd": "x", "cpus": 0.1, "labels": labels });
    scheduler.send("POST", "/v2/apps", app).await;
    scheduler.await_deployments().await;
    let (demand, scaling) = ("/mesoform/demand/shop/web", "/mesoform/scaling/shop/web");
    let pushed = scheduler.send("PUT", demand, "25\n").await.json();
    assert_eq!(pushed, json!({ "instances": 3, "paused": false }));
    assert_eq!(scheduler.get("/v2/apps/shop/web").await.json()["app"]["instances"], 3);
    let shown = scheduler.get(scaling).await.json();
    assert_eq!((&shown["demand"], &shown["decisions"][0]["to"]), (&json!(25.0), &json!(3)));
    let overview = scheduler.get("/mesoform/overview").await.json();
    assert_eq!(overview["apps"][0]["scaling"]["metric"], "pushed");

    assert_eq!(
        scheduler.send("PATCH", scaling, json!({ "paused": true })).await.json()["paused"],
        true
    );
    let pushed = scheduler.send("POST", demand, json!({ "value": 90 })).await.json();
    assert_eq!(pushed, json!({ "instances": 3, "paused": true }));
    let resumed = scheduler.send("PATCH", scaling, json!({ "paused": false })).await.json();
    assert_eq!(resumed["instances"], 9);

    for body in ["", "-1", "1e999", "many", r#"{"valu": 1}"#] {
        assert_eq!(
            scheduler.send("PUT", demand, body).await.status,
            StatusCode::BAD_REQUEST,
            "{body}"
        );
    }
    let by_hand = scheduler.send("PUT", "/v2/apps/shop/web", json!({ "instances": 2 })).await;
    assert!(by_hand.headers["warning"].to_str().unwrap().contains("pauses autoscaling"));
}

#[tokio::test]
async fn apps_without_the_labels_are_refused() {
    let scheduler = scheduler();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    let pushed = scheduler.send("PUT", "/mesoform/demand/web", 1).await;
    assert_eq!(pushed.status, StatusCode::CONFLICT);
    assert!(pushed.message().contains("MESOFORM_SCALE_METRIC=pushed"));
    let paused = scheduler.send("PATCH", "/mesoform/scaling/web", json!({ "paused": true })).await;
    assert_eq!(paused.status, StatusCode::CONFLICT);
    assert_eq!(scheduler.get("/mesoform/scaling/web").await.status, StatusCode::NOT_FOUND);
    assert_eq!(
        scheduler.send("PUT", "/mesoform/demand/none", 1).await.status,
        StatusCode::NOT_FOUND
    );
}
