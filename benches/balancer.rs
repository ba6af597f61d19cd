//! Measures the load balancer beside HAProxy with wrk, and its memory with 10,000 endpoints.
//!
//! The balancer is the example `generated_table` of its crate. Both proxies forward to the same
//! HAProxy, which answers by itself, and both add the same headers.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Sample, peak_memory, runs, selected};
use mesoform_tests::eventually;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

const INSTANCES: usize = 10;
const DEFAULTS: &str =
    "defaults\n mode http\n timeout connect 2s\n timeout client 60s\n timeout server 60s\n";

/// A process that listens on a port of 127.0.0.1 until it is dropped.
struct Server {
    process: Child,
    port: u16,
}

impl Server {
    fn start(command: impl FnOnce(u16) -> Command) -> Self {
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let mut command = command(port);
        let process = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let server = Self { process, port };
        let listens = || TcpStream::connect(("127.0.0.1", port)).is_ok();
        eventually("the server listens", Duration::from_secs(30), listens);
        server
    }

    fn haproxy(dir: &Path, threads: usize, rules: &str) -> Self {
        Self::start(|port| {
            let path = dir.join(format!("{port}.cfg"));
            let global = format!("global\n nbthread {threads}\n maxconn 4000\n");
            let frontend = format!("frontend all\n bind 127.0.0.1:{port}\n");
            std::fs::write(&path, [&global, DEFAULTS, &frontend, rules].concat()).unwrap();
            let mut command = Command::new("haproxy");
            command.args(["-q", "-f"]).arg(path);
            command
        })
    }

    fn balancer(threads: usize, apps: usize, backend: &Self) -> Self {
        Self::start(|port| {
            let program =
                std::env::var_os("MESOFORM_BALANCER").expect("use `benches/run balancer`");
            let numbers = [port.into(), threads, apps, INSTANCES, backend.port.into()];
            let mut command = Command::new(program);
            command.args(numbers.map(|number| number.to_string()));
            command
        })
    }

    /// Runs wrk. Returns the requests a second, and the 99th percentile.
    fn load(&self, connections: usize, seconds: usize) -> (f64, Duration) {
        let mut wrk = Command::new("wrk");
        wrk.args(["--latency", "-t1", "-H", "Host: app0.bench"]);
        wrk.args([
            format!("-c{connections}"),
            format!("-d{seconds}"),
            format!("http://127.0.0.1:{}/", self.port),
        ]);
        let report =
            String::from_utf8(wrk.output().expect("wrk must be installed").stdout).unwrap();
        assert!(!report.contains("Non-2xx") && !report.contains("Socket errors"), "{report}");
        let field = |name: &str| {
            let value = report.lines().find_map(|line| line.trim().strip_prefix(name));
            value.unwrap_or_else(|| panic!("{name} is not in:\n{report}")).trim()
        };
        (field("Requests/sec:").parse().unwrap(), parse_duration(field("99%")))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn parse_duration(text: &str) -> Duration {
    let parse =
        |(unit, factor): (&str, f64)| Some(text.strip_suffix(unit)?.parse::<f64>().ok()? * factor);
    Duration::from_secs_f64(
        [("us", 1e-6), ("ms", 1e-3), ("s", 1.0)].into_iter().find_map(parse).unwrap(),
    )
}

fn proxy_rules(backend: &Server) -> String {
    let rules = " use_backend app0 if { hdr(host) -i app0.bench }\n\
        backend app0\n balance roundrobin\n http-reuse always\n option forwardfor\n \
        http-request set-header X-Forwarded-Proto http\n \
        http-request set-header X-Forwarded-Port %[dst_port]\n \
        http-request set-header X-Forwarded-Host %[req.hdr(host)]\n";
    let servers =
        (0..INSTANCES).map(|number| format!(" server s{number} 127.0.0.1:{}\n", backend.port));
    rules.to_owned() + &servers.collect::<String>()
}

fn main() {
    let dir = tempfile::tempdir().unwrap();
    let threads = selected("THREADS", vec![std::thread::available_parallelism().unwrap().get()])[0];
    let seconds = selected("DURATION", vec![10])[0];
    let answer = " http-request return status 200 content-type text/plain string hello\n";
    let backend = Server::haproxy(dir.path(), 1, answer);
    let proxies = [
        ("mesoform", Server::balancer(threads, 1, &backend)),
        ("HAProxy", Server::haproxy(dir.path(), threads, &proxy_rules(&backend))),
    ];
    println!(
        "{threads} threads each. Goals: at least HAProxy's requests, at most its 99th percentile."
    );
    for connections in selected("CONNECTIONS", vec![16, 64, 512]) {
        let mut results: [(Vec<f64>, Sample); 2] = Default::default();
        for _ in 0..runs(3) {
            for ((_, proxy), (rates, latencies)) in proxies.iter().zip(&mut results) {
                let (rate, latency) = proxy.load(connections, seconds);
                rates.push(rate);
                latencies.add(latency);
            }
        }
        let medians = results.map(|(mut rates, latencies)| {
            rates.sort_by(f64::total_cmp);
            (rates[rates.len() / 2], latencies.median().as_secs_f64() * 1e3)
        });
        let [_, (base_rate, base_latency)] = medians;
        for ((name, _), (rate, latency)) in proxies.iter().zip(medians) {
            println!(
                "{connections:>4} connections  {name:<9} {rate:>7.0} requests/s ({:.2})  99%: {latency:>6.2} ms ({:.2})",
                rate / base_rate,
                latency / base_latency
            );
        }
    }
    let large = Server::balancer(threads, 10_000 / INSTANCES, &backend);
    large.load(64, seconds);
    let megabytes = peak_memory(&large.process.id().to_string()) as f64 * 1024.0 / 1e6;
    println!(
        "Peak memory with 10,000 endpoints and 64 connections: {megabytes:.1} MB. Goal: under 50 MB."
    );
}
