//! `mem` and `cpus` on a kernel with the controllers of cgroup v2, and with swap.

use std::time::Duration;

use mesoform_tests::{Rig, eventually};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(240);
/// Holds 100 MiB, and says so.
const HUNGRY: &str =
    "dd if=/dev/zero bs=100M count=1 | { head -c 1 >/dev/null && echo filled && sleep 9999; }";

#[test]
fn limits_with_cgroup_v2_long() {
    let Some(rig) = Rig::with_binary("limits_with_cgroup_v2") else { return };
    let _registry = rig.start_registry();
    let host = rig.uml_host("h1");
    let cluster = rig.cluster("[masters]\nh1\n[agents]\nh1\n");
    cluster.up().expect_success();
    cluster.run(&["doctor"]).expect_output("tasks can use swap beyond their `mem`");
    rig.log("the cluster is up");

    let image = json!({ "type": "DOCKER", "docker": { "image": "debian:12" } });
    let create = |id, container: &Value| {
        cluster.create_app(id, &json!({ "cmd": HUNGRY, "mem": 64 - 32 * u8::from(container.is_null()), "cpus": 0.2, "container": container }))
    };
    let swapping = [create("/command", &Value::Null), create("/container", &image)];
    for app in &swapping {
        let logs = || cluster.run(&["app", "logs", app.id()]).has_output("filled");
        eventually("the task uses swap", TIMEOUT, logs);
    }
    let weights =
        "cat /sys/fs/cgroup/mesoform.slice/mesoform-tasks.slice/*/cpu.weight | grep -cx 20";
    // The command, the container, and the container's executor.
    eventually("all have the same weight", TIMEOUT, || host.ssh("root", weights).text() == "3");
    let tasks = swapping.each_ref().map(|app| app.expect_running(1));

    cluster.run(&["up", "-e", "mesoform_task_swap=no"]).expect_success();
    for app in [create("/new-command", &Value::Null), create("/new-container", &image)] {
        app.expect_failure("memory");
        app.remove();
    }
    assert_eq!(swapping.each_ref().map(|app| app.expect_running(1)), tasks);
    rig.log("new tasks end at their limit, and running ones continue");

    let private = json!({ "cmd": "sleep 9999", "labels": { "MESOFORM_EXPOSE": "false" } });
    cluster.create_app("/private", &private).expect_running(1);
    cluster.status().expect_problem().expect_output("the ports of private apps are open");
}
