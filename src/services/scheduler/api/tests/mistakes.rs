//! A refusal lists each mistake of a request, and nothing else.

use super::test_scheduler::{TestScheduler, scheduler_without_offers};
use http::StatusCode;
use serde_json::{Value, json};

/// The paths in the refusal of a request.
async fn refused_paths(scheduler: &TestScheduler, request: &str, body: &Value) -> Vec<String> {
    let (method, path) = request.split_once(' ').unwrap();
    let response = scheduler.send(method, path, body).await;
    assert_eq!(response.status, StatusCode::UNPROCESSABLE_ENTITY, "{body}: {}", response.body);
    let details = response.json()["details"].as_array().unwrap().clone();
    details.iter().map(|detail| detail["path"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn invalid_values_are_reported_with_unreadable_fields() {
    let scheduler = scheduler_without_offers();
    let cases: [(&str, Value, &[&str]); 8] = [
        ("POST /v2/apps", json!({ "id": "/Web", "cmd": "x", "cpus": -1 }), &["/cpus", "/id"]),
        ("POST /v2/apps", json!({ "mem": -1 }), &["/", "/id", "/mem"]),
        (
            "POST /v2/apps",
            json!({ "id": "/web", "cmd": "x", "args": ["y"], "instances": -1 }),
            &["/", "/instances"],
        ),
        ("PUT /v2/apps/web", json!({ "cpus": -1, "mem": "much" }), &["/cpus", "/mem"]),
        ("PUT /v2/apps/Web", json!({ "cpus": -1 }), &["/cpus", "/id"]),
        ("PUT /v2/apps/Web", json!({ "cpus": -1, "mem": "much" }), &["/cpus", "/id", "/mem"]),
        (
            "PUT /v2/apps",
            json!([{ "cpus": -1 }, { "id": "/web", "mem": -1 }]),
            &["(0)/cpus", "(0)/id", "(1)/mem"],
        ),
        (
            "PUT /v2/groups/shop",
            json!({ "apps": [{ "id": "/other/web", "cmd": "x", "cpus": -1 }, { "id": "Db" }] }),
            &["/apps(0)/cpus", "/apps(0)/id", "/apps(1)", "/apps(1)/id"],
        ),
    ];
    for (request, body, expected) in cases {
        assert_eq!(refused_paths(&scheduler, request, &body).await, expected, "{request} {body}");
    }
}

/// Valid apps whose fields depend on each other.
fn apps_with_related_fields() -> [Value; 3] {
    let second_port = json!([{ "protocol": "TCP", "portIndex": 1 }]);
    [
        json!({
            "id": "/plain", "cmd": "x", "cpus": 0.1, "mem": 8, "ports": [0, 0],
            "resourceLimits": { "cpus": 0.2, "mem": 16 }, "healthChecks": second_port,
            "env": { "KEY": { "secret": "key" } }, "secrets": { "key": { "source": "key" } },
        }),
        json!({
            "id": "/args", "args": ["x"], "portDefinitions": [{}, {}], "healthChecks": second_port,
        }),
        json!({
            "id": "/image", "user": "1000:1000", "healthChecks": second_port,
            "networks": [{ "mode": "container", "name": "shop" }],
            "secrets": { "key": { "source": "key" } },
            "container": {
                "type": "DOCKER", "docker": { "image": "nginx" },
                "portMappings": [
                    { "containerPort": 80, "networkNames": ["shop"] }, { "containerPort": 81 },
                ],
                "volumes": [{ "containerPath": "key", "secret": "key" }],
            },
        }),
    ]
}

#[tokio::test]
async fn unreadable_field_causes_no_errors_in_other_fields() {
    let scheduler = scheduler_without_offers();
    for app in apps_with_related_fields() {
        for name in app.as_object().unwrap().keys() {
            let mut broken = app.clone();
            broken[name] = json!([[[]]]);
            for path in refused_paths(&scheduler, "POST /v2/apps", &broken).await {
                assert!(path.starts_with(&format!("/{name}")), "{broken}: {path}");
            }
        }
        let created = scheduler.send("POST", "/v2/apps", &app).await;
        assert_eq!(created.status, StatusCode::CREATED, "{}", created.body);
    }
}

/// The existing app may have the fields that a change omits.
#[tokio::test]
async fn omitted_fields_of_a_change_cause_no_errors() {
    let scheduler = scheduler_without_offers();
    for app in apps_with_related_fields() {
        for (name, value) in app.as_object().unwrap() {
            let change = json!({ name: value, "instances": "many" });
            let paths = refused_paths(&scheduler, "PUT /v2/apps/web", &change).await;
            assert_eq!(paths, ["/instances"], "{change}");
        }
    }
}

#[tokio::test]
async fn definitions_that_were_read_with_a_read_only_token_are_refused() {
    let scheduler = scheduler_without_offers();
    let app = json!({ "id": "/g/web", "cmd": "x" });
    let container = json!({
        "name": "a", "exec": { "command": { "shell": "x" } }, "resources": { "cpus": 0.1, "mem": 16 },
    });
    let job = json!({ "name": "a", "command": "x", "schedule": "@manual" });
    for (path, mut body) in [
        ("/v2/apps", app.clone()),
        ("/v2/groups", json!({ "id": "/g", "apps": [app] })),
        ("/mesoform/deploy", json!([app])),
        ("/v2/pods", json!({ "id": "/pod", "containers": [container] })),
        ("/mesoform/jobs", json!([job])),
        ("/scheduler/iso8601", job),
    ] {
        mesoform_access::hide_secrets(&mut body);
        let answer = scheduler.send("POST", path, body).await;
        assert!(
            answer.status.is_client_error() && answer.body.contains("read-only token"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn an_existing_id_is_not_taken_for_a_task_or_a_version() {
    let scheduler = scheduler_without_offers();
    for (id, path) in [
        ("/celery/tasks/mail", "/v2/apps/celery/tasks/mail"),
        ("/api/versions/v1", "/mesoform/apps/api/versions/v1"),
        ("/shop/versions/v1/web", "/v2/groups/shop/versions/v1?force=true"),
    ] {
        scheduler.send("POST", "/v2/apps", json!({ "id": id, "cmd": "x" })).await;
        for method in ["GET", "DELETE"] {
            assert_eq!(scheduler.send(method, path, "").await.status, 200, "{method} {path}");
        }
        assert!(!scheduler.get("/v2/apps").await.body.contains(id));
    }
}
