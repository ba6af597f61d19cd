//! Measures how late runs start while many jobs are defined.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use std::time::{Duration, Instant};

use jiff::Timestamp;
use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{Cluster, Rig, eventually};
use serde_json::{Value, json};

const JOBS: usize = 10_000;
const TIMEOUT: Duration = Duration::from_secs(600);

fn main() {
    let Some(rig) = Rig::new("bench jobs") else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster("[masters]\nh1\n\n[agents]\nh1\n");
    cluster.up().expect_success();
    let mut table = Table::default();
    // Each job runs once a day, and their times are spread evenly.
    let daily = (0..JOBS).map(|number| {
        let time = number * 86_400 / JOBS;
        let schedule = format!("{} {} {} * * *", time % 60, time / 60 % 60, time / 3600);
        json!({ "name": format!("job-{number}"), "schedule": schedule, "scheduleTimeZone": "Europe/Berlin", "command": "true" })
    });
    let jobs = daily.collect();
    table.row("mesoform job deploy of 10,000 jobs", &time(|| deploy(&rig, cluster, &jobs)), "");

    let count = runs(30).min(100);
    // The command prints how many milliseconds after the due time it runs.
    let probe = json!({
        "name": "probe", "schedule": format!("R{count}//PT1S"), "concurrent": true, "historyLimit": 100,
        "command": "echo $(($(date +%s%3N) - CHRONOS_JOB_RUN_TIME))",
    });
    deploy(&rig, cluster, &probe);
    let probe = || cluster.call_api("GET", "/mesoform/job?name=probe", None);
    eventually("all runs have succeeded", TIMEOUT, || probe().json()["successCount"] == count);
    let [mut launched, mut running] = [Sample::default(), Sample::default()];
    for run in probe().json()["runs"].as_array().unwrap() {
        let time = |value: &Value| value.as_str().unwrap().parse::<Timestamp>().unwrap();
        let delay = time(&run["attempts"][0]["launchedAt"]).duration_since(time(&run["due"]));
        launched.add(delay.unsigned_abs());
        let output = cluster.run(&["job", "logs", "probe", "--run", &run["number"].to_string()]);
        running.add(Duration::from_millis(output.expect_success().text().parse().unwrap()));
    }
    table.row("due, until an offer is chosen", &launched, "");
    table.row("due, until the command runs", &running, "goal: at most 1 s");

    let restart = time(|| {
        host.service("scheduler").kill();
        eventually("a scheduler leads", TIMEOUT, || probe().ok());
    });
    table.row("scheduler killed, until it leads again", &restart, "");
    table.print();
}

fn deploy(rig: &Rig, cluster: &Cluster<'_>, jobs: &Value) {
    let file = rig.dir().join("jobs.json");
    std::fs::write(&file, jobs.to_string()).unwrap();
    cluster.run(&["job", "deploy", file.to_str().unwrap()]).expect_success();
}

fn time(work: impl FnOnce()) -> Sample {
    let (start, mut sample) = (Instant::now(), Sample::default());
    work();
    sample.add(start.elapsed());
    sample
}
