//! The containers of a pod share their network and volumes, and end together.

use std::fs;
use std::time::Duration;

use mesoform_tests::{Cluster, Host, Request, Rig, eventually};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(90);
const INVENTORY: &str = "[masters]\nh1\n\n[agents]\nh1\n\n[all:vars]\nmesoform_domain=example.com\n\
    mesoform_docker=yes\nmesoform_docker_registries={'mirrors': ['http://10.77.0.1:5000']}\n";

/// `init` writes a page and finishes. `web` serves it, as another user. `probe` has no image, and is
/// healthy while it gets the page from localhost.
const POD: &str = r#"
id: /shop/site
networks: [{mode: container/bridge}]
volumes: [{name: pages}, {name: data, persistent: {size: 10}}]
containers:
  - name: init
    resources: {cpus: 0.1, mem: 16}
    exec: {command: {shell: "echo >>data/runs; echo run $(wc -l <data/runs); echo hello >pages/new; mv pages/new pages/index.html"}}
    volumeMounts: [{name: pages, mountPath: pages}, {name: data, mountPath: data}]
  - name: web
    resources: {cpus: 0.1, mem: 32}
    image: {kind: DOCKER, id: "rig/greet:1"}
    exec: {command: {argv: [httpd, -f, -p, 8000, -h, /www]}, overrideEntrypoint: true}
    endpoints: [{name: http, containerPort: 8000}]
    healthCheck: {http: {endpoint: http}, delaySeconds: 0, intervalSeconds: 1}
    volumeMounts: [{name: pages, mountPath: /www, readOnly: true}, {name: data, mountPath: /data}]
  - name: probe
    resources: {cpus: 0.1, mem: 16}
    exec: {command: {shell: "echo probing $ENDPOINT_HTTP; until [ -e fail ]; do sleep 0.1; done; exit 3"}}
    healthCheck:
      exec: {command: {shell: "busybox wget -qO- http://127.0.0.1:8000/"}}
      delaySeconds: 0
      intervalSeconds: 1
"#;

#[test]
fn pod_runs_long() {
    let Some(rig) = Rig::with_binary("pod_runs") else { return };
    pod_runs_on(&rig, &rig.docker_host("h1"), "docker", "");
}

#[test]
fn pod_runs_on_podman_long() {
    let Some(rig) = Rig::with_binary("pod_runs_on_podman") else { return };
    pod_runs_on(&rig, &rig.podman_host("h1"), "podman", "");
}

#[test]
fn pod_runs_in_the_overlay_network_long() {
    let Some(rig) = Rig::with_binary("pod_runs_in_the_overlay") else { return };
    pod_runs_on(&rig, &rig.docker_host("h1"), "docker", "mesoform_overlay=yes\n");
}

fn pod_runs_on(rig: &Rig, host: &Host, engine: &str, variables: &str) {
    let _registry = rig.start_registry();
    host.boot();
    let cluster = rig.cluster(&format!("{INVENTORY}{variables}"));
    cluster.up().expect_success();
    let file = rig.dir().join("pod.yml");
    fs::write(&file, POD).unwrap();
    cluster.run(&["app", "deploy", file.to_str().unwrap(), "--timeout", "90"]).expect_success();
    let first = stable_instance(&cluster, &Value::Null);
    rig.log("the pod runs");

    let page =
        Request::get(&format!("http://{}/", host.address())).header("Host: site-shop.example.com");
    let expect_page = || eventually("the balancer has the pod", TIMEOUT, || rig.http(&page).ok());
    expect_page();
    let inventory = cluster.inventory().to_str().unwrap();
    let exec = |container: &str, command: &str| {
        rig.mesoform(&[
            "app",
            "exec",
            "-i",
            inventory,
            "shop/site",
            "-c",
            container,
            "--",
            "sh",
            "-c",
            command,
        ])
    };
    for container in ["web", "probe"] {
        let lookup = "busybox nslookup -type=a site-shop.marathon.mesos";
        eventually("the name resolves", TIMEOUT, || exec(container, lookup).has_output("Name:"));
    }
    exec("web", "touch /www/new").expect_output("Read-only file system");
    exec("proxy", "true").expect_output("it has init, web, probe");
    let logs = cluster.run(&["app", "logs", "shop/site"]).expect_success();
    logs.expect_output("/init | run 1").expect_output("/probe | probing 8000");
    cluster
        .run(&["app", "show", "shop/site"])
        .expect_output("web: rig/greet:1 httpd")
        .expect_output("finished");

    host.run("systemctl restart mesoform-agent").expect_success();
    eventually("the agent is back", TIMEOUT, || exec("probe", "true").success());
    // The container may end before this command does.
    exec("probe", "touch fail");
    stable_instance(&cluster, &first);
    exec("web", "echo runs: $(wc -l </data/runs)").expect_output("runs: 2");
    let failure = &status(&cluster)["terminationHistory"][0];
    assert_eq!(
        (&failure["instanceID"], &failure["message"]),
        (&first["id"], &"exited with status 3".into())
    );
    expect_page();
    rig.log("the failure of one container has restarted the instance");

    cluster.run(&["app", "remove", "shop/site", "--yes"]).expect_success();
    let leftovers = format!("{engine} ps -aq; systemctl list-units --no-legend 'mesoform-task-*'");
    eventually("nothing is left", TIMEOUT, || host.run(&leftovers).text().is_empty());
}

fn status(cluster: &Cluster<'_>) -> Value {
    cluster.call_api("GET", "/v2/pods/shop/site::status", None).expect_status(200).json()
}

/// Waits for a stable instance whose tasks are not those of `other`.
fn stable_instance(cluster: &Cluster<'_>, other: &Value) -> Value {
    let task = |instance: &Value| instance["containers"][0]["containerId"].clone();
    let instance = || status(cluster)["instances"][0].clone();
    eventually("an instance is stable", TIMEOUT, || {
        let instance = instance();
        instance["status"] == "STABLE" && task(&instance) != task(other)
    });
    instance()
}
