use super::cluster::{Cluster, get, request, send};
use crate::ApiError;
use axum::extract::{Path, RawQuery, Request};
use axum::routing::get as on_get;
use axum::{Json, Router};
use http::StatusCode;
use mesoform_api::agents::AgentRow;
use mesoform_identity::Role;
use serde_json::json;
use std::time::Duration;

/// The routes of a scheduler in a cluster whose master knows only the agent `S1`, at `address`.
async fn scheduler_with_agent(cluster: &Cluster, address: String) -> Router {
    let agent = AgentRow {
        id: "S1".into(),
        host: "h2".into(),
        address: Some(address),
        ..AgentRow::default()
    };
    let find = move |Path(id): Path<String>| async move {
        if id == agent.id { Ok(Json(agent)) } else { Err(ApiError::not_found("no such agent")) }
    };
    cluster
        .start_leader(Role::Master, 7, Router::new().route("/mesoform/agents/{id}", on_get(find)))
        .await;
    cluster.gateway(Role::Scheduler).scheduler_routes()
}

#[tokio::test]
async fn only_reads_of_files_on_known_agents_are_relayed() {
    let cluster = Cluster::new();
    let agent = Router::new().fallback(async |request: Request| {
        Json(json!([request.uri().to_string(), request.headers().contains_key("cookie")]))
    });
    let router = scheduler_with_agent(&cluster, cluster.serve(Role::Agent, agent).await).await;
    let read = request("GET", "/mesoform/agents/S1/files/read?path=%2Fa&offset=-1");
    let answer = send(&router, read.header("cookie", "secret"), "").await;
    assert_eq!(answer.json(), json!(["/files/read?path=%2Fa&offset=-1", false]));
    assert_eq!(answer.headers["content-type"], "application/json");
    let unknown = get(&router, "/mesoform/agents/S%2F2%3F/files/read").await;
    assert_eq!((unknown.status, unknown.json()), (404, json!({ "message": "no such agent" })));
    assert_eq!(get(&router, "/mesoform/agents/S1/state").await.status, 404);
    assert_eq!(
        send(&router, request("POST", "/mesoform/agents/S1/files/read"), "").await.status,
        405
    );

    // The last answer about the agent outlasts the masters.
    cluster.elect(Role::Master, &cluster.closed_address(), 8);
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(6)).await;
    tokio::time::resume();
    assert_eq!(get(&router, "/mesoform/agents/S1/files/browse").await.status, 200);
}

#[tokio::test]
async fn no_response_of_an_agent_becomes_a_page_of_this_origin() {
    let cluster = Cluster::new();
    let headers =
        [("content-type", "text/html"), ("content-disposition", "inline"), ("set-cookie", "a=b")];
    let agent = Router::new()
        .route("/files/browse", on_get(async || (StatusCode::FOUND, [("location", "/v2/apps")])))
        .fallback(move || async move { (headers, "<b>") });
    let router = scheduler_with_agent(&cluster, cluster.serve(Role::Agent, agent).await).await;
    for (path, content_type, disposition) in [
        ("download", "application/octet-stream", Some("attachment")),
        ("read", "text/plain; charset=utf-8", None),
    ] {
        let answer = get(&router, &format!("/mesoform/agents/S1/files/{path}")).await;
        let header = |name: &str| answer.headers.get(name).map(|value| value.to_str().unwrap());
        assert_eq!(answer.body, "<b>");
        assert_eq!(header("content-type"), Some(content_type));
        assert_eq!(header("content-disposition"), disposition);
        assert_eq!(header("content-security-policy"), Some("default-src 'none'; sandbox"));
        assert_eq!(
            (header("x-content-type-options"), header("set-cookie")),
            (Some("nosniff"), None)
        );
    }
    assert_eq!(get(&router, "/mesoform/agents/S1/files/browse").await.status, 502);
}

#[tokio::test]
async fn an_agent_cannot_direct_the_relay_to_another_service() {
    let cluster = Cluster::new();
    let scheduler = cluster.serve(Role::Scheduler, Router::new().fallback(async || "apps")).await;
    let router = scheduler_with_agent(&cluster, scheduler).await;
    let answer = get(&router, "/mesoform/agents/S1/files/read").await;
    assert_eq!(answer.status, 502);
    assert!(answer.body.contains("the agent on h2 cannot be reached"), "{answer:?}");
}

#[tokio::test]
async fn usage_is_collected_from_the_agents_that_answer() {
    let cluster = Cluster::new();
    let executor = |id: &str| {
        json!({ "framework_id": "F", "executor_id": id, "statistics": {
            "timestamp": 100.5, "cpus_user_time_secs": 2.0, "cpus_system_time_secs": 0.5,
            "cpus_limit": 0.1, "mem_rss_bytes": 1024, "mem_limit_bytes": 4096,
        } })
    };
    let statistics = Json(json!([executor("other"), executor("t1"), executor("t2")]));
    let agent = Router::new().route("/monitor/statistics", on_get(statistics));
    let task = |id: &str, host: &str, address: String| {
        json!({
            "id": id, "name": "web", "framework_id": "F", "framework_name": "marathon", "agent_id": host,
            "host": host, "agent_address": address, "state": "TASK_RUNNING", "sandbox": "/",
            "resources": { "cpus": 0.1, "mem": 32, "disk": 0, "gpus": 0 },
        })
    };
    let tasks = [
        task("t1", "h1", cluster.serve(Role::Agent, agent).await),
        task("t2", "h2", cluster.closed_address()),
    ];
    let list = move |RawQuery(query): RawQuery| async move {
        assert_eq!(query.unwrap(), "app=/web&state=TASK_RUNNING&sort=id");
        Json(json!({ "total": 2, "offset": 0, "items": tasks }))
    };
    cluster
        .start_leader(Role::Master, 7, Router::new().route("/mesoform/tasks", on_get(list)))
        .await;
    let router = cluster.gateway(Role::Scheduler).scheduler_routes();
    let expected = json!({
        "total": 2,
        "offset": 0,
        "items": [
            { "id": "t1", "agent_id": "h1", "host": "h1", "timestamp": 100.5, "cpu_seconds": 2.5,
              "cpus_limit": 0.1, "mem_bytes": 1024, "mem_limit_bytes": 4096 },
            { "id": "t2", "agent_id": "h2", "host": "h2", "timestamp": null, "cpu_seconds": null,
              "cpus_limit": null, "mem_bytes": null, "mem_limit_bytes": null },
        ],
        "errors": [{ "agent_id": "h2", "message": "the agent on h2 cannot be read: connection refused" }],
    });
    assert_eq!(get(&router, "/mesoform/usage?app=/web&state=ended").await.json(), expected);
}
