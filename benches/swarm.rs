//! Runs Docker Swarm and mesoform in turn on the same three hosts, with the same Compose file. A step ends when the engines
//! list the right containers, so neither side judges itself.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Sample, Table, runs, selected};
use mesoform_tests::{Cluster, Host, Rig, eventually};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

/// The settings of `init`.
const INVENTORY: &str = "[masters]\nh[1:3]\n[agents]\nh[1:3]\n[all:vars]\nmesoform_docker=yes\nmesoform_overlay=yes\n\
    mesoform_expose=labelled\nmesoform_host_ports=cluster\nmesoform_task_swap=no\nmesoform_safeguards=yes\n";
const IMAGE: &str = "example/webapp:v1";
const REPLICAS: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const IDLE_TIME: Duration = Duration::from_secs(30);
/// Prints the anonymous memory in KiB, and the CPU time in hundredths of a second, of all processes of a host.
const PRINT_USAGE: &str = r"cat /proc/[0-9]*/smaps_rollup 2>/dev/null | awk '/^Pss_Anon:/ { sum += $2 } END { print sum }'
    cat /proc/[0-9]*/stat 2>/dev/null | sed 's/.*) //' | awk '{ sum += $12 + $13 + $14 + $15 } END { print sum }'";
const STEPS: [&str; 5] = [
    "from hosts with Docker to a cluster",
    "first deployment",
    "update without a health check",
    "update with a health check",
    "replacing the tasks of the leader's host",
];

trait Orchestrator {
    fn create(&self);
    /// May return before the containers run.
    fn deploy(&self, file: &str);
    fn leader(&self) -> &Host;
    fn remove(&self);
}

#[derive(Default)]
struct Measurements {
    steps: [Sample; STEPS.len()],
    /// One for each host in each run.
    mebibytes: Vec<f64>,
    cpu_percent: Vec<f64>,
}

fn main() {
    let sides = selected("SIDES", vec!["swarm".to_owned(), "mesoform".to_owned()]);
    let mut results = BTreeMap::<&str, Measurements>::new();
    for run in 0..runs(3) {
        let Some(rig) = &Rig::new("bench swarm") else { return };
        let _registry = rig.start_registry();
        let hosts = &rig.docker_hosts(["h1", "h2", "h3"]);
        for host in hosts {
            host.run(&format!("docker pull -q {IMAGE}")).expect_success();
        }
        let ours = Mesoform { rig, hosts, cluster: rig.cluster(INVENTORY) };
        for side in sides.iter().cycle().skip(run).take(sides.len()) {
            let orchestrator: &dyn Orchestrator =
                if side == "swarm" { &Swarm { hosts } } else { &ours };
            rig.log(side);
            measure(rig, orchestrator, hosts, results.entry(side).or_default());
            orchestrator.remove();
            // The other side gets engines that have not grown.
            for host in hosts {
                host.shut_down();
                host.boot();
                host.run("docker info").expect_success();
            }
        }
    }
    let [ours, theirs] = ["mesoform", "swarm"].map(|it| results.remove(it).unwrap_or_default());
    print(&ours, &theirs);
}

fn measure(rig: &Rig, orchestrator: &dyn Orchestrator, hosts: &[Host], results: &mut Measurements) {
    let mut record = |step: usize, took: Duration| {
        rig.log(&format!("{}: {took:.2?}", STEPS[step]));
        results.steps[step].add(took);
    };
    let start = Instant::now();
    orchestrator.create();
    record(0, start.elapsed());
    let deploy = |version, has_check| {
        let start = Instant::now();
        std::thread::scope(|scope| {
            let running = scope.spawn(|| wait_for_replicas(hosts, version).duration_since(start));
            orchestrator.deploy(&compose_file(version, has_check));
            rig.log(&format!("the command has ended after {:.2?}", start.elapsed()));
            running.join().unwrap()
        })
    };
    record(1, deploy(1, false));
    record(2, deploy(2, false));
    record(3, deploy(3, true));
    // Remove the health check again, since its processes would add to the CPU time of an idle host.
    deploy(4, false);

    let (before, start) = (Vec::from_iter(hosts.iter().map(usage)), Instant::now());
    std::thread::sleep(IDLE_TIME);
    for (host, [_, ticks_before]) in hosts.iter().zip(before) {
        let [kibibytes, ticks] = usage(host);
        results.mebibytes.push(kibibytes / 1024.0);
        results.cpu_percent.push((ticks - ticks_before) / start.elapsed().as_secs_f64());
    }

    let leader = orchestrator.leader();
    assert!(!running_versions(leader).is_empty(), "the leader's host runs no replica");
    let start = Instant::now();
    leader.kill();
    record(4, wait_for_replicas(hosts, 4).duration_since(start));
    leader.boot();
}

fn compose_file(version: u32, has_check: bool) -> String {
    let mut web = json!({
        "image": IMAGE,
        "init": true,
        "command": ["sh", "-c", "echo up | exec serve 80"],
        "labels": { "bench.version": version.to_string() },
        "deploy": {
            "replicas": REPLICAS,
            // Virtual IPs need IPVS, which not each kernel has.
            "endpoint_mode": "dnsrr",
            "update_config": { "order": "start-first", "parallelism": 0 },
        },
    });
    if has_check {
        let test = ["CMD", "wget", "-qO-", "http://127.0.0.1/"];
        web["healthcheck"] = json!({ "test": test, "interval": "1s", "start_period": "10s" });
    }
    json!({ "version": "3.8", "services": { "web": web } }).to_string()
}

/// The time at which the hosts with power run all replicas of this version, and none of another.
fn wait_for_replicas(hosts: &[Host], version: u32) -> Instant {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let found =
            Vec::from_iter(hosts.iter().filter(|it| it.has_power()).flat_map(running_versions));
        if found == [version; REPLICAS] {
            return Instant::now();
        }
        assert!(Instant::now() < deadline, "version {version} is expected, and {found:?} run");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Starting `docker ps` this often would take the CPU time of the measured programs.
fn running_versions(host: &Host) -> Vec<u32> {
    let mut engine = UnixStream::connect(host.path_inside("run/docker.sock")).unwrap();
    engine.set_read_timeout(Some(TIMEOUT)).unwrap();
    engine.write_all(b"GET /containers/json HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    engine.read_to_string(&mut answer).unwrap();
    let containers: Vec<Value> =
        serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
    containers
        .iter()
        .filter_map(|it| it["Labels"]["bench.version"].as_str()?.parse().ok())
        .collect()
}

fn usage(host: &Host) -> [f64; 2] {
    let printed = host.run(PRINT_USAGE).expect_success();
    Vec::from_iter(printed.text().lines().map(|it| it.parse().unwrap())).try_into().unwrap()
}

fn print(ours: &Measurements, theirs: &Measurements) {
    let mut table = Table::default();
    for ((title, ours), theirs) in STEPS.into_iter().zip(&ours.steps).zip(&theirs.steps) {
        table.row(title, ours, "");
        table.row("  with Swarm", theirs, format!("ratio: {:.2}", theirs.ratio(ours)));
    }
    table.print();
    for (title, values) in [
        ("anonymous memory in MiB", [&ours.mebibytes, &theirs.mebibytes]),
        ("CPU time in % of a core", [&ours.cpu_percent, &theirs.cpu_percent]),
    ] {
        let [ours, theirs] = values.map(|it| it.iter().sum::<f64>() / it.len() as f64);
        println!(
            "an idle host, {title}: {ours:.1}; with Swarm {theirs:.1}; ratio: {:.2}",
            theirs / ours
        );
    }
}

struct Swarm<'a> {
    hosts: &'a [Host; 3],
}

impl Orchestrator for Swarm<'_> {
    /// Like `up`, this reaches the hosts over SSH.
    fn create(&self) {
        let [first, others @ ..] = self.hosts;
        let address = first.address();
        let script = format!(
            "docker swarm init --advertise-addr {address} >&2 && docker swarm join-token -q manager"
        );
        let token = first.ssh("root", &script).expect_success();
        // Managers that join at the same time can fail.
        for host in others {
            let script = format!("docker swarm join --token {} {address}", token.text());
            host.ssh("root", &script).expect_success();
        }
        eventually("all managers are ready", TIMEOUT, || {
            let nodes = first.run("docker node ls --format '{{.Status}} {{.ManagerStatus}}'");
            ["Ready Leader", "Ready Reachable"].map(|it| nodes.text().matches(it).count()) == [1, 2]
        });
    }

    fn deploy(&self, file: &str) {
        fs::write(self.hosts[0].root().join("srv/compose.yaml"), file).unwrap();
        self.hosts[0].run("docker stack deploy -c /srv/compose.yaml shop").expect_success();
    }

    fn leader(&self) -> &Host {
        let script = "docker node inspect self -f '{{.ManagerStatus.Leader}}'";
        self.hosts.iter().find(|host| host.run(script).text() == "true").unwrap()
    }

    fn remove(&self) {
        for host in self.hosts {
            eventually("the host has left", TIMEOUT, || {
                host.run("docker swarm leave --force").has_output("not part of a swarm")
            });
            host.run("docker ps -aq | xargs -r docker rm -f; docker network rm docker_gwbridge");
        }
    }
}

struct Mesoform<'a> {
    rig: &'a Rig,
    hosts: &'a [Host],
    cluster: Cluster<'a>,
}

impl Orchestrator for Mesoform<'_> {
    fn create(&self) {
        self.rig.log(&self.cluster.up().expect_success().stdout);
    }

    fn deploy(&self, file: &str) {
        fs::write(self.rig.dir().join("compose.yaml"), file).unwrap();
        self.cluster.run(&["compose", "-p", "shop", "up", "-d"]).expect_success();
    }

    /// The host of the leading scheduler.
    fn leader(&self) -> &Host {
        let answer = self.cluster.call_api("GET", "/v2/leader", None).body;
        let is_named = |host: &&Host| {
            [host.name(), &host.address().to_string()]
                .iter()
                .any(|it| answer.contains(&format!("{it}:")))
        };
        self.hosts.iter().find(is_named).unwrap()
    }

    fn remove(&self) {
        self.cluster.expect_healthy();
        self.cluster.run(&["down", "--yes"]).expect_success();
    }
}
