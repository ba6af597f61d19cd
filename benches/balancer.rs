//! Measures the load balancer beside HAProxy with several kinds of traffic, and its memory with 10,000 endpoints.
//!
//! Both proxies forward to the same server, and add the same headers.
//! The load generator and the server take CPU time from them, so their own time is reported, too.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{FeedServer, peak_memory, runs, selected};
use mesoform_endpoints::{App, AppEntry, Health, Instance, InstancePort, Port, Role};
use mesoform_tests::eventually;
use serde_json::json;
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command};
use std::time::Duration;

const INSTANCES: usize = 10;
const DEFAULTS: &str =
    "defaults\n mode http\n timeout connect 2s\n timeout client 60s\n timeout server 60s\n";
const ANSWER: &str = " http-request return status 200 content-type text/plain string hello\n";
/// `/proc` counts in hundredths of a second.
const MICROS_PER_TICK: f64 = 1e4;

/// The name, the mode of the proxies, the server behind them, and the load generator. h2load gets a number
/// of requests, since it ignores its time limit when it reconnects.
const TRAFFIC: [(&str, &str, Behind, &str); 9] = [
    ("small-16", "http", Behind::Text, "wrk -c16"),
    ("small-64", "http", Behind::Text, "wrk -c64"),
    ("small-512", "http", Behind::Text, "wrk -c512"),
    ("handshakes", "https", Behind::Text, "h2load -c16 -n4000 --h1 -Hconnection:close"),
    ("http2", "https", Behind::Text, "h2load -c16 -n60000 -m8"),
    ("uploads", "http", Behind::Reader, "h2load -c16 -n12000 --h1 -dupload"),
    ("downloads", "http", Behind::File, "wrk -c8"),
    ("tcp-small", "tcp", Behind::Text, "wrk -c64"),
    ("tcp-downloads", "tcp", Behind::File, "wrk -c8"),
];

#[derive(Clone, Copy)]
enum Behind {
    /// Answers with five bytes.
    Text,
    /// First reads the body of 100 KB.
    Reader,
    /// Answers with 10 MB.
    File,
}

/// A process that listens on a port of 127.0.0.1 until it is dropped.
struct Server {
    process: Child,
    port: u16,
    feed: Option<FeedServer>,
}

/// Requests a second, microseconds of the proxy's CPU time for each, and the 99th percentile in milliseconds.
type Figures = [Option<f64>; 3];

impl Server {
    fn start(command: impl FnOnce(u16) -> Command) -> Self {
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let mut command = command(port);
        let process = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let server = Self { process, port, feed: None };
        let listens = || TcpStream::connect(("127.0.0.1", port)).is_ok();
        eventually("the server listens", Duration::from_secs(30), listens);
        server
    }

    fn behind(kind: Behind) -> Self {
        match kind {
            Behind::Text => Self::haproxy("nbthread 1", "", ANSWER),
            Behind::Reader => Self::haproxy(
                "nbthread 1\n tune.bufsize 131072",
                "",
                &format!(" option http-buffer-request\n{ANSWER}"),
            ),
            Behind::File => Self::start(|port| {
                let settings = format!(
                    "daemon off; master_process off; pid nginx.pid; events {{}}
                    http {{ access_log off; sendfile on; server {{ listen 127.0.0.1:{port}; root .; index download; }} }}"
                );
                std::fs::write("nginx.conf", settings).unwrap();
                command("nginx -p . -e stderr -c nginx.conf")
            }),
        }
    }

    /// `bind` has the options of the port.
    fn haproxy(global: &str, bind: &str, rules: &str) -> Self {
        Self::start(|port| {
            let frontend = format!("frontend all\n bind 127.0.0.1:{port} {bind}\n");
            let settings = format!("global\n {global}\n maxconn 4000\n{DEFAULTS}{frontend}{rules}");
            std::fs::write(format!("{port}.cfg"), settings).unwrap();
            command(&format!("haproxy -q -f {port}.cfg"))
        })
    }

    fn haproxy_as_proxy(mode: &str, threads: usize, backend: &Self) -> Self {
        let rules = match mode {
            "tcp" => " mode tcp\n default_backend app0\nbackend app0\n mode tcp\n".to_owned(),
            _ => format!(
                " use_backend app0 if {{ hdr(host) -i app0.bench }}\n\
                backend app0\n http-reuse always\n option forwardfor\n \
                http-request set-header X-Forwarded-Proto {mode}\n \
                http-request set-header X-Forwarded-Port %[dst_port]\n \
                http-request set-header X-Forwarded-Host %[req.hdr(host)]\n"
            ),
        };
        let servers =
            (0..INSTANCES).map(|number| format!(" server s{number} 127.0.0.1:{}\n", backend.port));
        let bind = if mode == "https" { "ssl crt site.pem alpn h2,http/1.1" } else { "" };
        Self::haproxy(&format!("nbthread {threads}"), bind, &(rules + &servers.collect::<String>()))
    }

    /// The apps answer as `app0.bench`, `app1.bench` and so on.
    fn balancer(mode: &str, apps: usize, backend: &Self) -> Self {
        let mut feed = None;
        let mut server = Self::start(|port| {
            let [http, https, tcp] =
                ["http", "https", "tcp"].map(|name| (mode == name).then_some(port));
            let settings = json!({
                "bind": "127.0.0.1",
                "routes": { "domain": "bench", "groups": ["external"], "http_port": http.unwrap_or(0), "https_port": https },
                "certificates": https.map(|_| std::path::absolute("site.pem").unwrap()),
                "api": { "listen": "127.0.0.1:0", "advertise": "127.0.0.1:0", "scheme": "http" },
                "peers": [],
            });
            let table = (0..apps).map(|number| app(number, backend.port, tcp)).collect();
            feed.insert(FeedServer::start(table)).follower(Role::Balancer, settings)
        });
        server.feed = feed;
        let (scheme, port) = (if mode == "https" { mode } else { "http" }, server.port);
        let curl =
            format!("curl -fsk --noproxy * --connect-to ::127.0.0.1:{port} {scheme}://app0.bench/");
        eventually("the app answers", Duration::from_secs(30), || {
            command(&curl).output().unwrap().status.success()
        });
        server
    }

    fn load(&self, mode: &str, generator: &str, seconds: usize) -> Figures {
        let (scheme, port) = (if mode == "https" { mode } else { "http" }, self.port);
        let mut load = command(generator);
        match generator.starts_with("wrk") {
            true => load.args([
                "--latency",
                "-t1",
                "-HHost: app0.bench",
                &format!("-d{seconds}"),
                &format!("http://127.0.0.1:{port}/"),
            ]),
            false => load.args([
                format!("--connect-to=127.0.0.1:{port}"),
                format!("{scheme}://app0.bench/"),
            ]),
        };
        let before = self.cpu_ticks();
        let report = String::from_utf8(load.output().unwrap().stdout).unwrap();
        let micros = (self.cpu_ticks() - before) * MICROS_PER_TICK;
        let field = |name: &str| {
            report.lines().find_map(|line| Some(line.trim().strip_prefix(name)?.trim()))
        };
        let is_clean = field("requests:").is_none_or(|counts| counts.contains(" 0 failed"));
        assert!(is_clean && field("Non-2xx").or(field("Socket errors")).is_none(), "{report}");
        let rate = field("Requests/sec:").or_else(|| field("finished in")?.split(' ').nth(1));
        let rate: f64 = rate.unwrap_or_else(|| panic!("no rate is in:\n{report}")).parse().unwrap();
        let count = field("requests:").and_then(|counts| counts.split(' ').next()?.parse().ok());
        [
            Some(rate),
            Some(micros / count.unwrap_or(rate * seconds as f64)),
            field("99%").map(parse_millis),
        ]
    }

    fn cpu_ticks(&self) -> f64 {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.process.id())).unwrap();
        stat.split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap()).sum()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn app(number: usize, port: u16, service_port: Option<u16>) -> AppEntry {
    let instance = |index| Instance {
        task_id: format!("app{number}.instance-6f1c2a9e-0b7d-4c35-9a41-{index:012}._app.1").into(),
        agent_id: format!("0d5e8c1a-7f42-4b96-8e13-52c7a9d0b6f4-S{index}"),
        host: format!("node{index}.example.com"),
        address: [127, 0, 0, 1].into(),
        container_address: None,
        is_on_overlay: false,
        ports: vec![InstancePort { host: Some(port), container: None }],
        health: Health::Healthy,
        index: None,
        is_draining: false,
        is_canary: false,
        names: Vec::new(),
    };
    let ports = vec![Port { service_port: service_port.unwrap_or(0), ..Port::default() }];
    let labels = service_port.iter().map(|_| ("HAPROXY_GROUP".into(), "external".into())).collect();
    let app = App {
        id: format!("/app{number}").into(),
        labels,
        ports,
        has_health_checks: true,
        ..App::default()
    };
    AppEntry::new(app, (0..INSTANCES).map(instance))
}

fn command(line: &str) -> Command {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap());
    command.args(words);
    command
}

fn parse_millis(text: &str) -> f64 {
    let parse =
        |(unit, factor): (&str, f64)| Some(text.strip_suffix(unit)?.parse::<f64>().ok()? * factor);
    [("us", 1e-3), ("ms", 1.0), ("s", 1e3)].into_iter().find_map(parse).unwrap()
}

fn median(rounds: &[Figures], index: usize) -> Option<f64> {
    let mut values = Vec::from_iter(rounds.iter().filter_map(|figures| figures[index]));
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}

fn create_files() {
    std::fs::write("upload", vec![b'x'; 100_000]).unwrap();
    std::fs::write("download", vec![b'x'; 10_000_000]).unwrap();
    let certificate = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench \
        -addext subjectAltName=DNS:app0.bench -keyout site.pem -out site.pem";
    assert!(command(certificate).output().unwrap().status.success());
}

fn main() {
    let dir = tempfile::tempdir().unwrap();
    std::env::set_current_dir(&dir).unwrap();
    create_files();
    let threads = std::thread::available_parallelism().unwrap().get();
    let seconds = selected("DURATION", vec![10])[0];
    let names = std::env::var("TRAFFIC").unwrap_or_default();
    println!(
        "{threads} threads each; mesoform / HAProxy. Goals: 1.2 times the small requests, and as many others."
    );
    for (name, mode, behind, generator) in TRAFFIC {
        if !names.split(',').any(|start| name.starts_with(start)) {
            continue;
        }
        let backend = Server::behind(behind);
        let proxies = [
            Server::balancer(mode, 1, &backend),
            Server::haproxy_as_proxy(mode, threads, &backend),
        ];
        let round = |_| proxies.each_ref().map(|proxy| proxy.load(mode, generator, seconds)).into();
        let (own, other): (Vec<_>, Vec<_>) = (0..runs(3)).map::<(_, _), _>(round).unzip();
        print!("{name:<14}");
        for (index, (unit, digits)) in
            [("a second", 0), ("µs CPU", 1), ("ms 99%", 2)].into_iter().enumerate()
        {
            if let Some((own, other)) = median(&own, index).zip(median(&other, index)) {
                print!("  {own:>7.digits$} / {other:>7.digits$} {unit} ({:.2})", own / other);
            }
        }
        println!();
    }
    if names.is_empty() {
        let backend = Server::behind(Behind::Text);
        let large = Server::balancer("http", 10_000 / INSTANCES, &backend);
        large.load("http", "wrk -c64", seconds);
        let megabytes = peak_memory(&large.process.id().to_string()) as f64 * 1024.0 / 1e6;
        println!(
            "Peak memory with 10,000 endpoints and 64 connections: {megabytes:.1} MB. Goal: under 50 MB."
        );
    }
}
