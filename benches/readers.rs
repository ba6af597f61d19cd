//! Measures how long the health checks of scheduler, master and agent take while many clients read their state.
//!
//! As a baseline, each round also checks a service without readers, whose latency shows CPU contention alone.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use mesoform_benches::{Sample, runs, selected};
use mesoform_tests::{Request, Rig, User, eventually, with_background};
use serde_json::{Value, json};

const APPS: usize = 5000;
/// The body of a request must fit into one command-line argument of curl.
const APPS_PER_REQUEST: usize = 1000;
/// With their labels, the tasks make the state of master and agent larger than 1 MB.
const TASKS: usize = 60;
const LABELS: usize = 20;
const CHECK_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
struct Service {
    name: &'static str,
    address: &'static str,
    /// The URL path that returns the full state.
    state: &'static str,
    health: &'static str,
}

const SCHEDULER: Service =
    Service { name: "scheduler", address: "127.0.0.1:8080", state: "/v2/apps", health: "/ping" };
const MASTER: Service =
    Service { name: "master", address: "127.0.0.1:5050", state: "/state", health: "/health" };
const AGENT: Service =
    Service { name: "agent", address: "127.0.0.1:5051", state: "/state", health: "/health" };

fn main() {
    let Some(rig) = Rig::new("bench readers") else { return };
    let user = User::new(&rig);
    let mut cluster = user.start_local_cluster("--data-dir data");
    cluster.expect_up();
    create_apps(&rig);
    println!("Health checks: median and slowest. Goal: under 50 ms.");
    for readers in selected("READERS", vec![60, 200, 600]) {
        for (busy, idle) in [(SCHEDULER, AGENT), (MASTER, AGENT), (AGENT, MASTER)] {
            rig.inside(move || measure(busy, idle, readers));
        }
    }
}

fn create_apps(rig: &Rig) {
    let url = format!("http://{}/v2/apps", SCHEDULER.address);
    let put = |apps: &[Value]| {
        rig.http(&Request::new("PUT", &url).body(&json!(apps).to_string())).expect_status(200);
    };
    let app = |number| json!({ "id": format!("/many/{number}"), "cmd": "true", "instances": 0 });
    (0..APPS).map(app).collect::<Vec<_>>().chunks(APPS_PER_REQUEST).for_each(put);
    let labels: Value = (0..LABELS).map(|n| (format!("label{n}"), "x".repeat(1000))).collect();
    put(&[json!({
        "id": "/labelled", "cmd": "exec sleep 100000", "instances": TASKS, "cpus": 0.01, "mem": 32, "labels": labels
    })]);
    eventually("all tasks run", TIMEOUT, || {
        rig.http(&Request::get(&format!("{url}/labelled"))).json()["app"]["tasksRunning"] == TASKS
    });
}

fn measure(busy: Service, idle: Service, readers: usize) {
    let size = get(busy.address, busy.state).1;
    let read_all = |stopped: &AtomicBool| {
        thread::scope(|scope| {
            let reader = |_| scope.spawn(|| read_until(stopped, busy));
            let threads: Vec<_> = (0..readers).map(reader).collect();
            threads.into_iter().map(|thread| thread.join().unwrap()).sum::<usize>()
        })
    };
    let begin = Instant::now();
    let ([busy_checks, idle_checks], reads) = with_background(read_all, || check([busy, idle]));
    let per_second = reads as f64 / begin.elapsed().as_secs_f64();
    let times = |sample: &Sample| format!("{:.1?}, {:.1?}", sample.median(), sample.slowest());
    println!(
        "{readers:>4} readers of the {:<9} ({:.1} MB, {per_second:>4.0} a second): {:<18} without readers: {}",
        busy.name,
        size as f64 / 1e6,
        times(&busy_checks),
        times(&idle_checks),
    );
}

/// Checks the health of the services in turn.
fn check(services: [Service; 2]) -> [Sample; 2] {
    let mut samples = [Sample::default(), Sample::default()];
    for _ in 0..runs(300) {
        for (service, sample) in services.iter().zip(&mut samples) {
            thread::sleep(CHECK_INTERVAL);
            sample.add(get(service.address, service.health).0);
        }
    }
    samples
}

/// Reads the service's state until `stopped` is set. Returns the number of responses.
fn read_until(stopped: &AtomicBool, service: Service) -> usize {
    let mut reads = 0;
    while !stopped.load(Ordering::Relaxed) {
        get(service.address, service.state);
        reads += 1;
    }
    reads
}

/// The duration of a request on a new connection, and the size of its response.
fn get(address: &str, path: &str) -> (Duration, u64) {
    let begin = Instant::now();
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: {address}\r\n\r\n").as_bytes()).unwrap();
    let mut status = *b"HTTP/1.0 000";
    stream.read_exact(&mut status).unwrap();
    assert!(status.ends_with(b"200"), "{address}{path}: {}", String::from_utf8_lossy(&status));
    let mut body = io::BufReader::with_capacity(64 << 10, stream);
    let size = io::copy(&mut body, &mut io::sink()).unwrap();
    (begin.elapsed(), size)
}
