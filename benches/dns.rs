//! The DNS server beside CoreDNS, with `dnsperf` and the same records.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{peak_memory, runs, selected};
use mesoform_tests::eventually;
use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const APPS: usize = 2_000;
const INSTANCES: usize = 5;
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
}

fn main() {
    let folder = tempfile::tempdir().unwrap();
    let files = QUERIES.map(|(label, query)| {
        let path = folder.path().join(label);
        let line = |app: usize| query.replace("{}", &app.to_string()) + "\n";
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
    fn mesoform(apps: usize, instances: usize) -> Self {
        let port = free_port();
        let mut command = program("MESOFORM_DNS");
        command.args([port.clone(), apps.to_string(), instances.to_string()]);
        Self::start(&mut command, port)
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
        let server = Self { process: command.stdout(Stdio::null()).spawn().unwrap(), port };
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
