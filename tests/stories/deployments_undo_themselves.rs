//! A version that never becomes ready is rolled back, and labels give each agent or index one instance.

use mesoform_tests::{Cluster, Host, Rig, eventually};
use serde_json::{Value, json};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn deployments_undo_themselves() {
    let Some(rig) = Rig::with_binary("deployments_undo_themselves") else { return };
    let [h1, _h2] = rig.hosts(["h1", "h2"]);
    let cluster = rig.cluster("[masters]\nh1\n\n[agents]\nh1\nh2\n");
    cluster.up().expect_success();
    let deploy = |definition: &Value| {
        let file = rig.dir().join("app.json");
        std::fs::write(&file, definition.to_string()).unwrap();
        cluster.run(&["app", "deploy", file.to_str().unwrap()])
    };

    rig.log("a version that is not ready at its deadline is rolled back");
    deploy(&web("ready", 300)).expect_success();
    let app = cluster.app("/web");
    let before = app.expect_running(2);
    let failed = deploy(&web("other", 5));
    assert!(!failed.success());
    failed.expect_output("the deployment is rolled back, since /web was not ready within 5 s");
    cluster.run(&["app", "show", "web"]).expect_output("rolled back");
    assert_eq!(app.expect_running(2), before);

    rig.log("each agent gets one instance");
    let labels = json!({ "MESOFORM_EVERY_AGENT": "true" });
    deploy(&json!({ "id": "/monitor", "cmd": "sleep 1000", "cpus": 0.1, "labels": labels }))
        .expect_success();
    let tasks = cluster.app("/monitor").expect_running(2);
    assert_ne!(tasks[0].host, tasks[1].host);

    indexes_have_names(&cluster, &h1);
}

/// An app that serves its index as the file `file`, and is ready if that is `ready`.
fn web(file: &str, deadline_seconds: u32) -> Value {
    json!({
        "id": "/web",
        "cmd": format!("echo $MESOFORM_INSTANCE_INDEX >{file} && exec busybox httpd -f -p $PORT0"),
        "instances": 2,
        "cpus": 0.1,
        "portDefinitions": [{ "port": 0, "name": "http-api" }],
        "readinessChecks": [{ "path": "/ready" }],
        "labels": { "MESOFORM_DEADLINE_SECONDS": deadline_seconds.to_string() },
    })
}

fn indexes_have_names(cluster: &Cluster, host: &Host) {
    let mut definition = web("ready", 300);
    definition["id"] = json!("/db");
    definition["labels"] = json!({ "MESOFORM_STABLE_INDEX": "true" });
    cluster.create_app("/db", &definition).expect_running(2);
    let overview = cluster.call_api("GET", "/mesoform/overview?id=/db&instances=true", None).json();
    for instance in overview["apps"][0]["instances"].as_array().unwrap() {
        let (index, port) = (instance["index"].to_string(), &instance["ports"][0]);
        let lookup = format!("busybox nslookup -type=a {index}.db.marathon.mesos 169.254.53.53");
        let request = format!(
            "busybox wget -qO- http://$({lookup} | awk '/^Address: / {{ print $2 }}'):{port}/ready"
        );
        eventually(&request, TIMEOUT, || host.run(&request).text() == index);
    }
}
