//! The DNS server beside CoreDNS, with `dnsperf` and the same records.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{FeedServer, peak_memory, runs, selected};
use mesoform_endpoints::names::Naming;
use mesoform_endpoints::{App, AppEntry, Health, Instance, InstancePort, Port, Role};
use mesoform_tests::eventually;
use serde_json::json;
use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const APPS: u16 = 2_000;
const INSTANCES: u16 = 5;
/// The label of a row, and its query for the app `{}`.
const QUERIES: [(&str, &str); 3] = [
    ("A, 5 addresses", "app{}.marathon.mesos A"),
    ("SRV, 5 targets", "_app{}._tcp.marathon.mesos SRV"),
    ("unknown name", "missing{}.marathon.mesos A"),
];

/// A server on loopback. Dropping it ends the process.
struct Server {
    process: Child,
    port: String,
    feed: Option<FeedServer>,
}

fn main() {
    let folder = tempfile::tempdir().unwrap();
    let files = QUERIES.map(|(label, query)| {
        let path = folder.path().join(label);
        let line = |app: u16| query.replace("{}", &app.to_string()) + "\n";
        fs::write(&path, (0..APPS).map(line).collect::<String>()).unwrap();
        path
    });
    let ours = Server::mesoform(APPS, INSTANCES);
    let zone = folder.path().join("zone");
    let records = |file: &Path| ours.dig(&["+additional", "-f", file.to_str().unwrap()]);
    fs::write(
        &zone,
        [ours.dig(&["mesos", "SOA"]), records(&files[0]), records(&files[1])].concat(),
    )
    .unwrap();
    let servers = [ours, Server::coredns(&zone, ""), Server::coredns(&zone, "cache")];

    println!(
        "{:<20} {:>10} {:>10} {:>12} {:>6}",
        "answers a second", "mesoform", "CoreDNS", "with cache", "ratio"
    );
    for ((label, _), file) in QUERIES.iter().zip(&files) {
        let rounds: Vec<[f64; 3]> =
            (0..runs(3)).map(|_| servers.each_ref().map(|s| s.rate(file))).collect();
        let [ours, plain, cached] = [0, 1, 2].map(|server| {
            let mut rates: Vec<f64> = rounds.iter().map(|round| round[server]).collect();
            rates.sort_by(f64::total_cmp);
            rates[rates.len() / 2]
        });
        let ratio = ours / plain.max(cached);
        println!("{label:<20} {ours:>10.0} {plain:>10.0} {cached:>12.0} {ratio:>6.2}  goal: 2");
    }
    let [ours, plain, _] = servers.each_ref().map(Server::memory);
    println!(
        "peak memory, {APPS} apps of {INSTANCES} instances: {ours} MB; CoreDNS {plain} MB; goal: under 50 MB"
    );
    let apps = APPS * INSTANCES;
    println!("peak memory, {apps} apps of 1 instance: {} MB", Server::mesoform(apps, 1).memory());
}

impl Server {
    /// Ten apps change in each second.
    fn mesoform(apps: u16, instances: u16) -> Self {
        let feed = FeedServer::start((0..apps).map(|number| app(number, instances, 0)).collect());
        let changes = (0..apps)
            .cycle()
            .zip(1..)
            .map(move |(number, version)| app(number, instances, version));
        feed.change(Duration::from_millis(100), changes);
        let port = free_port();
        let settings = json!({ "listen": format!("127.0.0.1:{port}"), "zone": "weave.local", "resolv_conf": "/dev/null" });
        let mut command = feed.follower(Role::Dns, settings);
        // As in its unit.
        let mut server = Self::start(command.env("MIMALLOC_ALLOW_THP", "0"), port);
        server.feed = Some(feed);
        server
    }

    /// `loadbalance` shuffles the answers, as mesoform does.
    fn coredns(zone: &Path, plugin: &str) -> Self {
        let port = free_port();
        let config = zone.with_extension(&port);
        let plugins = format!("bind 127.0.0.1\nloadbalance\n{plugin}\nfile {}", zone.display());
        fs::write(&config, format!("mesos:{port} {{\n{plugins}\n}}\n")).unwrap();
        Self::start(program("COREDNS").args(["-quiet", "-conf"]).arg(config), port)
    }

    fn start(command: &mut Command, port: String) -> Self {
        let server =
            Self { process: command.stdout(Stdio::null()).spawn().unwrap(), port, feed: None };
        eventually("the server answers", Duration::from_secs(60), || {
            server.dig(&["app0.marathon.mesos"]).contains("10.0.0.0")
        });
        server
    }

    /// The answers in the format of a zone file.
    fn dig(&self, arguments: &[&str]) -> String {
        let options = ["@127.0.0.1", "-p", &self.port, "+noall", "+answer"];
        output(Command::new("dig").args(options).args(arguments))
    }

    /// Answers a second.
    fn rate(&self, queries: &Path) -> f64 {
        let seconds = selected("SECONDS", vec![5])[0].to_string();
        let options = ["-s", "127.0.0.1", "-p", &self.port, "-l", &seconds, "-c", "4", "-e", "-d"];
        let text = output(Command::new("dnsperf").args(options).arg(queries));
        let rate = text.lines().find_map(|line| line.trim().strip_prefix("Queries per second:"));
        rate.expect(&text).trim().parse().unwrap()
    }

    /// In MB.
    fn memory(&self) -> u64 {
        peak_memory(&self.process.id().to_string()) * 1024 / 1_000_000
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn app(number: u16, instances: u16, version: u64) -> AppEntry {
    let name = format!("app{number}");
    let instance = |index: u16| {
        let host = (u32::from(number) * u32::from(instances) + u32::from(index)) % 1000;
        let [.., high, low] = host.to_be_bytes();
        Instance {
            task_id: format!("{name}.instance-{version:018}{index:018}._app.1").into(),
            agent_id: format!("00000000-0000-0000-0000-000000000000-S{host}"),
            host: format!("node{host}.example.com"),
            address: [10, 0, high, low].into(),
            container_address: Some([172, 17, 0, 2].into()),
            is_on_overlay: false,
            ports: vec![InstancePort { host: Some(31000 + number % 1000), container: Some(80) }],
            health: Health::Healthy,
            index: None,
            is_draining: false,
            is_canary: false,
            names: Vec::new(),
        }
    };
    let app = App {
        id: format!("/{name}").into(),
        ports: vec![Port {
            name: Some("http".into()),
            container_port: Some(80),
            ..Port::default()
        }],
        naming: Naming::new(Some(&name), [("hostname", name.as_str())], []),
        ..App::default()
    };
    AppEntry::new(app, (0..instances).map(instance))
}

fn program(variable: &str) -> Command {
    Command::new(std::env::var_os(variable).expect("run this bench with benches/run"))
}

fn free_port() -> String {
    UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port().to_string()
}

fn output(command: &mut Command) -> String {
    let output = command.output().expect("install dig and dnsperf");
    String::from_utf8(output.stdout).unwrap()
}
