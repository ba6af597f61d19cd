//! A user moves jobs from Chronos, and runs others with `mesoform job`.

use std::collections::BTreeSet;
use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, eventually};
use serde_json::{Value, json};

use crate::look_into_instances::{ONE_HOST, operator_looks_into_instances};
use crate::voters::leading_host;

const TIMEOUT: Duration = Duration::from_secs(90);

const JOBS: &str = r#"
- name: report
  parents: [backup]
  command: echo done
- name: backup
  schedule: 30 2 29 2 *
  scheduleTimeZone: Europe/Berlin
  command: f() { echo "attempt $CHRONOS_JOB_RUN_ATTEMPT"; echo oops >&2; exit $1; }; f
  arguments: [0]
  retries: 1
  retryDelay: 0
- name: slow
  schedule: "@manual"
  command: exec sleep
  arguments: [600]
  maxCompletionTime: 1s
"#;

#[test]
fn jobs_run_and_the_operator_looks_into_instances() {
    let Some(rig) = Rig::with_binary("jobs_run") else { return };
    let _registry = rig.start_registry();
    let [host] = &rig.docker_hosts(["h1"]);
    let cluster = &rig.cluster(ONE_HOST);
    cluster.up().expect_success();
    use_the_command_line(&rig, cluster);
    rig.log("the command line works");
    use_the_python_client(&rig, cluster, host);
    rig.log("the Python client works");
    move_from_chronos(cluster, host);
    rig.log("the definitions of Chronos run");
    each_time_runs_once(cluster, host, 4, || host.service("scheduler").kill());
    operator_looks_into_instances(&rig, cluster, host);
}

#[test]
fn jobs_run_through_failovers_long() {
    let Some(rig) = Rig::with_binary("jobs_through_failovers") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3", "h4"]);
    let cluster = &rig.cluster("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh4\n");
    cluster.up().expect_success();
    each_time_runs_once(cluster, &hosts[3], 30, || {
        for (leader, service) in [("leading_master", "master"), ("quorum_leader", "quorum")] {
            leading_host(cluster, &hosts, leader).service(service).kill();
            cluster.expect_healthy();
        }
        leading_host(cluster, &hosts, "leading_scheduler").kill();
    });
}

fn job(cluster: &Cluster<'_>, name: &str) -> Value {
    let name = name.replace(' ', "%20").replace('#', "%23");
    let answer = cluster.call_api("GET", &format!("/mesoform/job?name={name}"), None);
    serde_json::from_str(&answer.body).unwrap_or_default()
}

fn expect_state(cluster: &Cluster<'_>, name: &str, state: &str) {
    eventually(&format!("{name} is {state}"), TIMEOUT, || job(cluster, name)["state"] == state);
}

fn use_the_command_line(rig: &Rig, cluster: &Cluster<'_>) {
    let file = rig.dir().join("jobs.yml");
    let deploy = |text: &str| {
        std::fs::write(&file, text).unwrap();
        cluster.run(&["job", "deploy", file.to_str().unwrap()])
    };
    deploy(&JOBS.replace("Berlin", "Berln").replace("[backup]", "[report]"))
        .expect_refused()
        .expect_output("jobs.yml:3: parents: the jobs form a cycle")
        .expect_output("jobs.yml:7: scheduleTimeZone: 'Europe/Berln' is not a time zone");
    deploy(JOBS).expect_success().expect_output("-02-29 02:30:00 CET");
    deploy(JOBS).expect_success().expect_output("backup is unchanged");

    let inventory = cluster.inventory().to_str().unwrap();
    let failed = rig.mesoform(&["job", "run", "backup", "--wait", "-i", inventory, "--", "7"]);
    assert_eq!(failed.expect_code(7).expect_output("oops").text(), "attempt 0\nattempt 1");
    assert_eq!(job(cluster, "report")["state"], "new");
    cluster.run(&["status"]).expect_output("the job backup is failing: run 1 failed on h1");
    cluster.run(&["job", "run", "backup", "--wait"]).expect_success();
    cluster.expect_healthy();
    expect_state(cluster, "report", "succeeded");
    assert_eq!(cluster.run(&["job", "logs", "report"]).expect_success().text(), "done");
    cluster.run(&["job", "show", "backup"]).expect_output("2 attempts; exited with status 7");
    cluster.run(&["job", "run", "slow", "--wait"]).expect_code(124);
    cluster.run(&["job", "list"]).expect_output("timed-out").expect_output("after backup");

    deploy(&JOBS.replace("Time: 1s", "Time: 1h")).expect_output("+ maxCompletionTime: 3600");
    deploy("{name: once, command: 'true', cron: '@daily'}").expect_refused().expect_output("cron");
    deploy("{name: once, command: 'true'}").expect_output("once was created; it runs at once");
    cluster.run(&["job", "run", "slow"]).expect_success();
    expect_state(cluster, "slow", "running");
    assert_eq!(cluster.call_api("GET", "/v2/tasks", None).json()["tasks"], json!([]));
    cluster.run(&["job", "kill", "slow"]).expect_success().expect_output("run 2 of slow: killed");
    cluster.run(&["job", "remove", "backup", "-y"]).expect_refused().expect_output("runs after");
    cluster.run(&["job", "remove", "backup", "report", "slow", "once", "-y"]).expect_success();
}

fn use_the_python_client(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let Some(python) = mesoform_skip::python_with_clients() else { return };
    let ca = cluster.operator_dir().join("ca.crt");
    let (server, credentials) = (format!("{}:8080", host.address()), cluster.credentials());
    let arguments =
        ["-c", include_str!("jobs_run.py"), &server, &credentials, ca.to_str().unwrap()];
    rig.run(python.to_str().unwrap(), &arguments).expect_success();
}

fn move_from_chronos(cluster: &Cluster<'_>, host: &Host) {
    let Some(folder) = mesoform_skip::shared("jobs") else { return };
    host.run("docker pull debian:12 && docker tag debian:12 busybox:latest").expect_success();
    let files: BTreeSet<_> = folder.read_dir().unwrap().map(|it| it.unwrap().path()).collect();
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let prefix = if file.to_str().unwrap().contains("-v3-") { "/v1" } else { "" };
        let route = if text.contains("\"parents\"") { "dependency" } else { "iso8601" };
        let path = format!("{prefix}/scheduler/{route}");
        cluster.call_api("POST", &path, Some(&text)).expect_status(204);
    }
    cluster.call_api("PUT", "/scheduler/job/Nightly%20ledger%20%232", None).expect_status(204);
    cluster.call_api("PUT", "/scheduler/job/success/queue_heartbeat", None).expect_status(200);
    for (name, state, output) in [
        ("queue_heartbeat", "succeeded", "queue_heartbeat on h1 as JOB_queue-heartbeat_"),
        ("Nightly ledger #2", "succeeded", " UTC "),
        ("ledger-summary", "succeeded", "summary --format csv"),
        ("thumbnails.rebuild", "succeeded", "width 320"),
        ("migrate-7f3a", "retrying", "batch 500"),
    ] {
        expect_state(cluster, name, state);
        cluster.run(&["job", "logs", name, "--run", "1"]).expect_success().expect_output(output);
    }
    assert_eq!(job(cluster, "rates.import")["state"], "disabled");
}

/// Causes `faults` while a job is due `count` times, once a second.
fn each_time_runs_once(cluster: &Cluster<'_>, agent: &Host, count: usize, faults: impl FnOnce()) {
    let definition = json!({
        "name": "tick", "schedule": format!("R{count}//PT1S"), "command": "true", "concurrent": true,
        "epsilon": "PT1H", "retries": 0, "historyLimit": 100, "cpus": 0.01, "mem": 32, "disk": 1,
    });
    let body = definition.to_string();
    cluster.call_api("POST", "/v1/scheduler/iso8601", Some(&body)).expect_status(204);
    faults();
    eventually("all runs have succeeded", TIMEOUT, || {
        job(cluster, "tick")["successCount"] == count
    });
    let runs = job(cluster, "tick")["runs"].take();
    let times: BTreeSet<_> =
        runs.as_array().unwrap().iter().map(|run| run["due"].as_str()).collect();
    assert_eq!(times.len(), count, "{runs:#}");
    // The agent knows each task that it has started.
    let state =
        cluster.send(&cluster.request("GET", agent, 5051, "/state")).expect_status(200).body;
    let ids = state.split('"').filter(|text| text.starts_with("JOB_tick_"));
    assert_eq!(ids.collect::<BTreeSet<_>>().len(), count);
}
