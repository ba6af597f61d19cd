use super::events::{read_until, subscribe};
use super::test_scheduler::{scheduler, scheduler_without_offers};
use serde_json::json;

#[tokio::test]
async fn the_routes_of_chronos() {
    let scheduler = scheduler_without_offers();
    let parent = json!({
        "name": "Ledger #2", "schedule": "R2/2999-01-01T00:00Z/P1D", "command": "echo", "cpus": "0.5",
        "constraints": [["rack", "EQUALS", "r1"]], "uris": ["/a.tgz"], "successCount": 3,
        "lastSuccess": "2016-04-11T10:15:07.412Z",
    });
    let child =
        |parent| json!({ "name": "sum", "parents": [parent], "command": "true" }).to_string();
    let mut text = String::new();
    for (method, path, body) in [
        ("POST", "/scheduler/iso8601", parent.to_string()),
        ("POST", "/v1/scheduler/dependency", child("nobody")),
        ("POST", "/v1/scheduler/dependency", child("Ledger #2")),
        ("POST", "/v1/scheduler/iso8601", json!({ "schedule": "R//P", "mem": "much" }).to_string()),
        ("GET", "/scheduler/jobs/search?name=LEDGER", String::new()),
        ("PUT", "/v1/scheduler/job/success/Ledger%20%232", String::new()),
        ("GET", "/v1/scheduler/jobs/summary", String::new()),
        ("DELETE", "/scheduler/task/kill/sum", String::new()),
        ("GET", "/scheduler/graph/csv", String::new()),
        ("GET", "/scheduler/graph/dot", String::new()),
        ("GET", "/scheduler/job/stat/sum", String::new()),
        ("GET", "/v1/scheduler/leader", String::new()),
        ("PUT", "/scheduler/job/nobody", String::new()),
        ("DELETE", "/mesoform/job?name=Ledger%20%232", String::new()),
        ("DELETE", "/scheduler/job/Ledger%20%232", String::new()),
        ("PUT", "/scheduler/job/sum?arguments=-v", String::new()),
        ("GET", "/mesoform/jobs", String::new()),
    ] {
        let response = scheduler.send(method, path, body).await.with_placeholders();
        text += &format!("{method} {path}\n{}\n\n", response.trim_end());
    }
    insta::assert_snapshot!(text);
    assert_eq!(scheduler.get("/v2/queue").await.json()["queue"], json!([]));
}

#[tokio::test]
async fn a_list_of_jobs_is_deployed_together_and_only_once() {
    let scheduler = scheduler_without_offers();
    let jobs = |schedule| {
        let child = json!({ "name": "b", "command": "true", "parents": ["a"] });
        json!([child, { "name": "a", "command": "true", "schedule": schedule }])
    };
    let changes = async |path, schedule| {
        let answer = scheduler.send("POST", path, jobs(schedule)).await.json();
        [0, 1].map(|index| answer["jobs"][index]["change"].clone())
    };
    let refused = scheduler.send("POST", "/mesoform/jobs", jobs("never")).await;
    assert_eq!(refused.json()["details"][0]["path"], "(1)/schedule");
    assert_eq!(changes("/mesoform/jobs?dryRun=true", "@daily").await, ["create", "create"]);
    assert_eq!(changes("/mesoform/jobs", "@daily").await, ["create", "create"]);
    assert_eq!(changes("/mesoform/jobs", "@daily").await, ["none", "none"]);
    assert_eq!(changes("/mesoform/jobs", "@weekly").await, ["none", "update"]);
    let shown = scheduler.get("/mesoform/job?name=a").await.json();
    assert!(shown["nextRuns"][4]["local"].as_str().unwrap().starts_with("Sun "), "{shown}");
    assert_eq!(shown["related"][1], json!({ "name": "b", "state": "new", "parents": ["a"] }));
}

#[tokio::test]
async fn a_dry_run_names_its_run_and_the_differences_without_secrets() {
    let scheduler = scheduler_without_offers();
    let job = |schedule, secret: &str| {
        json!([{
            "name": "a", "schedule": schedule, "uris": [format!("https://a:{secret}@host/file")],
            "environmentVariables": [{ "name": "KEY", "value": secret }],
            "container": { "image": "tool", "parameters": [{ "key": "env", "value": secret }] },
        }])
    };
    scheduler.send("POST", "/mesoform/jobs", job("@manual", "hunter1")).await;
    let answer =
        scheduler.send("POST", "/mesoform/jobs?dryRun=true", job("R//P1D", "hunter2")).await;
    let hidden = |field| json!({ "field": field, "before": "(hidden)", "after": "(hidden)" });
    let expected = json!([{
        "name": "a", "change": "update", "runsAtOnce": true, "announcement": "it runs at once",
        "differences": [
            { "field": "schedule", "before": "@manual", "after": "R//P1D" },
            hidden("environmentVariables.KEY"), hidden("container.parameters[0].value"), hidden("uris"),
        ],
    }]);
    assert_eq!(answer.json()["jobs"], expected);
}

#[tokio::test]
async fn a_failed_run_is_in_the_status_the_metrics_and_the_requested_events() {
    let scheduler = scheduler();
    let mut events = subscribe(&scheduler, "?event_type=job_problem_event").await;
    let mut of_marathon = subscribe(&scheduler, "").await;
    let job = json!([{ "name": "a", "command": "x", "disk": 1, "maxCompletionTime": 1 }]);
    scheduler.send("POST", "/mesoform/jobs", job).await;
    assert_eq!(read_until(&mut events, "job_problem_event").await[0]["kind"], "failing");
    assert_eq!(scheduler.get("/mesoform/status").await.json()["job_problems"][0]["job"], "a");
    let gauges = &scheduler.get("/metrics").await.json()["gauges"];
    assert_eq!(gauges["mesoform.jobs.failing.gauge"]["value"], 1);
    let text = scheduler.get("/metrics/prometheus").await.body;
    assert!(text.contains("\nmesoform_job_problem{name=\"a\",kind=\"failing\"} 1\n"), "{text}");
    scheduler.send("PUT", "/scheduler/job/success/a", "").await;
    assert!(read_until(&mut events, "job_problem_event").await[0]["kind"].is_null());
    scheduler.send("POST", "/v2/apps", json!({ "id": "web", "cmd": "x" })).await;
    let others = read_until(&mut of_marathon, "api_post_event").await;
    assert!(others.iter().all(|event| event["job"].is_null()), "{others:?}");
}
