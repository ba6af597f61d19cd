//! Requests as clients of Marathon send them, and unusual or invalid ones.

use super::cluster::Cluster;
use super::test_scheduler::{
    TestResponse, TestScheduler, scheduler, scheduler_without_offers, send,
};
use axum::body::Body;
use http::{Request, StatusCode};
use mesoform_identity::Role;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

async fn get_with_header(
    scheduler: &TestScheduler,
    path: &str,
    name: &str,
    value: &str,
) -> TestResponse {
    let request = Request::get(path).header(name, value).body(Body::empty());
    send(&scheduler.router, request.unwrap()).await
}

async fn scheduler_with_one_app() -> TestScheduler {
    let scheduler = scheduler();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/shop/web", "cmd": "x", "cpus": 0.1 })).await;
    scheduler.await_deployments().await;
    scheduler
}

#[tokio::test]
async fn flags_are_read_as_the_python_client_writes_them() {
    let scheduler = scheduler_without_offers();
    scheduler.send("POST", "/v2/apps", json!({ "id": "/web", "cmd": "x" })).await;
    let change = json!({ "cmd": "y" });
    for not_forced in ["", "?force=False", "?force=false", "?force=1"] {
        let response = scheduler.send("PUT", &format!("/v2/apps//web{not_forced}"), &change).await;
        assert_eq!(response.status, StatusCode::CONFLICT, "{not_forced}");
    }
    for forced in ["?force=True", "?force=true", "?force", "?x=%&force=TRUE"] {
        let response = scheduler.send("PUT", &format!("/v2/apps//web{forced}"), &change).await;
        assert_eq!(response.status, StatusCode::OK, "{forced}");
    }
}

/// The Python client with `minimal=False` sends all fields that it has read, and `null` for missing
/// ones.
#[tokio::test]
async fn an_app_may_be_sent_back_as_it_was_read() {
    let scheduler = scheduler_with_one_app().await;
    let mut app = scheduler.get("/v2/apps/shop/web").await.json()["app"].clone();
    let fields = app.as_object_mut().unwrap();
    for unset in ["version", "args", "container", "user", "residency", "taskStats", "gpus"] {
        fields.insert(unset.to_owned(), Value::Null);
    }
    fields.insert("executor".to_owned(), json!(""));
    fields.insert("cmd".to_owned(), json!("y"));
    app["portDefinitions"][0]["labels"] = Value::Null;
    app["upgradeStrategy"]["minimumHealthCapacity"] = Value::Null;
    let response = scheduler.send("PUT", "/v2/apps//shop/web", app).await;
    assert_eq!(response.status, StatusCode::OK, "{}", response.body);
}

#[tokio::test]
async fn the_accept_header_selects_json_or_text() {
    let scheduler = scheduler_with_one_app().await;
    for path in ["/v2/tasks", "/v2/tasks/", "/v2/apps/shop/web/tasks"] {
        for text in ["text/plain", "text/plain; charset=utf-8", "text/plain, */*;q=0.1"] {
            let response = get_with_header(&scheduler, path, "accept", text).await;
            assert!(response.body.starts_with("shop_web\t"), "{path} {text}: {}", response.body);
        }
        for other in ["*/*", "application/json", "application/json, text/plain, */*", "text/html"] {
            let response = get_with_header(&scheduler, path, "accept", other).await;
            assert_eq!(response.headers["content-type"], "application/json", "{path} {other}");
            assert_eq!(response.json()["tasks"][0]["appId"], "/shop/web");
        }
    }
    for path in ["/v2/apps", "/v2/info", "/v2/leader", "/v2/deployments"] {
        let response = get_with_header(&scheduler, path, "accept", "text/plain").await;
        assert_eq!(response.headers["content-type"], "application/json", "{path}");
    }
    assert_eq!(
        get_with_header(&scheduler, "/ping", "accept", "application/json").await.body,
        "pong"
    );
}

#[tokio::test]
async fn tasks_are_embedded_with_the_prefix_app_or_apps() {
    let scheduler = scheduler_with_one_app().await;
    for (query, tasks) in [
        ("", false),
        ("?embed=apps.tasks", true),
        ("?embed=app.tasks&embed=app.counts", true),
        ("?embed=apps.counts&embed=apps.deployments", false),
        ("?embed=apps.failures", true),
        ("?embed=nonsense", false),
    ] {
        let response = scheduler.get(&format!("/v2/apps{query}")).await.json();
        assert_eq!(response["apps"][0]["tasks"].is_array(), tasks, "{query}");
        assert_eq!(response["apps"][0]["tasksRunning"], 1, "{query}");
    }
}

/// Prometheus exporters read these statistics.
#[tokio::test]
async fn statistics_about_tasks_are_embedded_on_request() {
    let scheduler = scheduler_with_one_app().await;
    let apps = scheduler.get("/v2/apps?embed=apps.taskStats").await.json();
    let stats = &apps["apps"][0]["taskStats"];
    for group in ["startedAfterLastScaling", "withLatestConfig", "totalSummary"] {
        let stats = &stats[group]["stats"];
        let counts = json!({ "staged": 0, "running": 1, "healthy": 0, "unhealthy": 0 });
        assert_eq!(stats["counts"], counts, "{group}");
        assert!(stats["lifeTime"]["averageSeconds"].is_number(), "{group}: {stats}");
    }
    assert!(stats["withOutdatedConfig"].is_null(), "{stats}");
    for (query, embedded) in
        [("?embed=app.taskStats", true), ("?embed=taskStats", true), ("", false)]
    {
        let app = scheduler.get(&format!("/v2/apps/shop/web{query}")).await.json();
        assert_eq!(app["app"]["taskStats"].is_object(), embedded, "{query}");
    }
}

#[tokio::test]
async fn a_task_is_killed_at_the_path_that_go_marathon_derives_from_its_id() {
    let scheduler = scheduler_with_one_app().await;
    let tasks = scheduler.get("/v2/tasks").await.json();
    let id = tasks["tasks"][0]["id"].as_str().unwrap();
    let path = id.rsplit_once('.').unwrap().0.replace('_', "/");
    let killed = scheduler.send("DELETE", &format!("/v2/apps/{path}/tasks/{id}"), "").await;
    assert_eq!(killed.json()["task"]["id"], id, "{path}");
    let other = scheduler.send("DELETE", &format!("/v2/apps/shop/tasks/{id}"), "").await;
    assert_eq!(other.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn unsupported_methods_are_answered_with_the_allowed_ones() {
    let scheduler = scheduler_with_one_app().await;
    for (method, path) in [
        ("PUT", "/v2/tasks"),
        ("POST", "/v2/info"),
        ("POST", "/v2/leader"),
        ("DELETE", "/v2/apps"),
        ("DELETE", "/v2/queue"),
        ("GET", "/v2/apps/shop/web/restart"),
        ("GET", "/v2/deployments/x"),
        ("GET", "/v2/queue/shop/web/delay"),
        ("GET", "/v2/tasks/delete"),
        ("POST", "/v2/apps/shop/web"),
        ("PATCH", "/v2/deployments/x"),
        ("BREW", "/v2/apps/shop/web"),
        ("DELETE", "/v2/groups/shop/versions"),
    ] {
        let response = scheduler.send(method, path, "").await;
        assert_eq!(response.status, StatusCode::METHOD_NOT_ALLOWED, "{method} {path}");
        assert!(response.headers.contains_key("allow"), "{method} {path}");
        assert_eq!(response.message(), "Method Not Allowed");
    }
    for path in ["/v2/apps", "/v2/apps/shop/web", "/v2/info", "/ping", "/v2/tasks"] {
        let response = scheduler.send("OPTIONS", path, "").await;
        assert_eq!(response.status, StatusCode::OK, "{path}");
        assert!(response.headers["allow"].to_str().unwrap().contains("GET"), "{path}");
        assert_eq!(scheduler.send("HEAD", path, "").await.status, StatusCode::OK, "{path}");
    }
    assert_eq!(scheduler.send("HEAD", "/v2/apps/nope", "").await.status, StatusCode::NOT_FOUND);
    assert_eq!(scheduler.send("PUT", "/v2/nothing", "").await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn apps_named_like_api_routes_are_found() {
    let scheduler = scheduler();
    for id in ["/my/tasks/worker", "/my/versions/worker", "/my/restart/worker"] {
        let path = format!("/v2/apps{id}");
        let put = scheduler.send("PUT", &path, json!({ "cmd": "x", "cpus": 0.1 })).await;
        assert_eq!(put.status, StatusCode::CREATED, "{id}: {}", put.body);
        scheduler.await_deployments().await;
        // `GET /v2/apps/my/versions/worker` asks for a version of `/my`.
        if !id.contains("versions") {
            assert_eq!(scheduler.get(&path).await.json()["app"]["id"], id);
        }
    }
}

/// Sends a request on a new connection. Returns status code, head and body of the response.
async fn send_raw(address: &str, request: &[u8]) -> (u16, String, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request).await.unwrap();
    let mut all = Vec::new();
    let read = timeout(Duration::from_secs(90), stream.read_to_end(&mut all)).await;
    assert!(read.is_ok(), "no end of the response to {}", String::from_utf8_lossy(request));
    let text = String::from_utf8(all).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or((&text, ""));
    let code = head.get(9..12).and_then(|code| code.parse().ok()).unwrap_or(0);
    (code, head.to_owned(), body.to_owned())
}

#[tokio::test]
async fn unusual_requests_get_responses_in_marathons_format() {
    let scheduler = scheduler_with_one_app().await;
    let address = Cluster::new().serve(Role::Scheduler, scheduler.router.clone()).await;
    let deep = "[".repeat(100_000);
    for (line, body, expected) in [
        ("GET /v2/apps/%2Fshop%2Fweb", "", 200),
        ("GET /v2/apps//shop/web/", "", 200),
        ("GET http://localhost/v2/apps/shop/web", "", 200),
        ("GET /v2/apps/%ff%fe", "", 404),
        ("GET /v2/apps/%00", "", 404),
        ("GET /v2/apps/..%2f..%2fetc", "", 404),
        ("GET /v2/apps?label=%ff", "", 422),
        ("GET /v2/apps?cmd=%", "", 200),
        ("GET /%2e%2e/ping", "", 404),
        ("DELETE /v2/apps/%2F", "", 405),
        ("POST /v2/apps", "", 400),
        ("POST /v2/apps", "{", 400),
        ("POST /v2/apps", "\u{feff}{}", 400),
        ("POST /v2/apps", "[]", 422),
        ("POST /v2/apps", "null", 422),
        ("POST /v2/apps", "7", 422),
        ("POST /v2/apps", "{\"id\":7}", 422),
        ("POST /v2/apps", "{\"id\":\"/x\",\"cmd\":\"x\",\"instances\":1e99}", 422),
        ("POST /v2/apps", &deep, 400),
        ("PUT /v2/apps/shop/web", "{\"instances\":-1}", 422),
        ("PUT /v2/apps/shop/web", "{\"instances\":\"many\"}", 422),
        ("PUT /v2/apps", "{}", 422),
        ("POST /v2/tasks/delete", "{\"ids\":[7]}", 422),
        ("POST /v2/tasks/delete", "[]", 422),
        ("DELETE /v2/apps/shop/web/tasks/%ff", "", 404),
        ("TRACE /v2/apps", "", 405),
    ] {
        let length = body.len();
        let request = format!(
            "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: \
             {length}\r\n\r\n{body}"
        );
        let (code, head, body) = send_raw(&address, request.as_bytes()).await;
        assert_eq!(code, expected, "{line}: {body}");
        let json: Value = serde_json::from_str(&body).unwrap();
        assert!(code < 300 || json["message"].is_string(), "{line}: {head} {body}");
    }
    let head = b"HEAD /v2/apps HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    let (code, head, body) = send_raw(&address, head).await;
    assert_eq!((code, body.as_str()), (200, ""));
    assert!(!head.contains("content-length: 0"), "{head}");
    let invalid_chunk =
        b"POST /v2/apps HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n";
    let (code, _, body) = send_raw(&address, invalid_chunk).await;
    assert_eq!(code, 400, "{body}");
}
