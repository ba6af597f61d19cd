//! `status` names the faults beside which the leaders continue to work, and `up` and `restart` still
//! work with them.

use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, eventually};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn status_names_faults() {
    let Some(rig) = Rig::with_binary("status_names_faults") else { return };
    let [h1, h2, h3] = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = &rig.cluster("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh1\n");
    cluster.up().expect_success();

    let definition = |grace: u32| {
        let check = json!({ "protocol": "TCP", "gracePeriodSeconds": grace, "intervalSeconds": 1 });
        json!({ "cmd": "exec sleep 600", "healthChecks": [check] })
    };
    cluster.create_app("/slow", &definition(600)).expect_running(1);
    cluster.expect_healthy();
    cluster.create_app("/sick", &definition(0));
    expect_problem(cluster, "the deployment of the app /sick is stuck");

    [h1, h2].iter().for_each(|other| rig.disconnect(h3, other));
    expect_problem(cluster, "h3: it cannot connect to h1, h2 (quorum port 2379, quorum port 2380)");
    let lines_of_h3 = || cluster.status().stdout.matches("wrong: h3: ").count();
    eventually("that is the only problem of h3", TIMEOUT, || lines_of_h3() == 1);
    [h1, h2].iter().for_each(|other| rig.connect(h3, other));

    scheduler_crashes(cluster, h2);
    cluster.up().expect_success();
    // If systemd has started the repaired service itself, the loop ends only after a time without crashes.
    let has_ended = || !cluster.status().stdout.contains("crashes in a loop");
    eventually("the end of the crash loop", TIMEOUT, has_ended);
    cluster.restart("agent").expect_success();
    cluster.call_api("DELETE", "/v2/apps/sick?force=true", None).expect_status(200);
    cluster.expect_healthy();
}

#[test]
fn status_names_a_stopped_engine_long() {
    let Some(rig) = Rig::with_binary("status_names_a_stopped_engine_long") else { return };
    let [host] = &rig.docker_hosts(["h1"]);
    let inventory =
        "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[all:vars]\nmesoform_docker=yes\n";
    let cluster = &rig.cluster(inventory);
    cluster.up().expect_success();
    cluster.expect_healthy();

    host.run("systemctl stop docker.socket docker.service").expect_success();
    expect_problem(cluster, "h1: its agent cannot start containers");
    cluster.restart("agent").expect_success();
    expect_problem(cluster, "h1: its agent cannot start containers");
    cluster.up().expect_success();
    cluster.expect_healthy();
}

fn scheduler_crashes(cluster: &Cluster<'_>, host: &Host) {
    host.run("echo 'mistake: 1' >>/etc/mesoform/scheduler.yml").expect_success();
    host.service("scheduler").kill();
    let line = expect_problem(cluster, "h2: the scheduler crashes in a loop");
    assert!(line.contains("exited with code 1") && line.contains("mistake"), "{line}");
}

/// Waits until `status` has a line with this problem, and returns the line.
#[track_caller]
fn expect_problem(cluster: &Cluster<'_>, problem: &str) -> String {
    let mut found = None;
    eventually(problem, TIMEOUT, || {
        let status = cluster.status();
        found = status.stdout.lines().find(|line| line.contains(problem)).map(str::to_owned);
        if found.is_some() {
            println!("{}", status.expect_problem().expect_no_output("all is well").stdout);
        }
        found.is_some()
    });
    found.unwrap()
}
