//! Measures `mesoform up`: from new hosts to a running app, by phase; the second run; and, for comparison, copying
//! the binary with `scp`. `HOSTS` is the number of hosts; the default is 3.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{Cluster, Host, Request, Rig, Run, eventually};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(60);
const SCHEDULER_PORT: u16 = 8080;
const APP: &str = r#"{"id": "/web", "instances": 3, "cpus": 0.1, "mem": 32,
    "cmd": "mkdir -p www && echo up > www/index.html && exec busybox httpd -f -p $PORT0 -h www"}"#;

#[derive(Default)]
struct Measurements {
    phases: BTreeMap<String, Sample>,
    /// The titles of the phases, in order.
    order: Vec<String>,
    up: Sample,
    /// From the end of `up` until the app responds.
    app_start: Sample,
    /// From the start of `up` until the app responds.
    until_response: Sample,
    second_up: Sample,
    /// The runs that took the link for a slow one.
    compressions: usize,
    scp: Sample,
}

fn main() {
    let mut measurements = Measurements::default();
    let count: usize = std::env::var("HOSTS").map_or(3, |count| count.parse().unwrap());
    for _ in 0..runs(3) {
        let Some(rig) = Rig::new("bench up") else { return };
        let hosts: Vec<Host> = (1..=count).map(|number| rig.host(&format!("h{number}"))).collect();
        measurements.scp.add(scp(&rig, &hosts));
        measure_run(&rig, &hosts, &mut measurements);
    }
    print(&measurements);
}

fn measure_run(rig: &Rig, hosts: &[Host], measurements: &mut Measurements) {
    let cluster = rig.cluster(&format!("[masters]\nh[1:3]\n\n[agents]\nh[1:{}]\n", hosts.len()));
    let begin = Instant::now();
    // The first `up` of an operator finds no compressed binary in the cache.
    let cache = format!("XDG_CACHE_HOME={}", rig.dir().join("cache").display());
    let up = rig.run("env", &[&cache, &binary(), "up", "-i", "cluster.ini", "--output", "json"]);
    assert!(up.success(), "{up}");
    measurements.up.add(begin.elapsed());
    measurements.compressions += usize::from(rig.dir().join("cache/mesoform/uploads").exists());
    start_app(rig, &cluster, hosts);
    measurements.until_response.add(begin.elapsed());
    measurements.app_start.add(begin.elapsed().saturating_sub(up.took));
    add_phases(&up, measurements);
    let again = cluster.run(&["up", "--output", "json"]);
    assert!(again.success() && again.stdout.contains("\"changed\":0"), "{again}");
    measurements.second_up.add(again.took);
}

fn add_phases(up: &Run, measurements: &mut Measurements) {
    for line in up.stdout.lines() {
        let event: serde_json::Value = serde_json::from_str(line).unwrap();
        if event["event"] != "phase-done" {
            continue;
        }
        let title = event["title"].as_str().unwrap().to_owned();
        let took = Duration::from_millis(event["millis"].as_u64().unwrap());
        if !measurements.order.contains(&title) {
            measurements.order.push(title.clone());
        }
        measurements.phases.entry(title).or_default().add(took);
    }
}

/// Creates the app and waits until all instances respond.
fn start_app(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host]) {
    let request = |method, path| cluster.request(method, &hosts[0], SCHEDULER_PORT, path);
    cluster.send(&request("POST", "/v2/apps").body(APP)).expect_status(201);
    let tasks = request("GET", "/v2/apps/web/tasks");
    eventually("all instances answer", TIMEOUT, || {
        let list: serde_json::Value =
            serde_json::from_str(&rig.http(&tasks).body).unwrap_or_default();
        let urls: Vec<String> = list["tasks"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|task| {
                let host = hosts.iter().find(|h| h.name() == task["host"])?;
                Some(format!("http://{}:{}/", host.address(), task["ports"][0].as_u64()?))
            })
            .collect();
        urls.len() == 3 && urls.iter().all(|url| rig.http(&Request::get(url)).status == 200)
    });
}

fn binary() -> String {
    std::env::var("MESOFORM_BIN").expect("MESOFORM_BIN names the static binary")
}

/// Copies the binary to all hosts at the same time.
fn scp(rig: &Rig, hosts: &[Host]) -> Duration {
    let binary = binary();
    let start = |host: &Host| {
        let mut scp = rig.program("scp");
        scp.args(["-q", "-F", "none", "-o", "BatchMode=yes", "-o"])
            .arg(format!("UserKnownHostsFile={}", rig.known_hosts().display()))
            .arg("-i")
            .arg(rig.key())
            .args([&binary, &format!("root@{}:/opt/bench", host.address())]);
        scp.spawn().unwrap()
    };
    let begin = Instant::now();
    for mut copy in hosts.iter().map(start).collect::<Vec<_>>() {
        assert!(copy.wait().unwrap().success());
    }
    let took = begin.elapsed();
    hosts.iter().for_each(|host| drop(host.run("rm /opt/bench").expect_success()));
    took
}

fn print(measurements: &Measurements) {
    let mut table = Table::default();
    for title in &measurements.order {
        table.row(format!("  {title}"), &measurements.phases[title], "");
    }
    table.row("mesoform up, new hosts", &measurements.up, "");
    table.row("  then: app created, all instances respond", &measurements.app_start, "");
    table.row("new hosts to the running app", &measurements.until_response, "goal: at most 10 s");
    table.row("mesoform up again, 0 changes", &measurements.second_up, "goal: at most 1.5 s");
    let ratio = format!(
        "`mesoform up` takes {:.1} times as long",
        measurements.up.ratio(&measurements.scp)
    );
    table.row("scp of the binary, in parallel", &measurements.scp, ratio);
    table.print();
    println!("{} runs have compressed the binary", measurements.compressions);
}
