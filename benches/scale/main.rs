//! A real voter, two masters and a scheduler, with simulated agents: registration, placement and failover.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

mod agent;
mod cluster;

use agent::{Agent, Fleet};
use cluster::Cluster;
use mesoform_benches::{peak_memory, selected};
use serde_json::json;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const STEP_LIMIT: Duration = Duration::from_secs(600);

fn main() {
    if let [_, transport, agents] = &Vec::from_iter(std::env::args())[..]
        && let Ok(agents) = agents.parse()
    {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(measure(agents, transport == "MEMORY"));
        return runtime.shutdown_background();
    }
    for (transport, sizes) in [("LOOPBACK", vec![800, 8000]), ("MEMORY", vec![5000, 50_000])] {
        for agents in selected::<usize>(transport, sizes) {
            println!("\n{agents} agents, {}", transport.to_lowercase());
            // In a process of its own, for its peak memory.
            let status = Command::new(std::env::current_exe().unwrap())
                .args([transport, &agents.to_string()])
                .status();
            assert!(status.unwrap().success());
        }
    }
}

async fn measure(agents: usize, in_memory: bool) {
    let (mut cluster, fleet) = (Cluster::start(in_memory).await, Arc::new(Fleet::default()));
    let new_agent =
        |number| Agent::new(number, cluster.transport(&format!("h{number}")), fleet.clone());
    let all: Vec<_> = (0..agents).map(new_agent).collect();
    let step = Step::begin(&cluster, &fleet.registrations);
    all.into_iter().for_each(|agent| drop(tokio::spawn(agent.run())));
    step.finish("agents register", agents, &cluster).await;

    let quarter = selected("INSTANCES", vec![2 * agents])[0] / 4;
    let apps = [
        ("plain", 2 * quarter, json!([])),
        ("unique", quarter, json!([["hostname", "UNIQUE"]])),
        ("group-by", quarter, json!([["rack", "GROUP_BY", "10"]])),
    ];
    for (name, instances, constraints) in apps {
        let step = Step::begin(&cluster, &fleet.running);
        cluster.deploy(name, instances, constraints).await;
        step.finish(&format!("instances run, {name}"), instances, &cluster).await;
    }
    let [master, scheduler] = cluster.processes().map(|pid| peak_memory(&pid.to_string()) / 1024);
    println!("peak memory: master {master} MiB, scheduler {scheduler} MiB");

    let (launched, began) = (fleet.launches.load(Relaxed), Instant::now());
    cluster.stop_leader();
    let step = Step { began, ..Step::begin(&cluster, &fleet.registrations) };
    fleet.leader.store(1, Relaxed);
    step.finish("agents return after a failover", agents, &cluster).await;
    let step = Step::begin(&cluster, &fleet.running);
    cluster.deploy("last", 1, json!([])).await;
    cluster.await_running(launched + 1).await;
    step.finish("more instance, and all reconciled", 1, &cluster).await;
    let (kills, replaced) =
        (fleet.kills.load(Relaxed), fleet.launches.load(Relaxed) - launched - 1);
    let repeated = fleet.registrations.load(Relaxed) - 2 * agents;
    println!("{kills} tasks killed, {replaced} replaced; {repeated} further registrations");
}

/// The time until a counter has grown by some number.
struct Step<'a> {
    counter: &'a AtomicUsize,
    before: usize,
    began: Instant,
    cpu: [f64; 2],
}

impl<'a> Step<'a> {
    fn begin(cluster: &Cluster, counter: &'a AtomicUsize) -> Self {
        Self {
            counter,
            before: counter.load(Relaxed),
            began: Instant::now(),
            cpu: cluster.processes().map(cpu_seconds),
        }
    }

    async fn finish(self, what: &str, count: usize, cluster: &Cluster) {
        wait(what, Duration::from_millis(10), async || {
            self.counter.load(Relaxed) >= self.before + count
        })
        .await;
        let (seconds, cpu) =
            (self.began.elapsed().as_secs_f64(), cluster.processes().map(cpu_seconds));
        let (rate, master, scheduler) =
            (count as f64 / seconds, cpu[0] - self.cpu[0], cpu[1] - self.cpu[1]);
        println!(
            "{count:>7} {what:<34} {seconds:>6.1} s {rate:>6.0}/s   CPU: master {master:.1} s, scheduler {scheduler:.1} s"
        );
    }
}

fn cpu_seconds(pid: u32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    // utime and stime, in ticks of 10 ms.
    stat.split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap() / 100.0).sum()
}

async fn wait(what: &str, interval: Duration, is_done: impl AsyncFn() -> bool) {
    let began = Instant::now();
    while !is_done().await {
        assert!(began.elapsed() < STEP_LIMIT, "timed out: {what}");
        tokio::time::sleep(interval).await;
    }
}
